//go:build unix

package openssh

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// inForeground returns ssh with access to the terminal, at which it can prompt the user.
func inForeground(ctx context.Context, args []string) *exec.Cmd {
	ssh := exec.CommandContext(ctx, "sh", append([]string{"-c", `trap '' INT; exec ssh "$@"`, "sh"}, args...)...)
	ssh.WaitDelay = time.Second // A shared connection can keep the pipes open.
	return ssh
}

// inBackground returns a program that receives no signals from the terminal.
func inBackground(program string, args ...string) *exec.Cmd {
	command := exec.Command(program, args...)
	command.SysProcAttr, command.WaitDelay = &syscall.SysProcAttr{Setsid: true}, time.Second
	return command
}

// logOut closes all connections when its input ends, so it also runs if this process is killed.
const logOut = `read -r line; for socket in "$0"/*; do ssh -F /dev/null -S "$socket" -O exit unused; done; rm -rf "$0"`

// sockets describes the control sockets of this process.
var sockets struct {
	sync.Mutex
	folder string
	count  int
	// cleaner runs logOut. The reference keeps its input open.
	cleaner *exec.Cmd
}

// newSocket returns a path that only the user can access. It is empty if the system has no place for sockets.
func newSocket() string {
	sockets.Lock()
	defer sockets.Unlock()
	if sockets.cleaner == nil {
		folder, err := os.MkdirTemp("/tmp", "troupe-ssh-") // TMPDIR can be too long for the path of a socket.
		if err != nil {
			return ""
		}
		cleaner := inBackground("sh", "-c", logOut, folder)
		if _, err := cleaner.StdinPipe(); err != nil || cleaner.Start() != nil {
			os.Remove(folder)
			return ""
		}
		sockets.folder, sockets.cleaner = folder, cleaner
	}
	sockets.count++
	return fmt.Sprint(sockets.folder, "/", sockets.count)
}
