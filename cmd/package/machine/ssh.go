package machine

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

//go:embed install-ssh
var installSSH string

// sshServer is the path to which .ci/setup extracts OpenSSH's server.
const sshServer = "/usr/local/lib/troupe-sshd/usr/sbin/sshd"

// StartSSH installs OpenSSH's client and server. Among machines with the same folder for keys, root and users that are
// created later can log in as any user.
func (m *Machine) StartSSH(keys string) {
	m.t.Helper()
	if _, err := os.Stat(sshServer); err != nil {
		hosttest.Need(m.t, sshServer+" (.ci/setup)")
	}
	if output, err := exec.Command("sh", "-c", installSSH, "install-ssh", fmt.Sprintf("/proc/%d/root", m.init.Process.Pid), keys).CombinedOutput(); err != nil {
		m.t.Fatalf("install OpenSSH on %s: %v: %s", m.name, err, output)
	}
	m.MustRun("systemctl start ssh")
	m.disk.sync()
}

// CompleteReboot boots the machine if it has shut itself down, as for `systemctl reboot`, and reports whether it has.
func (m *Machine) CompleteReboot() bool {
	m.t.Helper()
	var exited unix.Siginfo
	if !m.IsOn() || unix.Waitid(unix.P_PID, m.init.Process.Pid, &exited, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) != nil || exited.Signo == 0 {
		return false
	}
	m.disk.sync() // systemd skips this in a container.
	m.PowerOff()
	m.PowerOn()
	return true
}
