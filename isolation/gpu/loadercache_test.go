package gpu

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// ldconfig reads the extended cache, in which the libraries have the order that it has given them.
func TestExtendCache(t *testing.T) {
	former, err := os.ReadFile("/etc/ld.so.cache")
	if err != nil {
		hosttest.Need(t, "glibc")
	}
	const driver = "/usr/local/nvidia/lib64/libcuda.so.1"
	list := func(cache []byte) []string {
		file := filepath.Join(t.TempDir(), "cache")
		os.WriteFile(file, cache, 0o600)
		output, err := exec.Command("/sbin/ldconfig", "-p", "-C", file).Output()
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(strings.Split(string(output), "\n"), func(line string) bool {
			return !strings.Contains(line, "=>") || strings.Contains(line, "hwcap")
		})
	}
	isDriver := func(line string) bool { return strings.HasSuffix(line, driver) && libraries().MatchString(line) }
	got := list(extendCache(former, []string{driver}))
	if !slices.ContainsFunc(got, isDriver) || !slices.Equal(slices.DeleteFunc(got, isDriver), list(former)) {
		t.Errorf("the cache contains %q", got)
	}
	for _, damaged := range [][]byte{nil, []byte("text"), former[:30], former[:100]} {
		if got := list(extendCache(damaged, []string{driver})); len(got) != 1 || !isDriver(got[0]) {
			t.Errorf("%q becomes %q", damaged, got)
		}
	}
}
