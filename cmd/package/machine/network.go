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

// Connect connects the networks of two machines, which were booted after separate calls of EnterNetwork, by a cable
// between interfaces with these addresses.
//
// Deprecated: use NewNetwork.
func Connect(t testing.TB, first *Machine, firstAddress string, second *Machine, secondAddress string) {
	t.Helper()
	first.IP("link add eth0 type veth peer name eth0 netns " + strconv.Itoa(second.init.Process.Pid))
	for _, end := range []struct {
		m       *Machine
		address string
	}{{first, firstAddress}, {second, secondAddress}} {
		end.m.IP("address add " + end.address + "/24 dev eth0")
		end.m.IP("link set eth0 up")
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

// Switch connects the networks of machines, which were booted after separate calls of EnterNetwork. The one at the center
// has the switch, and the others an interface eth0.
//
// Deprecated: use NewNetwork, whose switch outlives every machine.
func Switch(t testing.TB, center *Machine, address string, others map[string]*Machine) {
	t.Helper()
	center.IP("link add eth0 type bridge")
	center.IP("address add " + address + "/24 dev eth0")
	center.IP("link set eth0 up")
	for address, m := range others {
		port := "port" + address[strings.LastIndexByte(address, '.')+1:]
		center.IP("link add " + port + " type veth peer name eth0 netns " + strconv.Itoa(m.init.Process.Pid))
		center.IP("link set " + port + " master eth0 up")
		m.IP("address add " + address + "/24 dev eth0")
		m.IP("link set eth0 up")
	}
}
