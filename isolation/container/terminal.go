package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// A pseudoterminal has two sides: the screen, which is the controlling side, and the terminal of the command. The shim
// of a task keeps the screen open and writes its output to the file stdout in the sandbox. No output is lost if the
// agent restarts or nobody is connected. Clients read this file. To send input, the agent temporarily duplicates the
// shim's screen.

// screenAt opens a new terminal in the devpts file system of a process. It returns nil if the process uses the host's.
func screenAt(pid int) (*os.File, error) {
	folder, err := taskfiles.Find(fmt.Sprintf("/proc/%d/root", pid), "/dev/pts", inroot.How{})
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	its, err := folder.Stat()
	if err != nil {
		return nil, err
	}
	if ours, err := os.Stat("/dev/pts"); err == nil && os.SameFile(ours, its) {
		return nil, nil
	}
	// The container controls this path. Check the file before opening it.
	place, err := taskfiles.Find(taskfiles.Path(folder), "ptmx", inroot.How{Links: inroot.Refuse})
	if err != nil {
		return nil, err
	}
	defer place.Close()
	var found unix.Stat_t
	if err := control(place, func(fd int) error { return unix.Fstat(fd, &found) }); err != nil {
		return nil, err
	}
	if found.Mode&unix.S_IFMT != unix.S_IFCHR || found.Rdev != unix.Mkdev(5, 2) {
		return nil, errors.New("/dev/pts/ptmx is not a terminal device")
	}
	return os.OpenFile(taskfiles.Path(place), os.O_RDWR|unix.O_NOCTTY, 0)
}

// newTerminal creates a terminal that belongs to a user. It is in the devpts file system of a process, so that a command
// with the same files finds its terminal in /dev/pts.
func newTerminal(pid int, info *mesos.TTYInfo, owner *host.Account) (screen, terminal *os.File, err error) {
	if screen, err = screenAt(pid); err != nil || screen == nil {
		if screen, err = os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
			return nil, nil, fmt.Errorf("open a terminal: %w", err)
		}
	}
	err = control(screen, func(fd int) error {
		if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
			return err
		}
		number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
		if err != nil {
			return err
		}
		peer, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.TIOCGPTPEER, unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC)
		if errno != 0 {
			return errno
		}
		terminal = os.NewFile(peer, fmt.Sprint("/dev/pts/", number))
		return nil
	})
	if err == nil {
		err = errors.Join(owner.Own(terminal), resize(screen, info.GetWindowSize()))
	}
	if err != nil {
		streams{screen, terminal}.close()
		return nil, nil, fmt.Errorf("open a terminal: %w", err)
	}
	return screen, terminal, nil
}

// control calls do with the file descriptor.
func control(screen *os.File, do func(fd int) error) error {
	connection, err := screen.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = connection.Control(func(fd uintptr) { failed = do(int(fd)) })
	return errors.Join(err, failed)
}

func resize(screen *os.File, size *mesos.TTYInfo_WindowSize) error {
	if size == nil {
		return nil
	}
	return control(screen, func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: uint16(size.GetRows()), Col: uint16(size.GetColumns())})
	})
}

// terminal creates the terminal that the order requests. It replaces the standard streams of the command.
func (ct *container) terminal(info *mesos.TTYInfo, owner *host.Account, standard streams) (streams, error) {
	screen, terminal, err := newTerminal(os.Getpid(), info, owner)
	if err != nil {
		return standard, err
	}
	ct.spec.Terminal = true
	if ct.spec.Root != "" {
		// The container's own /dev/pts doesn't contain the terminal. Programs search it in /dev/console next.
		ct.spec.Mounts = append(ct.spec.Mounts, shim.Mount{Source: terminal.Name(), Target: "/dev/console", Flags: unix.MS_BIND})
	}
	return ct.record(streams{terminal, terminal, terminal}, []*os.File{screen}, standard[1:])
}

// sendTerminalInput handles a message with input for the terminal of a task, or with a new size.
func (ct *container) sendTerminalInput(io *agentv1.ProcessIO) error {
	shim := 0
	ct.containerizer.mu.Lock()
	if ct.running != nil && ct.order.GetContainer().GetTtyInfo() != nil {
		shim = ct.running.ShimPID
	}
	ct.containerizer.mu.Unlock()
	if shim == 0 {
		return fmt.Errorf("container %s has no terminal; its input is /dev/null", ct.key)
	}
	if data := io.GetData(); data.GetType() == agentv1.ProcessIO_Data_STDIN && len(data.GetData()) == 0 {
		return nil // A client ends its input when it detaches. As in Mesos, the terminal stays open for the next one.
	}
	screen, err := screenOf(shim)
	if err != nil {
		return fmt.Errorf("open the terminal of container %s: %w", ct.key, err)
	}
	defer screen.Close()
	return Input{Writer: screen, Resize: func(size *mesos.TTYInfo_WindowSize) error { return resize(screen, size) }}.Take(io)
}

// screenOf duplicates the file descriptor of the screen that a shim has open.
func screenOf(shim int) (*os.File, error) {
	process, err := unix.PidfdOpen(shim, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(process)
	folder := filepath.Join("/proc", strconv.Itoa(shim), "fd")
	descriptors, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	for _, descriptor := range descriptors {
		path, _ := os.Readlink(filepath.Join(folder, descriptor.Name()))
		number, err := strconv.Atoi(descriptor.Name())
		if err != nil || !strings.HasSuffix(path, "/ptmx") {
			continue
		}
		fd, err := unix.PidfdGetfd(process, number, 0)
		if err != nil {
			return nil, err
		}
		unix.SetNonblock(fd, true) // Otherwise a command that doesn't read its input would block a thread.
		return os.NewFile(uintptr(fd), path), nil
	}
	return nil, errors.New("the terminal is closed")
}

// Input sends input to the command of a container.
type Input struct {
	io.Writer
	// End closes the command's standard input. For a terminal, Take sends an end-of-transmission character instead.
	End func() error
	// Resize changes the size of the terminal. It is nil if the command has none.
	Resize func(*mesos.TTYInfo_WindowSize) error
}

// Take handles a message with input or a new terminal size.
func (in Input) Take(io *agentv1.ProcessIO) error {
	switch {
	case io.GetControl().GetType() == agentv1.ProcessIO_Control_TTY_INFO && in.Resize != nil:
		return in.Resize(io.GetControl().GetTtyInfo().GetWindowSize())
	case io.GetControl().GetType() == agentv1.ProcessIO_Control_TTY_INFO:
		return errors.New("the command has no terminal to resize")
	case io.GetData() == nil:
		return nil
	case io.GetData().GetType() != agentv1.ProcessIO_Data_STDIN:
		return fmt.Errorf("unexpected data type %s; only STDIN can be sent to a container", io.GetData().GetType())
	}
	data := io.GetData().GetData()
	if len(data) == 0 {
		if in.Resize == nil {
			return in.End()
		}
		const endOfTransmission = 4
		data = []byte{endOfTransmission}
	}
	_, err := in.Write(data)
	return err
}
