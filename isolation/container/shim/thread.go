package shim

import (
	"errors"
	"runtime"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// In Linux, each thread can have its own cgroups, namespaces and file systems, and child processes inherit those of the
// thread that starts them. A thread of the shim therefore applies the container's settings to itself, starts the
// command and exits. This takes a third of the time for starting the binary again, whose runtime initializes hundreds
// of memory pages.
//
//	shim                        thread                                     first process
//	start a thread         ->   join cgroups, create namespaces, mount
//	                            fork and exec                         ->
//	                       <-   exit

// fitsThread reports whether a thread can apply all settings. Some settings apply only to whole processes.
func (s *Spec) fitsThread() bool {
	rest := s.isolation()
	rest.Cgroups, rest.Namespaces, rest.Enter, rest.Root, rest.Overlay, rest.Mounts = nil, 0, nil, "", "", nil
	if !rest.isEmpty() || s.Namespaces&syscall.CLONE_NEWCGROUP != 0 {
		return false
	}
	if s.SwitchUser && s.UID != 0 && (plain.Index(s.Path, '/') < 0 || s.WorkingDirectory != s.Sandbox) {
		return false // The search in PATH and the way to the working directory depend on the user's permissions.
	}
	// A thread can't join a PID namespace itself, and therefore can't create a /proc file system for it.
	return s.pids.namespace == 0 || s.pids.proc != 0 || len(s.Mounts) == 0
}

// startByThread starts the command in a new thread.
func (s *Spec) startByThread() (pid int, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // The thread is never unlocked, so that it exits with this goroutine.
		if s.thread = syscall.Gettid(); s.thread == syscall.Getpid() {
			err = errors.New("failed to start a thread for the container") // The main thread, which runs init functions, never exits.
			return
		}
		pid, err = s.startInThread()
	}()
	<-done
	return pid, err
}

// startInThread applies the settings to this thread permanently, and starts the command.
func (s *Spec) startInThread() (pid int, err error) {
	prctl(prSetTimerSlack, defaultSlack, 0) // The thread can have inherited the value of the runtime's monitor thread.
	if err := syscall.Unshare(int(s.Namespaces&^syscall.CLONE_NEWPID | syscall.CLONE_FS)); err != nil {
		return 0, errors.New("create the namespaces of '" + s.Path + "': " + err.Error())
	}
	if s.Root == "" && s.pids.proc != 0 {
		s.mountProcLast()
	}
	attributes := s.attributes()
	steps := s.threadSteps()
	steps[0].do = func() error { return s.enterCgroupsByThread(attributes) }
	if err := s.runSteps(steps); err != nil {
		return 0, err
	}
	if err := s.pids.enter(); err != nil {
		return 0, err
	}
	if err := s.enterWorkingDirectory(); err != nil {
		return 0, s.notExecuted(err)
	}
	if s.Path, err = s.find(); err != nil {
		return 0, err
	}
	pid, err = syscall.ForkExec(s.Path, s.Arguments, &syscall.ProcAttr{
		Env: s.Environment, Files: s.files(), Sys: attributes,
	})
	if err != nil {
		return 0, s.notExecuted(err)
	}
	return pid, nil
}

// mountProcLast moves the mount of /proc to the end. This thread isn't in the container's PID namespace. After the
// mount, it could no longer access open files through /proc, which other mounts require.
func (s *Spec) mountProcLast() {
	var others, proc []Mount
	for _, m := range s.Mounts {
		if m.Type == "proc" {
			proc = append(proc, m)
		} else {
			others = append(others, m)
		}
	}
	s.Mounts = append(others, proc...)
}

// enterCgroupsByThread moves only this thread to the cgroups. In cgroup v2, this is not possible. There the command is
// started directly in the cgroup.
func (s *Spec) enterCgroupsByThread(attributes *syscall.SysProcAttr) error {
	for _, directory := range s.Cgroups {
		err := enterCgroup(directory + "/tasks")
		if err == syscall.ENOENT {
			attributes.UseCgroupFD = true
			attributes.CgroupFD, err = syscall.Open(directory, syscall.O_RDONLY|syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
		}
		if err != nil {
			return errors.New(directory + ": " + err.Error())
		}
	}
	return nil
}

// awaitThread waits until the thread has exited and thereby left the container's cgroups. Otherwise removing the
// cgroups could kill the shim. Usually the thread has exited long before.
func (s *Spec) awaitThread() {
	for s.thread != 0 {
		if _, _, errno := syscall.RawSyscall(syscall.SYS_TGKILL, uintptr(syscall.Getpid()), uintptr(s.thread), 0); errno != 0 {
			return
		}
		sleep(100e3) // There is no notification for the exit of a thread.
	}
}
