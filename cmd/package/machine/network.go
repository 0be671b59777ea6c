package machine

import (
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// EnterNetwork moves the calling test to a new network with these addresses. Machines started afterwards share this
// network, and can't reach any other.
func EnterNetwork(t testing.TB, addresses ...string) {
	t.Helper()
	hosttest.NeedRoot(t, "to make a network namespace")
	if _, err := exec.LookPath("ip"); err != nil {
		hosttest.Need(t, "ip (Debian's package iproute2)")
	}
	runtime.LockOSThread() // never unlocked: the thread ends with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		hosttest.Need(t, "a network namespace: "+err.Error())
	}
	lines := []string{"link set lo up"}
	for _, address := range addresses {
		lines = append(lines, "address add "+address+"/24 dev lo")
	}
	if err := ip(lines...); err != nil {
		t.Fatal(err)
	}
}

// IP runs a command of the host's program ip in the network of a machine.
func (m *Machine) IP(line string) {
	m.t.Helper()
	m.RunInNetwork("ip " + line)
}

// RunInNetwork runs a program of the host, such as nft, in the network of a machine.
func (m *Machine) RunInNetwork(line string) {
	m.t.Helper()
	m.OutputInNetwork(line)
}

// OutputInNetwork is like RunInNetwork, and returns the program's output.
func (m *Machine) OutputInNetwork(line string) string {
	m.t.Helper()
	arguments := append([]string{"--target=" + strconv.Itoa(m.init.Process.Pid), "--net"}, strings.Fields(line)...)
	output, err := exec.Command("nsenter", arguments...).CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %v: %s", line, err, output)
	}
	return string(output)
}
