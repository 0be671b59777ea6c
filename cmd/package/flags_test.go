package main

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Packages for several architectures in dist/ would make `apt-get install ./dist/troupe_*.deb` fail.
func TestDefaultArchitecture(t *testing.T) {
	hosttest.Long(t)
	help, err := exec.Command("go", "run", ".", "-help").CombinedOutput()
	if want := `such as amd64,arm64 (default "` + runtime.GOARCH + `")`; err != nil || !strings.Contains(string(help), want) {
		t.Errorf("%v: no %s in\n%s", err, want, help)
	}
}
