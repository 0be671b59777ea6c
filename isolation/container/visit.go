package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/program"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Visit is a command that runs inside an existing container without being a container itself, such as a health check.
// The caller waits for it, and kills processes that it leaves behind.
type Visit struct {
	specification []byte
	// processes is the file of the PID namespace for the command. It is empty if the command runs in the agent's
	// namespace.
	processes string
	subreaper bool
	failure   *os.File
}

// Visit prepares a command with the same settings as the container's first process. It returns nil if the container
// isn't isolated from the host, so that an ordinary process is enough.
func (c *Containerizer) Visit(id *mesos.ContainerID, info *mesos.CommandInfo) (*Visit, error) {
	ct, err := c.find(id)
	if err != nil {
		return nil, err
	}
	first := c.firstProcess(id)
	if first == 0 {
		return nil, fmt.Errorf("container %s has no process", ct.key)
	}
	spec, err := ct.specForCommand(first)
	if err != nil {
		return nil, fmt.Errorf("inspect container %s: %w", ct.key, err)
	}
	if docker := ct.dockerRecord(); docker != nil && docker.User != nil { // As in Docker, the program's later user has no effect.
		spec.UID, spec.GID, spec.Groups = docker.User.UID, docker.User.GID, docker.User.Groups
		spec.Rights.Bounding, spec.Rights.Effective = docker.User.Bounding, docker.User.Effective
	}
	if !spec.IsApart() {
		return nil, nil
	}
	spec.WorkingDirectory, spec.DieWithParent = ct.initialDirectory(spec.WorkingDirectory), true
	if err := setCommand(spec, info); err != nil {
		return nil, err
	}
	v := &Visit{subreaper: spec.Subreaper}
	for _, space := range spec.Enter {
		if filepath.Base(space) == "pid" {
			v.processes = space
		}
	}
	v.specification, err = spec.Encode()
	return v, err
}

// Start starts the command. It uses the streams and attributes of cmd, and replaces its program. The caller must have
// locked the goroutine to its thread.
func (v *Visit) Start(cmd *exec.Cmd) error {
	fd, err := program.Open()
	if err != nil {
		return fmt.Errorf("open the agent's program: %w", err)
	}
	executable := os.NewFile(uintptr(fd), "program")
	defer executable.Close()
	specification, ours, err := os.Pipe()
	if err != nil {
		return err
	}
	defer specification.Close()
	defer ours.Close()
	failure, theirs, err := os.Pipe()
	if err != nil {
		return err
	}
	defer theirs.Close()
	cmd.ExtraFiles = []*os.File{specification, theirs, executable} // the descriptors 3 to 5
	cmd.Path, cmd.Args, cmd.Env, cmd.Dir = inroot.Path(5), []string{"troupe-setup"}, shim.SetupEnvironment(), "/"
	if err := v.fork(cmd.Start); err != nil {
		failure.Close()
		return err
	}
	v.failure = failure
	specification.Close()       // If the process exits early, writing must fail instead of blocking.
	ours.Write(v.specification) // Begun reports errors.
	return nil
}

// fork calls start in such a way that the child process is in the container's PID namespace.
func (v *Visit) fork(start func() error) error {
	if v.processes == "" {
		return start()
	}
	own, err := os.Open("/proc/thread-self/ns/pid")
	if err != nil {
		return err
	}
	defer own.Close()
	theirs, err := os.Open(v.processes)
	if err != nil {
		return err
	}
	defer theirs.Close()
	if err := unix.Setns(int(theirs.Fd()), unix.CLONE_NEWPID); err != nil {
		return fmt.Errorf("join the PID namespace of the container: %w", err)
	}
	err = start()
	if back := unix.Setns(int(own.Fd()), unix.CLONE_NEWPID); back != nil {
		runtime.LockOSThread() // An additional lock, so that the thread exits with its goroutine and isn't reused.
		return errors.Join(err, back)
	}
	return err
}

// Stop stops a started command that runs below a subreaper, with all its processes. It doesn't wait. It returns false if
// there is no subreaper; the caller then kills the processes.
func (v *Visit) Stop() bool {
	if v.subreaper {
		v.failure.Close()
	}
	return v.subreaper
}

// Begun blocks until the command was executed, or returns the reason why this failed. With a subreaper, it blocks until
// the command has exited.
func (v *Visit) Begun() error {
	defer v.failure.Close()
	if report, _ := io.ReadAll(v.failure); len(report) > 0 {
		_, err := shim.ParseReport(report)
		return err
	}
	return nil
}

// initialDirectoryFile contains the initial working directory of the first process if it isn't the sandbox. The process
// can have changed its directory since.
const initialDirectoryFile = "beginning"

func (ct *container) writeInitialDirectory() error {
	if ct.isPod() || ct.spec.WorkingDirectory == ct.order.GetSandbox() {
		return nil
	}
	return ct.directory.write(initialDirectoryFile, []byte(ct.spec.WorkingDirectory))
}

// initialDirectory returns the initial working directory of the first process. The argument now is its current
// directory.
func (ct *container) initialDirectory(now string) string {
	path, err := os.ReadFile(ct.directory.file(initialDirectoryFile))
	switch {
	case err == nil:
		return string(path)
	case ct.order.GetContainer().GetMesos().GetImage() != nil || ct.order.GetSandbox() == "":
		return now // The container was started by an older version.
	}
	return ct.order.GetSandbox()
}
