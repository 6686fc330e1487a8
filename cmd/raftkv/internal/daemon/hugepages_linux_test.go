package daemon

import (
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/raftkv/raftkv/internal/testenv"
)

// growth returns how many bytes the heap of a test grows by, and skips the test where it never grows.
func growth(t *testing.T) int {
	t.Helper()
	switch {
	case strconv.IntSize == 32:
		testenv.Unavailable(t, "addresses are scarce here")
	case largePage() == 0:
		testenv.Unavailable(t, "a kernel without large pages")
	case addressesCount():
		testenv.Unavailable(t, "addresses are bounded here")
	}
	size := max(64<<20, leastLarge*int(largePage()))
	if max(2*uint64(size), leastHugeMemory) > processMemory() {
		testenv.Unavailable(t, fmt.Sprintf("no memory for %d large pages of %d bytes", leastLarge, largePage()))
	}
	return size
}

// A large page has 512 MiB on some systems: a small heap must not take one for a few keys.
func TestHeapGrowsByManyLargePagesOnly(t *testing.T) {
	const kib, mib, gib = 1 << 10, 1 << 20, 1 << 30
	for _, tc := range []struct {
		file         string // hpage_pmd_size
		small, large uintptr
		size         uint64
		want         bool
	}{
		{"2097152\n", 4 * kib, 2 * mib, gcRoom, true},
		{"2097152\n", 4 * kib, 2 * mib, 15 * mib, false},
		{"33554432\n", 16 * kib, 32 * mib, gcFirst, true},
		{"33554432\n", 16 * kib, 32 * mib, gcRoom, false},
		{"536870912\n", 64 * kib, 512 * mib, gcFirst, false},
		{"536870912\n", 64 * kib, 512 * mib, 4 * gib, true},
		{"", 4 * kib, 0, gcFirst, false},
		{"0\n", 4 * kib, 0, gcFirst, false},
		{"4096\n", 4 * kib, 0, gcFirst, false},
		{"3000000\n", 4 * kib, 0, gcFirst, false},
	} {
		large := parsePageSize([]byte(tc.file), tc.small)
		if large != tc.large {
			t.Errorf("%q is %d bytes, want %d", tc.file, large, tc.large)
		}
		if got := manyLarge(tc.size, uint64(large)); got != tc.want {
			t.Errorf("the heap grows by %d bytes with pages of %d: %v, want %v", tc.size, large, got, tc.want)
		}
	}
}

// The heap grows into addresses that may have large pages, but for times of rest.
func TestHeapGrowsWhereLargePagesMayBe(t *testing.T) {
	flagged := func(flag string) (kib int) {
		b, err := os.ReadFile("/proc/self/smaps")
		if err != nil {
			testenv.Unavailable(t, err.Error())
		}
		size := 0
		for _, line := range strings.Split(string(b), "\n") {
			f := strings.Fields(line)
			switch {
			case len(f) == 3 && f[0] == "Size:":
				size, _ = strconv.Atoi(f[1])
			case len(f) > 0 && f[0] == "VmFlags:" && strings.Contains(line+" ", " "+flag+" "):
				kib += size
			}
		}
		return kib
	}
	bytes := growth(t)
	var p largePages
	defer p.allow(false)
	before := flagged("hg")
	p.grow(bytes, processMemory())
	grown := flagged("hg")
	if grown-before < bytes>>10 {
		t.Errorf("%d KiB may have large pages, want %d more than %d", grown, bytes>>10, before)
	}
	if p.allow(false); flagged("hg") != before {
		t.Errorf("%d KiB may have large pages at rest, want %d", flagged("hg"), before)
	}
	if p.allow(true); flagged("hg") != grown {
		t.Errorf("%d KiB may have large pages after a rest, want %d", flagged("hg"), grown)
	}
}

// Addresses are taken, not memory, also where they have been used before: Go would write zeros there.
func TestHeapGrowsWithoutWriting(t *testing.T) {
	testenv.NotShort(t)
	bytes := growth(t)
	if bytes > 256<<20 {
		testenv.Unavailable(t, fmt.Sprintf("it would write to %d bytes, for large pages have %d here", 2*bytes, largePage()))
	}
	const child = "RAFTKV_TEST_GROWS"
	for range 5 { // only a young heap has no other addresses, and where it is differs
		if os.Getenv(child) != "" {
			break
		}
		c := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
		c.Env = append(os.Environ(), child+"=1")
		if out, err := c.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
			t.Errorf("%v\n%s", err, out)
		}
	}
	if os.Getenv(child) == "" {
		return
	}
	sink = make([]byte, 2*bytes)
	if err := unix.Madvise(sink, unix.MADV_NOHUGEPAGE); err != nil { // a fault for each small page
		t.Logf("a kernel without large pages: %v", err)
	}
	for i := 0; i < len(sink); i += int(smallPage) {
		sink[i] = 1
	}
	sink = nil
	debug.FreeOSMemory()
	faults := func() int {
		var u unix.Rusage
		if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		return int(u.Minflt)
	}
	before := faults()
	var p largePages
	p.grow(bytes, processMemory())
	if n := faults() - before; n > bytes/int(smallPage)/4 {
		t.Errorf("%d pages of %d were touched", n, bytes/int(smallPage))
	}
}

// After a rest the large pages that have lost little are whole again; those that have lost most of theirs are let be, and so
// is what was never touched.
func TestPiecesAreMadeLargeAgain(t *testing.T) {
	if neverLarge() {
		testenv.Unavailable(t, "no large pages here")
	}
	large, small := int(largePage()), int(smallPage)
	if large == 0 || large > 32<<20 {
		testenv.Unavailable(t, fmt.Sprintf("large pages of %d bytes: none, or too large for a test", large))
	}
	room, err := unix.Mmap(-1, 0, 4*large, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(room)
	at := int(uintptr(unsafe.Pointer(unsafe.SliceData(room))) % largePage())
	pages := room[(large-at)%large:][:3*large]
	part := heapPart{uintptr(unsafe.Pointer(unsafe.SliceData(pages))), uintptr(len(pages))}
	for i := 0; i < 2*large; i += small {
		pages[i] = byte(i / small)
	}
	if err := unix.Madvise(pages[:large], unix.MADV_COLLAPSE); err != nil {
		t.Skip("MADV_COLLAPSE failed, as it may whenever memory is fragmented: ", err)
	}
	given := func(page, i int) bool { return i%16 == 0 || page == 1 && i%4 != 1 }
	there := func(page int) (n int) {
		in := make([]byte, large/small)
		at := part.at + uintptr(page*large)
		if _, _, e := unix.Syscall(unix.SYS_MINCORE, at, largePage(), uintptr(unsafe.Pointer(unsafe.SliceData(in)))); e != 0 {
			t.Fatal(e)
		}
		for _, b := range in {
			n += int(b & 1)
		}
		return n
	}
	for page := range 2 {
		for i := range large / small {
			if given(page, i) {
				hole := pages[page*large+i*small:][:small]
				if err := unix.Madvise(hole, unix.MADV_DONTNEED); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	before := [3]int{there(0), there(1), there(2)}
	p := largePages{parts: []heapPart{part}, off: true}
	p.allow(true)
	after := [3]int{there(0), there(1), there(2)}
	if want := [3]int{large / small, before[1], 0}; before[0] == want[0] || after != want {
		t.Errorf("of each large page there were %v small ones, and then %v, want %v", before, after, want)
	}
	for page := range 2 {
		for i := range large / small {
			if got, want := pages[page*large+i*small], byte(page*large/small+i); !given(page, i) && got != want {
				t.Fatalf("page %d, %d: %d, want %d", page, i, got, want)
			}
		}
	}
}

// A machine with little memory is not asked for more addresses than it has: it may refuse them.
func TestHeapTakesNoMoreAddressesThanThereIsMemory(t *testing.T) {
	var p largePages
	if p.grow(math.MaxInt/2, processMemory()); len(p.parts) > 0 {
		t.Errorf("took %v", p.parts)
	}
}

// A container with little memory on a large machine gets no more than it can use.
func TestHeapGrowsByWhatItMayUse(t *testing.T) {
	size := growth(t)
	var p largePages
	defer p.allow(false)
	enough := max(2*uint64(size), leastHugeMemory)
	if p.grow(int(enough/2+1), enough); len(p.parts) > 0 {
		t.Errorf("took %v, more than half of %d bytes", p.parts, enough)
	}
	if p.grow(size, enough-1); len(p.parts) > 0 {
		t.Errorf("took %v of %d bytes", p.parts, enough-1)
	}
	if p.grow(size, enough); len(p.parts) != 1 {
		t.Errorf("took %v of %d bytes", p.parts, enough)
	}
}

func TestLongLogLeavesTheSnapshotItsHugePages(t *testing.T) {
	growth(t)
	d := &daemon{}
	d.cfg.Node.DataDir, d.cfg.Memory.Budget = t.TempDir(), leastHugeMemory
	for _, folder := range []string{SnapshotDir, LogDir} {
		file := filepath.Join(d.cfg.Node.DataDir, folder, "sparse")
		if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600), os.Truncate(file, 400<<20)); err != nil {
			t.Fatal(err)
		}
	}
	if n := d.heapToRead(); n <= 600<<20 || n+gcRoom > leastHugeMemory/2 {
		t.Errorf("%d bytes of heap", n)
	}
}

// Where addresses are bounded the heap asks for none that it does not need: that would end the process.
func TestHeapTakesNoAddressesWhereTheyAreBounded(t *testing.T) {
	var was unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_AS, &was); err != nil {
		t.Fatal(err)
	}
	bound := unix.Rlimit{Cur: 64 << 30, Max: was.Max}
	if err := unix.Setrlimit(unix.RLIMIT_AS, &bound); err != nil {
		testenv.Unavailable(t, err.Error())
	}
	defer unix.Setrlimit(unix.RLIMIT_AS, &was)
	var p largePages
	if p.grow(gcRoom, processMemory()); len(p.parts) > 0 {
		t.Errorf("took %v", p.parts)
	}
}
