// Package machine boots Debian in separate namespaces, with systemd, apt, /etc and /var as on a new host. Tests use it
// for the installation and the commands of users. It starts in a second or two, is removed completely, and can't change
// the host.
package machine

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// debian is the path to which .ci/setup extracts the initial file system of each machine.
const debian = "/usr/local/lib/troupe-debian"

// patience is how long a command may print nothing. On a busy machine, one that builds and pulls images needs longer in all.
const patience = 2 * time.Minute

//go:embed boot
var boot string

// Machine is a Debian system.
type Machine struct {
	t            testing.TB
	name, system string
	first        []string // the command of the first process
	ready        string   // a script that succeeds when the boot is complete
	env          []string
	shared       string // folders of the host, as FROM:TO with spaces in between
	disk         *disk
	card         *card // nil: it uses the network of the thread that starts it

	init    *exec.Cmd
	console bytes.Buffer
}

// Boot starts a machine that ends with the test. It uses the network of the calling thread.
func Boot(t testing.TB, name string) *Machine {
	t.Helper()
	return newDebian(t, name).begin()
}

func newDebian(t testing.TB, name string) *Machine {
	t.Helper()
	hosttest.NeedRoot(t, "to boot a machine in namespaces")
	if _, err := os.Stat(filepath.Join(debian, "sbin", "init")); err != nil {
		hosttest.Need(t, "a Debian in "+debian+" (.ci/setup)")
	}
	return &Machine{
		t: t, name: name, system: debian, first: []string{"/lib/systemd/systemd", "--unit=multi-user.target"},
		env: []string{"HOME=/root", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
		// Boot is complete when systemd has finished its initial jobs. On a busy host, some services may have failed,
		// which results in the state "degraded".
		ready: `[ -S /run/systemd/private ] && systemctl is-system-running --wait | grep -E '^(running|degraded)$'`,
	}
}

// Copy starts a machine with a copy of this one's file system, including Go and this repository, but without running
// services. Changes have no effect on the original.
func Copy(t testing.TB, name string) *Machine {
	t.Helper()
	hosttest.NeedRoot(t, "to copy this machine into namespaces")
	m := &Machine{
		t: t, name: name, system: "/", env: os.Environ(), ready: "[ -e /run/ready ]",
		// The first process must wait for orphaned processes.
		first: []string{"/bin/sh", "-c", "touch /run/ready; while :; do sleep 1000 & wait; done"},
	}
	return m.begin()
}

// begin starts the machine for the first time.
func (m *Machine) begin() *Machine {
	m.t.Helper()
	m.disk = newDisk(m.t)
	m.t.Cleanup(func() {
		if m.init == nil {
			return
		}
		if m.t.Failed() && m.system == debian && m.IsOn() {
			journal, _, _ := m.Run(`systemctl list-units --failed --plain --no-legend
				! command -v troupe > /dev/null || timeout 10 troupe trouble --all
				journalctl --no-pager --output=cat --lines=30 --unit='mesos-*' --unit='troupe-*' --unit=marathon --unit=chronos`)
			m.t.Logf("the problems and the journal of %s:\n%s", m.name, journal)
			m.awaitInspection()
		}
		m.stop()
		if m.t.Failed() {
			m.t.Logf("the console of %s:\n%s", m.name, &m.console)
		}
	})
	m.PowerOn()
	m.disk.sync()
	return m
}

// awaitInspection keeps the machines of a failed test running if the environment variable INSPECT is set.
func (m *Machine) awaitInspection() {
	if os.Getenv("INSPECT") != "" {
		fmt.Printf("%s runs until its first process is killed; enter it with: nsenter --all --target=%d\n", m.name, m.init.Process.Pid)
		m.init.Wait()
	}
}

// IsOn reports whether the machine is running.
func (m *Machine) IsOn() bool { return m.init.ProcessState == nil }

// PID returns the ID that the first process of the machine has on the host.
func (m *Machine) PID() int { return m.init.Process.Pid }

// PowerOn boots a machine that is off, with the files that it had. It returns when the boot is complete.
func (m *Machine) PowerOn() {
	m.t.Helper()
	m.disk.restorePower()
	line := append([]string{"--mount=" + m.disk.namespace, "unshare", "--mount", "/bin/sh", "-c", boot, "boot", m.system, m.disk.files(), m.name}, m.first...)
	first := exec.Command("nsenter", line...)
	first.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "SHARED_FOLDERS=" + m.shared}
	first.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC, Pdeathsig: syscall.SIGKILL}
	first.Stdout, first.Stderr = &m.console, &m.console
	if err := m.card.connect(first.Start); err != nil {
		m.t.Fatal(err)
	}
	m.init = first
	m.Await(m.ready)
}

// PowerOff ends all processes at once. On a Network, other machines receive nothing more, not even the end of
// connections. As on a real disk, writes that were not synced are lost.
func (m *Machine) PowerOff() {
	m.t.Helper()
	if err := m.card.disconnect(); err != nil {
		m.t.Fatal(err)
	}
	m.disk.cutPower() // first, because the end of the last process unmounts the root, which syncs it
	m.stop()
}

// ShutDown makes systemd stop all services in their order, as `systemctl poweroff` does, and waits until the machine is off.
// It runs no command, because systemd suspends all processes at the end, and nsenter would stay suspended.
func (m *Machine) ShutDown() {
	m.t.Helper()
	const powerOff = syscall.Signal(38) // SIGRTMIN+4
	first := m.init
	if err := first.Process.Signal(powerOff); err != nil {
		m.t.Fatal(err)
	}
	late := time.AfterFunc(patience, func() { first.Process.Kill() })
	if first.Wait(); !late.Stop() {
		m.t.Fatalf("%s hasn't shut down within %v", m.name, patience)
	}
	m.disk.sync() // systemd skips this in a container.
	m.PowerOff()
}

// stop kills the first process of the machine, and with it all others.
func (m *Machine) stop() {
	m.init.Process.Kill()
	m.init.Wait()
}

// Await repeats a script until it succeeds, and returns its output.
func (m *Machine) Await(script string) string {
	m.t.Helper()
	began, deadline := time.Now(), time.After(patience)
	for {
		output, status, err := m.Run(script)
		if err == nil && status == 0 {
			return output
		}
		select {
		case <-time.After(min(20*time.Millisecond+time.Since(began)/10, time.Second)): // Long waits leave the processors to others.
		case <-deadline:
			m.t.Fatalf("%s\nstill ends with status %d, %v:\n%s", script, status, err, output)
		}
	}
}

// Run runs a Bash script in the machine as root, in /root. It returns the complete output and the exit status.
func (m *Machine) Run(script string) (output string, status int, err error) {
	// Use a file, since a pipe would remain open until all background processes of the script have ended.
	printed, err := os.CreateTemp(m.t.TempDir(), "output")
	if err != nil {
		return "", 0, err
	}
	defer printed.Close()
	command := exec.Command("nsenter", "--target="+strconv.Itoa(m.init.Process.Pid), "--all", "--wdns=/root",
		"/usr/bin/env", "-i", "/bin/bash", "-c", script)
	command.Args = slices.Insert(command.Args, len(command.Args)-3, append(m.env, "USER=root", "LANG=C.UTF-8")...)
	command.Stdout, command.Stderr = printed, printed
	if err := command.Start(); err != nil {
		return "", 0, err
	}
	err = waitWhilePrinting(command, printed)
	if _, ended := err.(*exec.ExitError); err != nil && !ended {
		return "", 0, err
	}
	if _, err := printed.Seek(0, io.SeekStart); err != nil {
		return "", 0, err
	}
	text, err := io.ReadAll(printed)
	return string(text), command.ProcessState.ExitCode(), err
}

// MustRun is like Run, but the test fails if the script does.
func (m *Machine) MustRun(script string) string {
	m.t.Helper()
	output, status, err := m.Run(script)
	if err != nil || status != 0 {
		m.t.Fatalf("%s\nends with status %d, %v:\n%s", script, status, err, output)
	}
	return output
}

// Put copies a file from the host to the machine. The copy survives PowerOff.
func (m *Machine) Put(from, to string) {
	m.t.Helper()
	target := fmt.Sprintf("/proc/%d/root%s", m.init.Process.Pid, to)
	if output, err := exec.Command("sh", "-ec", `install -D "$0" "$1"; sync "$1"`, from, target).CombinedOutput(); err != nil {
		m.t.Fatalf("copy %s into the machine: %v: %s", from, err, output)
	}
}

// waitWhilePrinting waits for a command, and kills it when its output stops growing.
func waitWhilePrinting(command *exec.Cmd, output *os.File) error {
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	for size := int64(0); ; {
		select {
		case err := <-ended:
			return err
		case <-time.After(patience):
		}
		if info, err := output.Stat(); err == nil && info.Size() > size {
			size = info.Size()
		} else {
			command.Process.Kill()
		}
	}
}
