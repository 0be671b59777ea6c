package container

import (
	"bytes"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

func terminalOf(rows, columns uint32) *mesos.TTYInfo {
	return &mesos.TTYInfo{WindowSize: &mesos.TTYInfo_WindowSize{Rows: &rows, Columns: &columns}}
}

// sizeOf returns a message that changes the size of a terminal.
func sizeOf(rows, columns uint32) *agentv1.ProcessIO {
	return &agentv1.ProcessIO{Type: agentv1.ProcessIO_CONTROL.Enum(), Control: &agentv1.ProcessIO_Control{
		Type: agentv1.ProcessIO_Control_TTY_INFO.Enum(), TtyInfo: terminalOf(rows, columns)}}
}

func (h *testHost) sendTerminalInput(id *mesos.ContainerID, text string) {
	h.t.Helper()
	if err := h.Input(id, dataOf(agentv1.ProcessIO_Data_STDIN, []byte(text))); err != nil {
		h.t.Error(err)
	}
}

// The output of a task's terminal is written to its sandbox, even while no agent is running. Clients can send input
// through each agent.
func TestRecoverTerminal(t *testing.T) {
	h := newTestHost(t)
	h.makeFIFO("c1")
	order := h.shell("c1", `stty size < /dev/tty; while read line; do echo "heard $line"; stty size > fifo; done; echo last; exit 4`)
	order.Checkpoint = true
	order.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: terminalOf(20, 70)}
	task := h.run(order)
	fifo := filepath.Join(order.GetSandbox(), "fifo")
	h.sendTerminalInput(order.ContainerId, "") // A client detaches.
	h.sendTerminalInput(order.ContainerId, "one\n")
	awaitLines(t, fifo, 1)

	h.nextLife()
	h.recover("c1")
	ended := h.wait("c1")
	if err := h.Input(order.ContainerId, sizeOf(30, 80)); err != nil {
		t.Fatal(err)
	}
	var seen bytes.Buffer
	watched := make(chan error, 1)
	opened := make(chan struct{})
	go func() {
		watched <- h.Output(t.Context(), order.ContainerId, func(io *agentv1.ProcessIO) error {
			if seen.Len() == 0 {
				close(opened)
			}
			seen.Write(io.GetData().GetData())
			return nil
		})
	}()
	for begun := false; !begun; { // Clients don't get output from before they connected.
		h.sendTerminalInput(order.ContainerId, "two\n")
		if size := awaitLines(t, fifo, 1); size[0] != "30 80" {
			t.Errorf("terminal size %q", size)
		}
		select {
		case <-opened:
			begun = true
		default:
		}
	}
	h.sendTerminalInput(order.ContainerId, "\x04") // Ctrl-D
	if end := receive(t, ended, "the end"); syscall.WaitStatus(end.GetWaitStatus()).ExitStatus() != 4 {
		t.Errorf("result %v", end)
	}
	if err := receive(t, watched, "the end of the output"); err != nil || !strings.HasSuffix(seen.String(), "heard two\r\nlast\r\n") {
		t.Errorf("output %q, %v", seen.String(), err)
	}
	if out := task.file("stdout"); !strings.Contains(out, "20 70\r\n") || !strings.Contains(out, "heard one\r\n") || !strings.HasSuffix(out, "last\r\n") {
		t.Errorf("stdout %q", out)
	}
}

// In a container with its own root file system, the terminal is available as /dev/console.
func TestTerminalInImage(t *testing.T) {
	hosttest.NeedRoot(t, "to change the root")
	root := t.TempDir()
	h := newShaped(t, func(launch *Launch) error {
		spec := launch.Spec
		spec.Namespaces, spec.Root, spec.WorkingDirectory = syscall.CLONE_NEWNS, root, "/"
		for _, folder := range []string{"/bin", "/lib", "/lib64", "/usr"} {
			if source, err := filepath.EvalSymlinks(folder); err == nil {
				spec.Mounts = append(spec.Mounts, shim.Mount{Source: source, Target: folder, Flags: syscall.MS_BIND | syscall.MS_REC})
			}
		}
		return nil
	})
	order := h.shell("c1", "echo typed < /dev/console; test -t 0 && test -t 1 && test -t 2 && echo three times")
	order.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{}}
	task := h.run(order)
	if end := task.end(); end.GetWaitStatus() != 0 || task.file("stdout") != "typed\r\nthree times\r\n" {
		t.Errorf("result %v, output %q", end, task.file("stdout"))
	}
}
