package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// person is a simulated user of a command in a terminal.
type person struct {
	t       *testing.T
	screen  *os.File
	command *exec.Cmd
	seen    string // since the last awaited text
	all     string
}

// sitDown starts a troupe command in a terminal with 40 lines and 100 columns.
func sitDown(t *testing.T, args ...string) *person {
	t.Helper()
	return sitDownAt(t, binary, args...)
}

// sitDownAt is like sitDown for another program.
func sitDownAt(t *testing.T, program string, args ...string) *person {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { screen.Close() })
	control, err := screen.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	number := 0
	control.Control(func(fd uintptr) {
		unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0)
		unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Row: 40, Col: 100})
		number, err = unix.IoctlGetInt(int(fd), unix.TIOCGPTN)
	})
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	p := &person{t: t, screen: screen, command: exec.Command(program, args...)}
	p.command.Stdin, p.command.Stdout, p.command.Stderr = terminal, terminal, terminal
	p.command.Env = append(os.Environ(), "TERM=xterm")
	p.command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

// sees waits for a text in the output after the last one.
func (p *person) sees(text string) {
	p.t.Helper()
	p.screen.SetReadDeadline(time.Now().Add(patience))
	buffer := make([]byte, 4096)
	for !strings.Contains(p.seen, text) {
		n, err := p.screen.Read(buffer)
		p.seen += string(buffer[:n])
		p.all += string(buffer[:n])
		if err != nil {
			p.t.Fatalf("waited for %q, saw %q: %v", text, p.seen, err)
		}
	}
	_, p.seen, _ = strings.Cut(p.seen, text)
}

func (p *person) types(text string) {
	p.t.Helper()
	if _, err := p.screen.WriteString(text); err != nil {
		p.t.Fatal(err)
	}
}

func (p *person) leavesWith(status int) {
	p.t.Helper()
	defer time.AfterFunc(patience, func() { p.command.Process.Kill() }).Stop() // An endless test would hide all others.
	p.command.Wait()
	if got := p.command.ProcessState.ExitCode(); got != status {
		p.t.Errorf("%s: exit status %d, want %d", p.command, got, status)
	}
}

// A remote shell behaves like a local one: size, keys and exit status.
func TestExecuteInTerminal(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	p := sitDown(t, "execute", "-it", "--master="+master.address, "--name=look", "--resources=cpus:0.1;mem:32",
		`--command=stty size; trap 'echo inter""rupted' INT; echo re""ady; while read line; do [ "$line" = 7 ] && exit 7; echo "heard $line"; done; sleep 0.01; read line; exit $line`)
	p.sees("40 100\r\n")
	p.sees("ready")
	p.types("one\r")
	p.sees("heard one")
	p.types("\x03") // Ctrl-C is sent to the task. It only ends the loop if the shell is reading at that time.
	p.sees("interrupted")
	p.types("7\r")
	p.leavesWith(7)
	for want, args := range map[string][]string{
		"requires --tty": {"-i"},
		"requires a terminal for input and output":          {"-it"},
		"--detach and --interactive can't be used together": {"-it", "--detach"},
	} {
		got := troupe(t, nil, append(append([]string{"execute"}, args...), "--master="+master.address, "--name=x", "--command=true")...)
		if got.status != 1 || !strings.Contains(got.stderr, want) {
			t.Errorf("%v: %v, want %q", args, got, want)
		}
	}
}

// A user attached to a task stays connected while its agent is killed and restarted, and can detach from the task.
func TestAttachToTerminal(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	info := devInfo("attach")
	info.Checkpoint, info.FailoverTimeout = new(true), new(3600.0)
	s := subscribe(t, master, inJSON, info)
	task := shellTask(t, "web", `while read line; do echo "heard $line"; stty size; done; echo last; exit 3`)
	task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{}}
	s.launch(s.offer(), task)
	s.expect("web", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)

	p := sitDown(t, "attach", "--master="+master.address, "web")
	p.types("one\r")
	p.sees("heard one\r\n40 100")
	p.types("\x10\x11")
	p.leavesWith(0)

	p = sitDown(t, "attach", "--master="+master.address, "web")
	p.types("two\r")
	p.sees("heard two")
	agents[0].kill(syscall.SIGKILL)
	p.sees("reconnecting")
	p.types("three\r")
	agents[0].restart()
	p.sees("heard three")
	p.types("\x04")
	p.sees("last")
	p.leavesWith(3)
	s.expect("web", mesos.TaskState_TASK_FAILED)
}
