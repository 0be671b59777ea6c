package machine

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A machine runs Debian, and changes in it don't affect anything else.
func TestBoot(t *testing.T) {
	first, second := Boot(t, "first"), Boot(t, "second")
	first.MustRun("echo first > /etc/name; systemctl stop dbus.service")
	if got := second.MustRun("hostname; ls /etc/name 2>/dev/null || echo none; systemctl is-active dbus.service"); got != "second\nnone\nactive\n" {
		t.Errorf("the second machine has %q", got)
	}
	if output, status, err := first.Run("exit 3"); status != 3 || err != nil {
		t.Errorf("status %d, %v: %s", status, err, output)
	}
}

// A machine that is powered off falls silent, and the others continue. It returns with its synced files, but without the
// state of its kernel.
func TestPowerCycle(t *testing.T) {
	network := NewNetwork(t, "10.0.0.254")
	first, second := network.Boot("first", "10.0.0.1"), network.Boot("second", "10.0.0.2")
	listener, err := net.Listen("tcp", "10.0.0.254:80")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.NotFoundHandler()}
	go server.Serve(listener)
	defer server.Close()
	const reachTest, bootID = "curl --silent 10.0.0.254", "cat /proc/sys/kernel/random/boot_id"
	first.MustRun(reachTest + " && echo 10.0.0.2 second >> /etc/hosts && sync /etc/hosts && touch /run/volatile && : <> /dev/net/tun")
	first.IP("link add extra type bridge")
	before := first.MustRun(bootID)

	first.MustRun("echo lost | tee /etc/unsynced /var/unsynced")
	first.PowerOff()
	second.MustRun(reachTest)
	// A running machine refuses the connection.
	const refuses = "curl --no-progress-meter --verbose --max-time 1 10.0.0.1 2>&1 | grep 'Connection refused'"
	second.MustRun("! " + refuses)

	first.PowerOn()
	first.MustRun(reachTest + " && grep second /etc/hosts && [ ! -e /run/volatile ] && [ ! -e /sys/class/net/extra ]")
	first.MustRun("[ ! -s /etc/unsynced ] && [ ! -s /var/unsynced ]")
	second.Await(refuses)
	if after := first.MustRun(bootID); after == before {
		t.Errorf("the boot ID is still %s", after)
	}
}

// A copy has the files of this machine, which don't change.
func TestCopy(t *testing.T) {
	folder := t.TempDir()
	file := filepath.Join(folder, "file")
	if err := os.WriteFile(file, []byte("here"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := Copy(t, "copy").MustRun("cat " + file + "; echo there > " + file + "; hostname"); got != "herecopy\n" {
		t.Errorf("the copy contains %q", got)
	}
	if got, err := os.ReadFile(file); string(got) != "here" {
		t.Errorf("the file is %q, %v", got, err)
	}
}

// The start of a machine removes the cgroups of terminated machines. It keeps those of running machines, even if they
// are empty, like the cgroup of a container before its first process starts.
func TestCgroupsOfOtherMachines(t *testing.T) {
	running, terminated := Copy(t, "running"), Copy(t, "terminated")
	running.MustRun("mkdir -p /sys/fs/cgroup/container/leaf")
	terminated.MustRun("mkdir -p /sys/fs/cgroup/container/leaf")
	group, err := os.OpenRoot(fmt.Sprintf("/proc/%d/root/sys/fs/cgroup", terminated.init.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close()
	terminated.stop()
	for range time.Tick(time.Millisecond) { // Killed processes leave their cgroup with a short delay.
		if events, _ := group.ReadFile("cgroup.events"); !strings.Contains(string(events), "populated 1") {
			break
		}
	}

	Copy(t, "next")
	running.MustRun("echo 0 > /sys/fs/cgroup/container/leaf/cgroup.procs")
	if _, err := group.Stat("cgroup.procs"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the cgroup of the terminated machine wasn't removed: %v", err)
	}
}
