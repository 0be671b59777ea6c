// Package networktest runs tests in a separate network namespace, so that they can create networks without changing
// those of the host.
//
//	func TestMain(m *testing.M) { os.Exit(networktest.Main(m)) }
package networktest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// inNamespaceVariable is an environment variable that marks test processes in their own network namespace.
const inNamespaceVariable = "TROUPE_TEST_OWN_NETWORK"

// Main runs the tests of a package in their own network namespace. Call it in TestMain. Without root, the tests run in
// the current namespace.
func Main(m *testing.M) int {
	if os.Getenv(inNamespaceVariable) != "" || os.Geteuid() != 0 {
		return m.Run()
	}
	err := rerun(os.Stdout, os.Stderr, os.Args[1:]...)
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exit.ExitCode()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "run the tests in a network namespace:", err)
		return 1
	}
	return 0
}

// Alone runs a single test in a new process, whose network namespace has only a working loopback interface. The caller must
// return if the result is false, because the test has already run.
func Alone(t *testing.T) bool {
	t.Helper()
	hosttest.NeedRoot(t, "to create networks")
	if os.Getenv(inNamespaceVariable) != "" {
		startLoopback(t)
		return true
	}
	// A pipe would make the test wait for the processes that have inherited it.
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	err = rerun(output, output, "-test.run=^"+t.Name()+"$", "-test.v")
	content, readErr := os.ReadFile(output.Name())
	t.Logf("%s", content)
	if err := errors.Join(err, readErr); err != nil {
		t.Error(err)
	}
	return false
}

func startLoopback(t testing.TB) {
	t.Helper()
	if output, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("start the interface lo: %v: %s", err, output)
	}
}

// rerun runs this test program in new network and mount namespaces.
func rerun(stdout, stderr *os.File, arguments ...string) error {
	command := exec.Command("/proc/self/exe", arguments...)
	command.Env = append(os.Environ(), inNamespaceVariable+"=1")
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, stdout, stderr
	// The kernel kills the process when the thread that started it exits, so the thread must be kept.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	command.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return command.Run()
}

// Plugins is the folder of the standard plugins in Debian.
const Plugins = "/usr/lib/cni"

// Bridge creates the configuration of a network in a folder. Its containers are connected to a bridge of the host and
// have addresses in 10.SUBNET.0.0/24.
func Bridge(t testing.TB, folder, name string, subnet int) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(Plugins, "bridge")); err != nil {
		hosttest.Need(t, "the standard CNI plugins (Debian: containernetworking-plugins)")
	}
	startLoopback(t)
	text := fmt.Sprintf(`{"cniVersion": "0.4.0", "name": %q, "plugins": [
		{"type": "bridge", "bridge": "br%d", "isGateway": true, "ipMasq": false,
		 "ipam": {"type": "host-local", "dataDir": %q, "ranges": [[{"subnet": "10.%d.0.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}},
		{"type": "portmap", "snat": true, "capabilities": {"portMappings": true}}]}`, name, subnet, t.TempDir(), subnet)
	if err := os.WriteFile(filepath.Join(folder, name+".conflist"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
