package isolators

import (
	"fmt"
	"os"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/containerizers"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// The built-in engine does the work of runc, so runc's security advisories apply to it. The subtests below cover some of
// them. These are the others:
//
//   - CVE-2021-30465 and CVE-2024-45310, a link is exchanged between the check of a path and its mount or creation:
//     TestLinksExchangedDuringStart.
//   - CVE-2019-19921, CVE-2023-27561, CVE-2023-28642 and CVE-2026-41579, /proc, /sys or /dev of the image is a link:
//     TestLinksInImage.
//   - CVE-2025-52565, the source of /dev/console is replaced in the container's /dev/pts: can't apply. The source is a terminal
//     in the host's /dev/pts, and is opened without following links. Commands that join a container get no /dev/console.
//   - CVE-2021-43784, a length overflows in the message to the container's first process: can't apply. Lengths in a shim.Spec
//     have 64 bits, and texts with a NUL byte are refused (TestEncodeSpec).
//   - CVE-2019-16884 and the part of CVE-2025-52881 about AppArmor and SELinux: can't apply, because Troupe's only label restricts nothing.
//   - The part of CVE-2024-21626 that executes /proc/self/fd/N: can't apply. The process that executes a command with limited
//     capabilities has no directory open. Other commands of root can leave their container anyway.
func TestAdvisoriesOfRunc(t *testing.T) {
	t.Parallel()
	builtIn, marker := newBuiltInEngine(t), t.TempDir()
	writeFiles(t, ofHost, marker+"/file", marker+"/sys/kernel/shmmni")
	watchHost(t, marker)
	image := builtIn.registry.Push("advisories:1", testImage(t, v1.Config{Cmd: []string{"sleep", "1000"}}))
	expect := func(t *testing.T, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("the container wrote %q, want %q", got, want)
		}
	}

	t.Run("CVE-2024-21626: the working directory is an open directory of the host", func(t *testing.T) {
		folder, err := os.Open(marker)
		if err != nil {
			t.Fatal(err)
		}
		defer folder.Close()
		path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), folder.Fd())
		linked := builtIn.registry.Push("directory:1", testImage(t, v1.Config{WorkingDir: "/work"}, imagetest.Link("work", path)))
		byProcess, byThread := shellOrder(builtIn.Work, "process", linked, "cat file", "pid=host"), builtIn.Shell("thread", "cat file")
		byThread.Container.LinuxInfo = &mesos.LinuxInfo{SharePidNamespace: new(true)}
		byThread.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &linked}}}
		for _, order := range []*local.LaunchContainer{byProcess, byThread} {
			if _, err := builtIn.Start(order); err == nil || !strings.Contains(err.Error(), "in '/work'") {
				t.Errorf("%s: error %v", order.GetContainerId().GetValue(), err)
			}
		}
	})

	t.Run("CVE-2016-9962 and CVE-2019-5736: a process that joins exposes the host's files and program", func(t *testing.T) {
		order := dockerOrder(builtIn.Work, "joined", image)
		if _, err := builtIn.Start(order); err != nil {
			t.Fatal(err)
		}
		runner := containerizers.New(builtIn.Containerizer, nil, nil, false)
		first, err := runner.FirstProcess(t.Context(), order.GetContainerId())
		if err != nil {
			t.Fatal(err)
		}
		// The parent of the command is the agent's program.
		const script = `cd $MESOS_SANDBOX; { ls /proc/self/fd; readlink /proc/$PPID/exe || echo hidden; echo "parent $PPID"; } >> stdout
			until [ -e stop ]; do sleep 0.05; done`
		checked := make(chan struct{})
		go func() {
			defer close(checked)
			runCheck(runner, order, &mesos.CommandInfo{Value: new(script)}, 0)
		}()
		defer func() {
			writeFiles(t, "", order.GetSandbox()+"/stop")
			<-checked
		}()
		awaitOutput(t, order, "parent ")
		output, parent, _ := strings.Cut(outputOf(order, "stdout"), "parent ")
		expect(t, output, "0\n1\n2\n3\nhidden\n") // ls has opened the last one.
		var program unix.Statfs_t
		if err := unix.Statfs(fmt.Sprintf("/proc/%d/root/proc/%s/exe", first, strings.TrimSpace(parent)), &program); err != nil || program.Flags&unix.ST_RDONLY == 0 {
			t.Errorf("the program is not on a read-only mount: flags %#x, %v", program.Flags, err)
		}
	})

	t.Run("CVE-2025-31133: the container's null device is the source of masks", func(t *testing.T) {
		devices := t.TempDir()
		if err := os.Symlink(marker+"/file", devices+"/null"); err != nil {
			t.Fatal(err)
		}
		order := shellOrder(builtIn.Work, "masks", image, "stat -c '%F %t:%T' /proc/keys")
		order.Container.Volumes = []*mesos.Volume{containertest.HostPath(devices, "/dev", mesos.Volume_RW)}
		expect(t, builtIn.Run(order), "character special file 1:3\n")
	})

	t.Run("CVE-2025-52881: a mount redirects the writes to proc", func(t *testing.T) {
		order := shellOrder(builtIn.Work, "sysctl", image, "cat /proc/sys/kernel/shmmni", "sysctl=kernel.shmmni=99")
		order.Container.Volumes = []*mesos.Volume{containertest.HostPath(marker+"/sys", "/proc/sys", mesos.Volume_RW)}
		expect(t, builtIn.Run(order), ofHost)
	})

	t.Run("CVE-2022-29162: capabilities are inheritable", func(t *testing.T) {
		order := shellOrder(builtIn.Work, "inheritable", image, "grep CapInh /proc/self/status", "cap-add=NET_ADMIN")
		expect(t, builtIn.Run(order), "CapInh:\t0000000000000000\n")
	})

	t.Run("CVE-2023-25809: cgroups are writable", func(t *testing.T) {
		order := shellOrder(builtIn.Work, "cgroups", image, `awk '$2 ~ "^/sys/fs/cgroup" { print substr($4, 1, 2) }' /proc/mounts | sort -u`)
		expect(t, builtIn.Run(order), "ro\n")
	})
}
