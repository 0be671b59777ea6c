package statestore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// Pages of the file that were read or written don't remain in the memory of the process.
func TestFileMemory(t *testing.T) {
	dir := t.TempDir()
	file, err := OpenFile(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	const entries, size = 1000, 1000
	var all []*local.Entry
	for n := range entries {
		all = append(all, &local.Entry{Key: fmt.Sprintf("%04d", n), Value: make([]byte, size)})
	}
	for _, change := range [][]*local.Entry{all, all[:entries/2], all[entries/2:]} {
		if err := file.Store(change, nil); err != nil {
			t.Fatal(err)
		}
	}
	hosttest.Eventually(t, "the release of the pages", func() error {
		if got := resident(t, filepath.Join(dir, fileName)); got > entries*size/1024/2 {
			return fmt.Errorf("%d kB of the file are in memory after a change", got)
		}
		return nil
	})
	if read, err := file.Fetch(); err != nil || len(read) != entries {
		t.Fatalf("%d entries, %v", len(read), err)
	}
	if got := resident(t, filepath.Join(dir, fileName)); got > entries*size/1024/2 {
		t.Errorf("%d kB of the file are in memory after reading all of it", got)
	}
}

// resident returns the size of the file's pages in this process's memory.
func resident(t *testing.T, path string) (kB int) {
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	mapped, found := false, false
	for line := range strings.Lines(string(maps)) {
		fields := strings.Fields(line)
		if !strings.HasSuffix(fields[0], ":") {
			mapped = fields[len(fields)-1] == path
			found = found || mapped
		}
		if mapped && fields[0] == "Rss:" {
			var n int
			fmt.Sscan(fields[1], &n)
			kB += n
		}
	}
	if !found {
		t.Fatalf("%s is not mapped", path)
	}
	return kB
}
