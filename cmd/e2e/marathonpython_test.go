package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A program that uses marathon-python, a client library for Marathon, works without changes. It manages apps and groups,
// and follows the addresses of tasks as a load balancer does.
func TestMarathonPython(t *testing.T) {
	t.Parallel()
	const python = "/usr/bin/python3" // Other installations don't find Debian's packages.
	if exec.Command(python, "-c", "import marathon").Run() != nil {
		hosttest.Need(t, "the package python3-marathon (`task setup`)")
	}
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	if got := run(t, python, nil, "testdata/marathonclient.py", "http://"+marathon.address); got.status != 0 || got.stdout != "all is well\n" {
		t.Errorf("%v\nlog of Marathon:\n%s", got, marathon.log)
	}
}
