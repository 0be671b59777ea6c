package container

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/program"
	"golang.org/x/sys/unix"
)

// idleShim is a shim that waits for a container.
type idleShim struct {
	process *os.Process
	socket  *net.UnixConn
	// cpuTimeBefore is the CPU time of its previous containers.
	cpuTimeBefore cpuTime
}

// forking is locked while a shim is started.
var forking sync.Mutex

// monitorSlack is the timer slack, in nanoseconds, of the monitor thread in a shim's Go runtime. By default, the thread
// wakes up every 20 µs. When many containers are started on a busy machine, this would take a third of a shim's CPU
// time.
const monitorSlack = 10e6

// forkShim starts the agent's own binary again, even if the file was replaced since. Transparent huge pages are
// disabled, because each memory region that a shim uses could otherwise take 2 MB. This setting applies to the process
// and is inherited, so the agent has it too during the call. The shim resets it for its child processes.
func forkShim() (*idleShim, error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	connection, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()

	forking.Lock()
	defer forking.Unlock()
	if err := unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0); err == nil {
		defer unix.Prctl(unix.PR_SET_THP_DISABLE, 0, 0, 0, 0)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err == nil {
		unix.Prctl(unix.PR_SET_TIMERSLACK, monitorSlack, 0, 0, 0)
		defer unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0)
	}
	process, err := os.StartProcess("/proc/self/exe", []string{program.ShimName}, &os.ProcAttr{
		Dir: "/", Env: shim.Environment(), Files: []*os.File{theirs, null, null}, Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		connection.Close()
		return nil, fmt.Errorf("start the container's shim: %w", err)
	}
	return &idleShim{process: process, socket: connection}, nil
}

// socketPair creates a connection to a shim. The shim gets the other end.
func socketPair() (ours *net.UnixConn, theirs *os.File, err error) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("create socket for the shim: %w", err)
	}
	end, theirs := os.NewFile(uintptr(ends[0]), "shim"), os.NewFile(uintptr(ends[1]), "agent")
	defer end.Close()
	connection, err := net.FileConn(end)
	if err != nil {
		theirs.Close()
		return nil, nil, fmt.Errorf("create socket for the shim: %w", err)
	}
	return connection.(*net.UnixConn), theirs, nil
}

// streams contains the standard input, output and error of a container. It also contains the recorded streams; see
// container.record.
type streams []*os.File

// sendSpec sends the specification and the streams to the shim. The returned connection is for the shim's next
// container. After an error, nothing was started.
func (s *idleShim) sendSpec(specification []byte, standard streams) (next *net.UnixConn, err error) {
	next, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	var files []int
	for _, file := range slices.Insert(slices.Clone(standard), 3, theirs) {
		files = append(files, int(file.Fd()))
	}
	n, _, err := s.socket.WriteMsgUnix(specification, unix.UnixRights(files...), nil)
	if err == nil {
		_, err = s.socket.Write(specification[n:])
	}
	if err == nil {
		err = s.socket.CloseWrite()
	}
	if err != nil {
		next.Close()
		return nil, err
	}
	return next, nil
}

// started waits until the shim has started the command, and returns its error if that failed. After the container has
// terminated, free is called with the shim if it can be reused.
func (s *idleShim) started(in directory, next *net.UnixConn, free func(*idleShim)) (*running, error) {
	report := bufio.NewReaderSize(s.socket, 512)
	text, _ := report.ReadBytes(0)
	state, err := shim.ParseReport(text)
	if err != nil {
		io.Copy(io.Discard, report)
		next.Close()
		s.stop()
		return nil, err
	}
	r := &running{State: state, directory: in, cpuTimeBefore: s.cpuTimeBefore}
	r.ended = func() {
		io.Copy(io.Discard, report)
		s.socket.Close()
		r.release()
		go func() {
			idle := &idleShim{process: s.process, socket: next}
			if n, _ := next.Read(make([]byte, 1)); n == 0 {
				idle.stop()
				return
			}
			idle.cpuTimeBefore = cpuTimeOf(s.process.Pid)
			free(idle)
		}()
	}
	return r, nil
}

// stop stops an idle shim, and waits until it has exited.
func (s *idleShim) stop() {
	s.socket.Close()
	s.process.Wait()
}

// maxIdle is the number of idle shims that stay: one that was started in advance, and one whose container has terminated.
const maxIdle = 2

// shimPool manages idle shims. Starting a shim takes several times as long as starting a command. Therefore a shim for
// the next container is started in advance after the first launch. If tasks follow one another, shims are reused
// instead.
type shimPool struct {
	// place is called with the process ID of each new shim before it starts a container. It is optional.
	place func(pid int)

	mu     sync.Mutex
	idle   []*idleShim
	closed bool
}

// startSlots limits how many shims and commands are started in parallel to the number of processors. More would not be
// faster. In addition, when many short commands are launched, most of them can reuse a shim by the time they get a
// slot.
var startSlots = make(chan struct{}, runtime.NumCPU())

// startSlotTimeout limits the wait for a slot, because a command can be on a disk that doesn't respond.
var startSlotTimeout = time.Second

// start starts a command with a shim, and returns when it is running. The caller closes the streams.
func (s *shimPool) start(spec *shim.Spec, standard streams) (*running, error) {
	specification, err := spec.Encode()
	if err != nil {
		return nil, err
	}
	spare := s.take()
	if spare == nil {
		select {
		case startSlots <- struct{}{}:
			defer func() { <-startSlots }()
		case <-time.After(startSlotTimeout):
		}
		spare = s.take()
	}
	if spare != nil {
		if err := spare.cpuTimeBefore.write(directory(spec.Directory)); err != nil {
			s.keep(spare)
			return nil, fmt.Errorf("store CPU time of the shim: %w", err)
		}
		if next, err := spare.sendSpec(specification, standard); err == nil {
			return spare.started(directory(spec.Directory), next, s.keep)
		}
		spare.stop() // The idle shim was killed.
	}
	fresh, err := s.fork()
	if err != nil {
		return nil, err
	}
	next, err := fresh.sendSpec(specification, standard)
	if err != nil {
		fresh.stop()
		return nil, fmt.Errorf("send specification to the shim: %w", err)
	}
	return fresh.started(directory(spec.Directory), next, s.keep)
}

func (s *shimPool) fork() (*idleShim, error) {
	idle, err := forkShim()
	if err == nil && s.place != nil {
		s.place(idle.process.Pid)
	}
	return idle, err
}

func (s *shimPool) take() *idleShim { return s.takeBeyond(0) }

// takeBeyond removes an idle shim from the pool, unless there are at most n.
func (s *shimPool) takeBeyond(n int) *idleShim {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.idle) - 1
	if last < n {
		return nil
	}
	idle := s.idle[last]
	s.idle = s.idle[:last]
	return idle
}

// keep stores an idle shim for the next container. Surplus shims are stopped when no more containers terminate.
func (s *shimPool) keep(idle *idleShim) {
	s.mu.Lock()
	closed := s.closed
	if !closed {
		s.idle = append(s.idle, idle)
	}
	surplus := len(s.idle) > maxIdle
	s.mu.Unlock()
	if closed {
		idle.stop()
	} else if surplus {
		host.Later(func() { go s.shrink(maxIdle) })
	}
}

// renewDelay is the time between a launch and the start of a shim for the next one. The command gets the processors first.
const renewDelay = 50 * time.Millisecond

// renew starts a shim in advance if there is no idle one. It ignores errors, because the next launch tries again. It does nothing
// during other launches, so that short commands reuse the shims of those that have finished.
func (s *shimPool) renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.idle) > 0 || s.closed || len(startSlots) > 0 {
		return
	}
	if idle, err := s.fork(); err == nil {
		s.idle = append(s.idle, idle)
	}
}

// close stops all idle shims.
func (s *shimPool) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.shrink(0)
}

// shrink stops idle shims until n are left.
func (s *shimPool) shrink(n int) {
	for idle := s.takeBeyond(n); idle != nil; idle = s.takeBeyond(n) {
		idle.stop()
	}
}

// place calls Options.Place. If this fails, the container is started anyway.
func (o Options) place(shim int) {
	if o.Place == nil {
		return
	}
	if err := o.Place(shim); err != nil {
		o.Log.Warn().Err(err).Msg("container runs in the agent's cgroup, and can be killed together with the agent")
	}
}
