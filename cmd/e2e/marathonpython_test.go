package e2e

import (
	"os/exec"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A program that calls every method of marathon-python, a client library for Marathon, works without changes.
func TestMarathonPython(t *testing.T) {
	t.Parallel()
	const python = "/usr/bin/python3" // Other installations don't find Debian's packages.
	if exec.Command(python, "-c", "import marathon").Run() != nil {
		hosttest.Need(t, "the package python3-marathon (`task setup`)")
	}
	master, _ := cluster(t, 1)
	useMarathonPython(t, python, startMarathon(t, master, "--exact_info"), "single")
}

// The same works with the release from PyPI, through a standby.
func TestMarathonPythonWithStandby(t *testing.T) {
	hosttest.Slow(t, "clients")
	python := clientFile(t, "bin/python")
	master, _ := cluster(t, 1)
	instances := startMarathons(t, 2, master, "--exact_info")
	standby := instances[0]
	if standby == instances.leader(t) {
		standby = instances[1]
	}
	useMarathonPython(t, python, standby, "standby")
}

func useMarathonPython(t *testing.T, python string, marathon *daemon, role string) {
	if got := run(t, python, nil, "testdata/marathonclient.py", "http://"+marathon.address, role); got.status != 0 || got.stdout != "all is well\n" {
		t.Errorf("%v\nlog of Marathon:\n%s", got, marathon.log)
	}
}
