package shim

import (
	"errors"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
	"github.com/troupe-project/troupe/isolation/process"
)

// File descriptors of the shim. The third one is also /dev/null, because Go requires it.
const (
	fdAgent = 0 // socket to the agent
	fdNull  = 1 // /dev/null
)

// environmentMode is the environment variable that makes the binary run as a shim.
const environmentMode = "TROUPE_SHIM"

const (
	modeRun   = "run"
	modeSetup = "setup"
)

// Environment returns the environment of a shim. It contains the mode, and settings that reduce the memory of the Go
// runtime.
func Environment() []string { return environment(modeRun) }

func environment(mode string) []string {
	return []string{environmentMode + "=" + mode, "GOMAXPROCS=1", "GOGC=off", "GOTRACEBACK=none"}
}

func init() {
	switch mode, _ := syscall.Getenv(environmentMode); mode {
	case modeRun:
		syscall.Exit(run())
	case modeSetup:
		syscall.Exit(setUpAndExecute())
	}
}

// maxContainers is the maximum number of consecutive containers of a shim. Because garbage collection is disabled, its
// memory grows with each container.
const maxContainers = 16

// run is the main function of the shim.
func run() int {
	// Orphaned processes of the container are reparented to the shim instead of init.
	prctl(prSetChildSubreaper, 1, 0)
	prctl(prSetTimerSlack, defaultSlack, 0) // Only the runtime's monitor thread keeps the inherited value (see forkShim).
	setCloseOnExec()
	resetSignals()
	for life := range maxContainers {
		if life > 0 {
			writeAll(fdAgent, []byte{ready})
		}
		awaitAgent(pollIn)
		if code, over := runContainer(); over {
			return code
		}
	}
	return 0
}

// runContainer runs one container until it has terminated. It returns true if the shim must exit, because of an error
// or because another process could still send signals to the container.
func runContainer() (code int, over bool) {
	spec, err := receiveSpec(fdAgent)
	if err != nil {
		writeAll(fdAgent, failed(errors.New("read the shim's specification: "+err.Error())))
		return 1, true
	}
	claim, err := spec.takeClaim()
	if err != nil {
		writeAll(fdAgent, failed(err))
		return 1, true
	}
	exit, err := spec.reserveExit()
	if err != nil {
		writeAll(fdAgent, failed(errors.New("reserve space for the exit status: "+err.Error())))
		return 1, true
	}
	memo, err := spec.keepMemo()
	if err != nil {
		writeAll(fdAgent, failed(errors.New("store the container's settings: "+err.Error())))
		return 1, true
	}
	defer syscall.Close(memo)
	first, err := spec.start()
	if err != nil {
		writeAll(fdAgent, failed(err))
		return 1, true
	}
	// At the end of a shutdown, systemd sends SIGTERM to all processes at once. The container needs the shim during its
	// grace period. Its first process must not inherit this.
	setAction(syscall.SIGTERM, ignored)
	defer setAction(syscall.SIGTERM, defaultAction)
	state, err := spec.announce(first)
	if err != nil {
		// No agent can find the container, because its directory was removed.
		killAll()
		return 1, true
	}
	claim.Release()
	if spec.Recorded {
		terminal := -1
		if spec.Terminal {
			terminal = spec.standard[0]
		}
		spec.recording.begin(terminal)
	}
	for i, fd := range spec.standard {
		if i != 2 || !spec.Lingers {
			syscall.Close(fd)
		}
	}
	end := &ending{directory: spec.Directory, dieWithAgent: spec.DieWithAgent, stopSignal: syscall.Signal(spec.StopSignal), agentDone: make(chan struct{})}
	if spec.StopsFirstOnly {
		end.first = first
	}
	if spec.Subreaper {
		end.subreaper = first
	}
	if spec.Path == "" {
		end.pause = &spec.pids
	}
	go end.outliveAgent()
	status := spec.awaitWithLease(first)
	spec.awaitThread()
	spec.pids.leave()
	if spec.Lingers {
		end.linger(first, spec.pids.shared, spec.standard[2])
	}
	if spec.pids.shared && !spec.Subreaper {
		end.stopSession(first)
	}
	alone := end.stopRemaining()
	if spec.Recorded {
		spec.recording.finish()
	}
	if err := writeAll(exit, []byte(plain.Int(int(status)))); err != nil {
		return 1, true // The file stays blank, and the agent reports an unknown status.
	}
	syscall.Close(exit)
	agentExited := end.decided.Swap(true) || awaitEvent(fdAgent, 0, 0) // outliveAgent may not have run since the agent exited
	if agentExited {
		spec.unmountFromHost(end.agentLost.Load())
	}
	if end.agentLost.Load() {
		spec.removeCgroups()
	}
	// If processes had to be stopped, a late SIGKILL could hit the next container. Without an agent, there is no next
	// container.
	if !alone || agentExited {
		return 0, true
	}
	spec.markShimExited(state)
	// Shut down the socket, because closing it would have no effect while outliveAgent polls it.
	syscall.Shutdown(fdAgent, syscall.SHUT_RDWR)
	<-end.agentDone
	syscall.Dup3(spec.next, fdAgent, syscall.O_CLOEXEC)
	syscall.Close(spec.next)
	return 0, false
}

// markShimExited marks the shim as exited in the state file. Otherwise another agent could take the shim's next
// container for this one and destroy it.
func (s *Spec) markShimExited(state State) {
	state.ShimStart ^= 1 // No process has this ID and start time, and only the last digit changes.
	changeFile(s.Directory+"/"+StateFile, state.Encode())
}

// reserveExit creates the file `exit`, filled with blanks for the longest possible status. It returns the open file,
// positioned at the beginning. Writing the status later needs no additional space. Tasks often fail because the disk is
// full, and their status isn't lost.
func (s *Spec) reserveExit() (fd int, err error) {
	fd, err = syscall.Open(s.Directory+"/"+ExitFile, syscall.O_WRONLY|syscall.O_CREAT|syscall.O_TRUNC|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return 0, err
	}
	if err := writeAll(fd, []byte("           ")); err != nil {
		return 0, err
	}
	_, err = syscall.Seek(fd, 0, 0)
	return fd, err
}

// receiveSpec waits for a specification from the agent. If the agent exits before sending one, it returns an error.
func receiveSpec(fd int) (Spec, error) {
	content, files := receiveAll(fd)
	spec, err := decode(view(content))
	if err == nil && len(files) != len(spec.standard)+1+3*spec.recorded() {
		err = errMalformedSpec
	}
	if err == nil {
		spec.next = files[copy(spec.standard[:], files)]
	}
	if err == nil {
		spec.receiveRecording(files[len(spec.standard)+1:])
	}
	return spec, err
}

// files returns the file descriptors 0, 1 and 2 of the container.
func (s *Spec) files() []uintptr {
	return []uintptr{uintptr(s.standard[0]), uintptr(s.standard[1]), uintptr(s.standard[2])}
}

// start executes the container's command.
func (s *Spec) start() (pid int, err error) {
	// Transparent huge pages are disabled for the shim (see forkShim), but not for the container.
	prctl(prSetTHPDisable, 0, 0)
	defer prctl(prSetTHPDisable, 1, 0)
	if s.Path == "" {
		return s.startPause()
	}
	score, err := dropOOMProtection()
	if err != nil {
		return 0, errors.New("reset the OOM score: " + err.Error())
	}
	if score != "" {
		defer writeFile(oomScoreFile, score)
	}
	if s.needsSetup() {
		return s.startIsolated()
	}
	pid, err = syscall.ForkExec(s.Path, s.Arguments, &syscall.ProcAttr{
		Dir: s.WorkingDirectory, Env: s.Environment, Files: s.files(), Sys: s.attributes(),
	})
	if err != nil {
		return 0, s.notExecuted(err)
	}
	return pid, nil
}

// announce writes the file `state` and reports the container to the agent. If the agent has exited, the next one reads
// the file.
func (s *Spec) announce(first int) (State, error) {
	state := State{BootID: s.BootID, ShimPID: syscall.Getpid(), FirstPID: first}
	for pid, start := range map[int]*uint64{state.ShimPID: &state.ShimStart, state.FirstPID: &state.FirstStart} {
		stat, err := process.ReadStat(pid)
		if err != nil {
			return state, err
		}
		*start = stat.StartTime
	}
	if s.Subreaper {
		state.FirstPID, state.FirstStart = commandBelow(first, state.FirstStart)
	}
	if err := replaceFile(s.Directory+"/"+StateFile, state.Encode()); err != nil {
		return state, err
	}
	writeAll(fdAgent, started(state))
	return state, nil
}

// await reaps child processes until the first process has exited, and returns its raw wait status.
func await(first int) syscall.WaitStatus {
	for {
		var status syscall.WaitStatus
		if pid, err := syscall.Wait4(-1, &status, 0, nil); pid == first && err == nil {
			return status
		}
	}
}
