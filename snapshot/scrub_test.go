package snapshot

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestVerifyAndSaveAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "snapshots")
	d, id, parts := mustOpenDir(t, OS(), path, Options{}), metaAt(7).Last, partsOf(7, 1, 3)
	mustSave(t, d, 7, parts)
	paced := 0
	pace := func(n int) error { paced += n; return nil }
	if err := d.Verify(id, pace); err != nil || paced == 0 {
		t.Errorf("a sound file: %v after %d bytes", err, paced)
	}
	if err := d.Verify(id, func(int) error { return io.ErrClosedPipe }); !errors.Is(err, io.ErrClosedPipe) || errors.Is(err, ErrDamaged) {
		t.Errorf("an interrupted Verify: %v", err)
	}
	for want, damage := range map[error]func() error{
		ErrDamaged:  func() error { return os.Truncate(d.file(id, ""), 100) },
		ErrNotFound: func() error { return os.RemoveAll(path) },
	} {
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		if err := d.Verify(id, pace); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
		mustSave(t, d, 7, parts)
		wantContent(t, d, 7, parts)
	}
}
