package container

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/rotate"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// variables returns environment variables from "name=value" texts.
func variables(texts ...string) *mesos.Environment {
	environment := &mesos.Environment{}
	for _, text := range texts {
		name, value, _ := strings.Cut(text, "=")
		environment.Variables = append(environment.Variables, &mesos.Environment_Variable{Name: &name, Value: &value})
	}
	return environment
}

// outputFiles returns the sizes of the files in a sandbox whose names begin with stdout.
func (l *launched) outputFiles() map[string]int {
	l.h.t.Helper()
	paths, err := filepath.Glob(filepath.Join(l.order.GetSandbox(), "stdout*"))
	if err != nil {
		l.h.t.Fatal(err)
	}
	sizes := map[string]int{}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			l.h.t.Fatal(err)
		}
		sizes[filepath.Base(path)] = int(info.Size())
	}
	return sizes
}

// A task writes 11 MB, and sets a size of 2 MB and four old files. This is the test of Mesos
// (container_logger_tests.cpp, LOGROTATE_CustomRotateOptions). The script must not run on the host.
func TestRotate(t *testing.T) {
	h := newTestHost(t)
	h.options.Logger = Rotating{Stdout: DefaultRotation, Stderr: DefaultRotation}
	order := h.shell("c1", "yes | head -c 11M; echo end >&2")
	mark := filepath.Join(h.work, "mark")
	order.Command.Environment = variables("CONTAINER_LOGGER_MAX_STDOUT_SIZE=2MB",
		"CONTAINER_LOGGER_LOGROTATE_STDOUT_OPTIONS=rotate 4\npostrotate\ntouch "+mark+"\nrotate 1\nendscript\ncompress")
	l := h.run(order)
	if end := l.end(); end.GetWaitStatus() != 0 {
		t.Errorf("result %v", end)
	}
	want := map[string]int{"stdout": 1 << 20, "stdout.1": 2 << 20, "stdout.2": 2 << 20, "stdout.3": 2 << 20, "stdout.4": 2 << 20}
	if got := l.outputFiles(); !maps.Equal(got, want) {
		t.Errorf("files %v, want %v", got, want)
	}
	if l.file("stderr") != "end\n" {
		t.Errorf("stderr %q", l.file("stderr"))
	}
	if _, err := os.Stat(mark); err == nil {
		t.Error("the script of the task ran on the host")
	}
}

// By default, a task that writes 1 GB leaves 50 MB.
func TestDefaultRotation(t *testing.T) {
	hosttest.Long(t)
	h := newTestHost(t)
	var err error
	if h.options.Logger, err = NewLogger("rotate"); err != nil {
		t.Fatal(err)
	}
	l := h.run(h.shell("c1", "yes | head -c 1G"))
	l.end()
	total := 0
	sizes := l.outputFiles()
	for size := range maps.Values(sizes) { // any order: only the sum counts
		total += size
	}
	if len(sizes) != 5 || total > 50<<20 || total <= 40<<20 {
		t.Errorf("files %v", sizes)
	}
}

// Tasks configure the logger with the variables of Mesos and DC/OS.
func TestRotationVariables(t *testing.T) {
	defaults := rotate.Limits{Size: 100000, Files: 2}
	for _, test := range []struct {
		variables      []string
		stdout, stderr rotate.Limits
		failure        string
	}{
		{nil, defaults, defaults, ""},
		{[]string{"OTHER=1", "CONTAINER_LOGGER_MAX_STDERR_SIZE=8KB"}, defaults, rotate.Limits{Size: 8192, Files: 2}, ""},
		{[]string{"CONTAINER_LOGGER_LOGROTATE_MAX_STDOUT_SIZE=8KB", "CONTAINER_LOGGER_DESTINATION_TYPE=journald+logrotate"}, rotate.Limits{Size: 8192, Files: 2}, defaults, ""},
		{[]string{"CONTAINER_LOGGER_LOGROTATE_STDERR_OPTIONS=rotate 0"}, defaults, rotate.Limits{Size: 100000, Files: 1}, ""},
		{[]string{"CONTAINER_LOGGER_LOGROTATE_STDERR_OPTIONS=rotate many"}, defaults, defaults, "variable CONTAINER_LOGGER_LOGROTATE_STDERR_OPTIONS: option 'rotate many': expected a number from 0 to 999"},
		{[]string{"CONTAINER_LOGGER_MAX_STDOUT_SIZE=1B"}, defaults, defaults, fmt.Sprintf("variable CONTAINER_LOGGER_MAX_STDOUT_SIZE: expected at least %d bytes", os.Getpagesize())},
		{[]string{"CONTAINER_LOGGER_SIZE=1MB"}, defaults, defaults, "variable CONTAINER_LOGGER_SIZE: unknown setting 'size'"},
	} {
		order := newTestHost(t).shell("c1", "")
		order.Command.Environment = variables(test.variables...)
		stdout, stderr, err := Rotating{Stdout: defaults, Stderr: defaults}.Rotation(order)
		if test.failure != "" {
			if err == nil || err.Error() != "Failed to load container logger settings: "+test.failure {
				t.Errorf("%q: error %v", test.variables, err)
			}
			continue
		}
		if err != nil || stdout != test.stdout || stderr != test.stderr {
			t.Errorf("%q: %v, %v, %v", test.variables, stdout, stderr, err)
		}
	}
}

// While no agent is running, the output is still written and rotated. No line is lost.
func TestRotateWithoutAgent(t *testing.T) {
	h := newTestHost(t)
	h.options.Logger = Rotating{Stdout: rotate.Limits{Size: 20000, Files: 100}}
	h.makeFIFO("c1")
	order := h.shell("c1", "seq 1 20000; cat fifo; seq 20001 40000; cat second; seq 40001 60000")
	order.Checkpoint = true
	// With one FIFO, the first reader could take both signals.
	if err := syscall.Mkfifo(filepath.Join(order.GetSandbox(), "second"), 0o600); err != nil {
		t.Fatal(err)
	}
	l := h.run(order)
	proceed := func(fifo string) {
		if err := os.WriteFile(filepath.Join(order.GetSandbox(), fifo), nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	proceed("fifo")
	h.open()
	h.recover("c1")
	ended := h.wait("c1")
	proceed("second")
	if end := receive(t, ended, "the end"); end.GetWaitStatus() != 0 {
		t.Errorf("result %v", end)
	}
	var all []byte
	sizes := l.outputFiles()
	for n := len(sizes) - 1; n > 0; n-- {
		all = append(all, l.file(fmt.Sprint("stdout.", n))...)
	}
	all = append(all, l.file("stdout")...)
	want, err := exec.Command("seq", "60000").Output()
	if err != nil || !slices.Equal(all, want) {
		t.Errorf("%d bytes in %d files, want %d", len(all), len(sizes), len(want))
	}
}

// All files belong to the user of the task, who can also open /dev/stdout.
func TestRotateForUser(t *testing.T) {
	hosttest.NeedRoot(t, "to switch the user")
	h := newTestHost(t)
	hosttest.LetOthersIn(t, h.work)
	h.options.Logger = Rotating{Stdout: rotate.Limits{Size: 4096, Files: 3}}
	order := h.shell("c1", "seq 2000; echo last > /dev/stdout")
	order.User = "nobody"
	l := h.run(order)
	l.end()
	if !strings.HasSuffix(l.file("stdout"), "2000\nlast\n") {
		t.Errorf("stdout %q, stderr %q", l.file("stdout"), l.file("stderr"))
	}
	if len(l.outputFiles()) != 3 {
		t.Errorf("files %v", l.outputFiles())
	}
	sandbox, err := os.Stat(order.GetSandbox())
	if err != nil {
		t.Fatal(err)
	}
	for name := range maps.Keys(l.outputFiles()) { // any order: each is checked
		info, err := os.Stat(filepath.Join(order.GetSandbox(), name))
		if err != nil || info.Mode() != 0o644 || info.Sys().(*syscall.Stat_t).Uid != sandbox.Sys().(*syscall.Stat_t).Uid {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}

// Clients that follow the output also get what is written after a rotation.
func TestFollowRotatedOutput(t *testing.T) {
	h := newTestHost(t)
	h.options.Logger = Rotating{Stdout: rotate.Limits{Size: 4096, Files: 10}, Stderr: DefaultRotation}
	script := "trap 'seq 3000; exit' TERM; while :; do echo more; sleep 0.01; done"
	order := &local.LaunchContainer{ContainerId: parseID("x"), Command: &mesos.CommandInfo{Value: &script}}
	if _, err := h.Start(order); err != nil {
		t.Fatal(err)
	}
	var received bytes.Buffer
	err := h.Output(t.Context(), order.ContainerId, func(io *agentv1.ProcessIO) error {
		received.Write(io.GetData().GetData())
		return h.Kill(order.ContainerId, syscall.SIGTERM, false)
	})
	want, seqErr := exec.Command("seq", "3000").Output()
	if err != nil || seqErr != nil || !bytes.HasSuffix(received.Bytes(), want) {
		t.Errorf("%d bytes, want at least %d (%v, %v)", received.Len(), len(want), err, seqErr)
	}
}

// A full disk doesn't affect the task.
func TestRotateOnFullDisk(t *testing.T) {
	hosttest.NeedRoot(t, "to mount a small disk")
	h := newTestHost(t)
	h.options.Logger = Rotating{Stdout: DefaultRotation}
	order := h.shell("c1", "yes | head -c 4M")
	if err := os.MkdirAll(order.GetSandbox(), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("small", order.GetSandbox(), "tmpfs", 0, "size=1m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Unmount(order.GetSandbox(), syscall.MNT_DETACH) })
	l := h.run(order)
	if end := l.end(); end.GetWaitStatus() != 0 {
		t.Errorf("result %v", end)
	}
	if got := l.outputFiles(); got["stdout"] < 1<<20-2*os.Getpagesize() { // the rest contains the times of the output
		t.Errorf("files %v", got)
	}
}
