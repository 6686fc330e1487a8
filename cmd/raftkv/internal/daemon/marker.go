package daemon

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"

	"github.com/raftkv/raftkv/internal/smallfile"
)

// marker is a small file in the data directory that tells the next start why the node exited.
// It holds numbers of 8 bytes each, big endian. Its name is also its smallfile kind.
type marker struct{ dir, name string }

func (d *daemon) marker(name string) marker { return marker{d.cfg.Node.DataDir, name} }

func (m marker) path() string { return filepath.Join(m.dir, m.name) }

func (m marker) write(numbers ...uint64) error {
	var b []byte
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return smallfile.Write(m.path(), m.name, b)
}

// read returns the numbers in the file, which must be count. Its errors are those of smallfile.Read.
func (m marker) read(count int) ([]uint64, error) {
	b, err := smallfile.Read(m.path(), m.name)
	if err != nil {
		return nil, err
	}
	if len(b) != 8*count {
		return nil, fmt.Errorf("%s: %d bytes, want %d: %w", m.path(), len(b), 8*count, smallfile.ErrDamaged)
	}
	numbers := make([]uint64, count)
	for i := range numbers {
		numbers[i] = binary.BigEndian.Uint64(b[8*i:])
	}
	return numbers, nil
}

// remove deletes the file and syncs the directory.
func (m marker) remove() error {
	if err := os.Remove(m.path()); err != nil {
		return err
	}
	return smallfile.SyncDir(m.dir)
}
