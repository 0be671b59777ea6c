package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// The folders in which .ci/setup stores the guest's system, its kernel and its NFS server.
const (
	guestSystem = "/usr/local/lib/troupe-debian"
	guestKernel = "/usr/local/lib/troupe-guest"
	nfsPrograms = "/usr/local/lib/troupe-nfs/usr/sbin"
)

// guestScripts is an absolute path, because tests that build packages change the directory.
var guestScripts, _ = filepath.Abs("testdata/guest")

// guestServer responds with its memory limit. It needs longer to stop than the default grace period.
const guestServer = `trap 'busybox sleep 6; echo saved >> /data/log; exit' USR1
busybox cp /sys/fs/cgroup/memory.max /data/limit
busybox httpd -p 80 -h /data
echo up >> /data/log
busybox sleep 10000 & wait`

// The package works in a virtual machine with Debian's kernel, systemd and cgroup v2. The other tests of the package share
// the kernel of their host, which can lack controllers and swap. The steps are in testdata/guest/check.
func TestRealHost(t *testing.T) {
	hosttest.Slow(t, "kernel")
	got := checkInGuest(t, "check")
	const want = `cgroups: cgroup2fs
swap: /swap
limit of processes: 300
memory limit at 127.0.0.1: 83886080
memory limit at 10.0.0.1: 83886080
OOM scores of the daemons: -900 -900 -900
OOM score of a task: 0
rules: table ip troupe
task beyond its memory: Memory limit exceeded
restarts of the agent: 0
task at the purge: up saved
remains: none
warnings about the kernel: none
task after a new installation: up
task before the network stops: up saved
`
	if got != want {
		t.Errorf("the guest reports\n%s\nwant\n%s", got, want)
	}
}

// The host's AppArmor profiles apply to its own programs, and not to those of images with the same path. Without the
// parser, the agent can't prevent that, and reports it.
func TestAppArmor(t *testing.T) {
	hosttest.Slow(t, "kernel")
	got := checkInGuest(t, "apparmor", "/usr/local/lib/troupe-apparmor/sbin/apparmor_parser")
	const want = `profiles: host-busybox (enforce)
image without the parser: AppArmor host-busybox denied
image: troupe-image written
program of the host: host-busybox
joined command: troupe-image written
`
	if got != want {
		t.Errorf("the guest reports\n%s\nwant\n%s", got, want)
	}
}

// Jobs and apps work on NFS with root_squash, and the agent outlasts a server that stops responding. The steps are in
// testdata/guest/nfs.
func TestNFS(t *testing.T) {
	hosttest.Slow(t, "kernel")
	if _, err := os.Stat(nfsPrograms); err != nil {
		hosttest.Need(t, "the programs of an NFS server (.ci/setup --release)")
	}
	got := checkInGuest(t, "nfs", nfsPrograms+"/exportfs", nfsPrograms+"/rpc.mountd", nfsPrograms+"/rpc.nfsd")
	const want = `root in a home directory: ls: cannot open directory '/home/ann': Permission denied
files of a job: ann
/home/ann/run ann failed
files of an array: 1 2
files that the canary sees: 3
files after the update: new new old old of ann
files of the image: as with root_squash, 0 copied
problem: agent localhost: tasks hang when they use /home, the volume empty, the volume uploads: the file server 10.0.0.9 doesn't respond
new task: 6007
restart of the agent: 0
starts of another app: 1
drain: drained
processes that wait for the server: some
problem after the drain: /home
after the return of the server: 2 instances
`
	if got != want {
		t.Errorf("the guest reports\n%s\nwant\n%s", got, want)
	}
}

// checkInGuest runs a script of guestScripts in a guest with the package and further programs, and returns its reports.
func checkInGuest(t *testing.T, script string, programs ...string) string {
	kernels, _ := filepath.Glob(guestKernel + "/boot/vmlinuz-*")
	_, errQEMU := exec.LookPath("qemu-system-x86_64")
	if _, err := os.Stat(guestSystem); err != nil || errQEMU != nil || len(kernels) == 0 || runtime.GOARCH != "amd64" {
		hosttest.Need(t, "QEMU, a kernel and a Debian for amd64 (.ci/setup)")
	}
	folder := filepath.Dir(parallelWithPackage(t))
	image := imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", guestServer}, StopSignal: "SIGUSR1"}, imagetest.Busybox(t),
		imagetest.Layer(t, imagetest.Folder("empty"), imagetest.File("seeded/file", "")))
	if err := tarball.WriteToFile(filepath.Join(folder, "web.tar"), name.MustParseReference("web"), image); err != nil {
		t.Fatal(err)
	}
	disk := exec.Command("unshare", "--mount", "sh", guestScripts+"/disk", guestSystem, guestKernel, guestScripts+"/"+script)
	disk.Args = append(disk.Args, programs...)
	disk.Dir = folder
	if output, err := disk.CombinedOutput(); err != nil {
		t.Fatalf("create the guest's disk: %v: %s", err, output)
	}

	var got string
	for attempt := 0; attempt < 3 && got == ""; attempt++ { // On a busy host, booting the kernel can fail.
		got = runGuest(t, folder, kernels[len(kernels)-1])
	}
	return got
}

// runGuest boots disk.img in a folder, without a network. It logs the console, and returns the output of the second serial
// port when the guest is off or has been silent for too long.
func runGuest(t *testing.T, folder, kernel string) string {
	const bootPatience, stepPatience = 3 * time.Minute, 6 * time.Minute
	// The guest has one processor, because QEMU 7.2 can hang with several when the kernel patches its own code.
	qemu := exec.Command("qemu-system-x86_64", "-M", "q35", "-accel", "tcg", "-smp", "1", "-m", "1536",
		"-nodefaults", "-no-user-config", "-display", "none", "-no-reboot", "-serial", "file:console", "-serial", "stdio",
		"-drive", "if=none,id=disk,format=raw,snapshot=on,file=disk.img", "-device", "nvme,serial=disk,drive=disk", "-kernel", kernel,
		"-append", "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 no_timer_check mitigations=off systemd.unit=check.service")
	qemu.Dir, qemu.Stderr = folder, t.Output()
	qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // The signal is sent when the thread ends.
	defer runtime.UnlockOSThread()
	output, err := qemu.StdoutPipe()
	if err == nil {
		err = qemu.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	late := time.AfterFunc(bootPatience, func() { qemu.Process.Kill() })
	defer late.Stop()
	var report strings.Builder
	for lines := bufio.NewScanner(output); lines.Scan(); late.Reset(stepPatience) {
		report.WriteString(lines.Text() + "\n")
	}
	err = qemu.Wait()
	console, _ := os.ReadFile(filepath.Join(folder, "console"))
	t.Logf("QEMU exited with %v; the console:\n%s", err, console)
	return report.String()
}
