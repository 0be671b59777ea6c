package shim

import (
	"errors"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/plain"
	"github.com/troupe-project/troupe/isolation/internal/program"
)

// The settings that isolate a container can't be applied to the shim, because they would restrict the shim too. They
// can't be applied to a running command either, because it could escape them at its beginning. Therefore an
// intermediate step applies the settings to itself and then executes the command. Usually this is a thread of the shim
// (thread.go). If that isn't possible, it is a separate process with the same binary, which then executes the command.

// File descriptors of this process, in addition to the container's three.
const (
	fdSetupSpec    = 3
	fdSetupFailed  = 4 // closed by a successful exec
	fdSetupProgram = 5 // see package program
)

// SetupEnvironment returns the environment for running this process without a shim. It expects the descriptors 3 to 5.
func SetupEnvironment() []string { return environment(modeSetup) }

// needsSetup reports whether the container requires this step.
func (s *Spec) needsSetup() bool {
	return s.IsApart() || plain.Index(s.Path, '/') < 0 // The PATH is searched in the container's root file system.
}

// startIsolated starts an isolated command.
func (s *Spec) startIsolated() (pid int, err error) {
	if len(s.Mounts) > 0 || s.Root != "" {
		s.Namespaces |= syscall.CLONE_NEWNS // Hide the container's mounts from the host.
	}
	if s.pids, err = s.enterPIDs(); err != nil {
		return 0, err
	}
	defer s.pids.close()
	if s.fitsThread() {
		return s.startByThread()
	}
	return s.startInSetup()
}

// startInSetup starts the separate process, and waits until it has executed the command.
func (s *Spec) startInSetup() (pid int, err error) {
	encoded, err := s.Encode()
	if err != nil {
		return 0, err
	}
	executable, err := program.Open()
	if err != nil {
		return 0, errors.New("open the agent's program: " + err.Error())
	}
	defer syscall.Close(executable)
	var specPipe, failPipe [2]int
	if err := syscall.Pipe2(specPipe[:], syscall.O_CLOEXEC); err != nil {
		return 0, err
	}
	if err := syscall.Pipe2(failPipe[:], syscall.O_CLOEXEC); err != nil {
		syscall.Close(specPipe[0])
		syscall.Close(specPipe[1])
		return 0, err
	}
	defer syscall.Close(failPipe[0])
	namespaces := s.Namespaces &^ syscall.CLONE_NEWCGROUP // See isolateCgroups.
	if !s.FirstIsInit {
		namespaces &^= syscall.CLONE_NEWPID // It already exists.
	}
	pid, err = s.pids.fork(func() (int, error) {
		return syscall.ForkExec(inroot.Path(fdSetupProgram), []string{"troupe-setup"}, &syscall.ProcAttr{
			Env:   environment(modeSetup),
			Files: append(s.files(), uintptr(specPipe[0]), uintptr(failPipe[1]), uintptr(executable)),
			Sys:   &syscall.SysProcAttr{Setsid: true, Setctty: s.Terminal && !s.Subreaper, Cloneflags: namespaces},
		})
	})
	syscall.Close(specPipe[0])
	syscall.Close(failPipe[1])
	if err != nil {
		syscall.Close(specPipe[1])
		return 0, errors.New("start the container's first process: " + err.Error())
	}
	writeAll(specPipe[1], encoded)
	syscall.Close(specPipe[1])
	if report := readAll(failPipe[0]); len(report) > 0 {
		syscall.Wait4(pid, nil, 0, nil)
		_, err := ParseReport(report)
		return 0, err
	}
	return pid, nil
}

// setUpAndExecute applies the settings and executes the command. It returns only after an error.
func setUpAndExecute() int {
	if syscall.Geteuid() == 0 { // The container's processes must not trace this one, or reach its files through /proc.
		prctl(prSetDumpable, 0, 0)
	}
	syscall.CloseOnExec(fdSetupProgram) // also on kernels without close_range(2)
	setCloseOnExec()
	err := func() error {
		spec, err := decode(view(readAll(fdSetupSpec)))
		syscall.Close(fdSetupSpec)
		if err != nil {
			return err
		}
		spec.standard = [3]int{syscall.Stdin, syscall.Stdout, syscall.Stderr}

		steps := append([]step{{"set the OOM score", spec.setOOMScore}}, spec.threadSteps()...) // Requires the host's /proc.
		if err := spec.runSteps(steps); err != nil {
			return err
		}
		if err := spec.runSteps([]step{
			{"set a resource limit", spec.setLimits},
			{"limit the rights", spec.limitRights},
			{"switch user", spec.switchUser}, // After this step, the process lacks the privileges for the previous ones.
			{"set the capabilities", spec.setCapabilities},
			{"watch the parent", spec.dieWithParent}, // The kernel resets this setting when the user changes.
		}); err != nil {
			return err
		}
		if err := spec.enterWorkingDirectory(); err != nil {
			return spec.notExecuted(err)
		}
		if spec.Path, err = spec.find(); err != nil {
			return err
		}
		if spec.Subreaper {
			return spec.runBelowSubreaper()
		}
		return spec.notExecuted(syscall.Exec(spec.Path, spec.Arguments, spec.Environment))
	}()
	writeAll(fdSetupFailed, failed(err))
	return 1
}

// step is a change that a process or thread applies to itself.
type step struct {
	what string
	do   func() error
}

func (s *Spec) runSteps(steps []step) error {
	for _, step := range steps {
		if err := step.do(); err != nil {
			return errors.New("failed to " + step.what + " of '" + s.Path + "': " + err.Error())
		}
	}
	return nil
}

// threadSteps returns the steps that a thread can also perform. The cgroups are first, so that the resource usage of
// the other steps is charged to them.
func (s *Spec) threadSteps() []step {
	return []step{
		{"enter a cgroup", s.enterCgroups},
		{"select the AppArmor profile", s.selectProfile},
		{"hide other cgroups", s.isolateCgroups},
		{"enter a namespace", s.enterNamespaces},
		{"set the host name", s.setHostname},
		{"set a sysctl", s.setSysctls},
		{"change the root", s.prepareRoot},
		{"mount the file systems", s.mount},
		{"make the directories of the image", s.makeDirectories},
		{"leave the host's root", s.changeRoot},
		{"protect the root", s.protectRoot},
		{"reopen /dev/null", s.reopenNull},
	}
}

// enterCgroups moves this process to the cgroups. Its child processes inherit them. Moving a process waits for an RCU grace
// period, about 10 ms. In cgroup v1, it is enough to move the thread that executes the command, which ends all others.
func (s *Spec) enterCgroups() error {
	for _, directory := range s.Cgroups {
		if !s.Subreaper && enterCgroup(directory+"/tasks") == nil {
			continue
		}
		if err := enterCgroup(directory + "/cgroup.procs"); err != nil {
			return errors.New(directory + ": " + err.Error())
		}
	}
	return nil
}

// isolateCgroups creates the cgroup namespace. Its root is the group that the process is in at that time.
func (s *Spec) isolateCgroups() error {
	if s.Namespaces&syscall.CLONE_NEWCGROUP == 0 {
		return nil
	}
	return syscall.Unshare(syscall.CLONE_NEWCGROUP)
}

func (s *Spec) setHostname() error {
	if s.Hostname == "" {
		return nil
	}
	if s.Namespaces&syscall.CLONE_NEWUTS == 0 {
		return errors.New("the container has no new UTS namespace")
	}
	if err := syscall.Sethostname([]byte(s.Hostname)); err != nil || s.Domainname == "" {
		return err
	}
	return syscall.Setdomainname([]byte(s.Domainname))
}

// setSysctls writes to the host's /proc, whose files refer to the namespaces of the writer.
func (s *Spec) setSysctls() error {
	for _, setting := range s.Sysctls {
		name, value := cut(setting, '=')
		if name != "" && name[0] == '-' {
			writeFile("/proc/sys/"+name[1:], value)
		} else if err := writeFile("/proc/sys/"+name, value); err != nil {
			return errors.New(setting + ": " + err.Error())
		}
	}
	return nil
}

// removeCgroups removes the empty cgroups of a terminated container. It ignores errors, because the next agent can have
// removed some of them.
func (s *Spec) removeCgroups() {
	for _, directory := range s.Cgroups {
		syscall.Rmdir(directory)
	}
}

// enterCgroup writes 0, which stands for the caller. The file cgroup.procs moves its process, and the file tasks only
// its thread.
func enterCgroup(file string) error { return writeFile(file, "0") }

func writeFile(file, value string) error {
	fd, err := syscall.Open(file, syscall.O_WRONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)
	return writeAll(fd, []byte(value))
}

// setLimits sets the resource limits of this process.
func (s *Spec) setLimits() error {
	for _, limit := range s.Limits {
		value := syscall.Rlimit{Cur: limit.Soft, Max: limit.Hard}
		if limit.Resource == syscall.RLIMIT_NOFILE {
			// Use package syscall. Otherwise exec would restore the value from the start of the Go runtime.
			if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &value); err != nil {
				return err
			}
			continue
		}
		_, _, errno := syscall.RawSyscall6(syscall.SYS_PRLIMIT64, 0, uintptr(limit.Resource), uintptr(unsafe.Pointer(&value)), 0, 0, 0)
		if errno != 0 {
			return errno
		}
	}
	return nil
}

func (s *Spec) switchUser() error {
	if !s.SwitchUser {
		return nil
	}
	groups := make([]int, len(s.Groups))
	for i, group := range s.Groups {
		groups[i] = int(group)
	}
	if err := syscall.Setgroups(groups); err != nil {
		return err
	}
	if err := syscall.Setgid(int(s.GID)); err != nil {
		return err
	}
	return syscall.Setuid(int(s.UID))
}

func (s *Spec) dieWithParent() error {
	if !s.DieWithParent || s.Subreaper { // A subreaper watches its parent itself.
		return nil
	}
	if err := prctl(prSetParentDeathSignal, uintptr(syscall.SIGKILL), 0); err != nil {
		return err
	}
	if awaitEvent(fdSetupFailed, 0, 0) { // The parent has closed the other end.
		return errors.New("the parent process has exited")
	}
	return nil
}

// find searches a program without a slash in the PATH of the container, like execvp.
func (s *Spec) find() (string, error) {
	if plain.Index(s.Path, '/') >= 0 {
		return s.Path, nil
	}
	const variable = "PATH="
	folders := ""
	for _, v := range s.Environment {
		if len(v) >= len(variable) && v[:len(variable)] == variable {
			folders = v[len(variable):]
		}
	}
	for rest := folders; rest != ""; {
		var folder string
		folder, rest = cut(rest, ':')
		candidate := folder + "/" + s.Path
		const mayExecute = 1
		var status syscall.Stat_t
		if syscall.Stat(candidate, &status) == nil && status.Mode&syscall.S_IFMT == syscall.S_IFREG && syscall.Access(candidate, mayExecute) == nil {
			return candidate, nil
		}
	}
	return "", &NotExecuted{Reason: "failed to execute '" + s.Path + "': not found in PATH '" + folders + "'", Missing: true}
}
