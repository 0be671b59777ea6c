// Package guest runs the tests of a package a second time in a virtual machine. Its kernel provides features that the
// host's kernel may lack, such as cgroup v2 and project quotas.
//
//	func TestMain(m *testing.M) { guest.Main(m) }
//
//	func TestOnAnotherKernel(t *testing.T) { guest.Test(t, guest.Options{}) }
//
// The guest contains only the test binary, which must be static, busybox, the programs in Options, and the usual file
// systems. It boots in a few seconds. Without hardware virtualization, everything in the guest is many times slower. A
// package should therefore boot a single guest for all its tests, and use long timeouts.
package guest

import (
	"bufio"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/internal/race"
)

// kernels is the directory where .ci/setup installs Debian's kernel for virtual machines.
const kernels = "/usr/local/lib/troupe-guest"

// patience is the timeout for all tests in a guest, and bootPatience that for its boot.
const (
	patience     = 8 * time.Minute
	bootPatience = 90 * time.Second
)

// Options contains the settings of a guest.
type Options struct {
	// Run selects tests like -test.run. By default, all tests run. Tests that call Test are skipped in the guest.
	Run string
	// Modules contains the kernel modules to load in this order, such as kernel/fs/xfs/xfs.
	Modules []string
	// Programs contains programs of the host to copy to the guest with their libraries. Their paths stay the same.
	Programs []string
	// Disk is a disk image on the host. It is available as /dev/nvme0n1 in the guest.
	Disk string
}

// Test runs the tests of this package in a guest. It fails if a test fails there.
func Test(t *testing.T, options Options) {
	hosttest.Long(t)
	t.Helper()
	if Inside() {
		t.Skip("this is the guest")
	}
	if race.Enabled() {
		t.Skip("the race detector needs the C library, which the guest doesn't have")
	}
	if !static() {
		hosttest.Need(t, "a static test binary; build it with CGO_ENABLED=0")
	}
	qemu, err := exec.LookPath("qemu-system-x86_64")
	if err != nil {
		hosttest.Need(t, "qemu-system-x86 (.ci/setup)")
	}
	found, _ := filepath.Glob(filepath.Join(kernels, "boot", "vmlinuz-*"))
	if len(found) == 0 {
		hosttest.Need(t, "a kernel for guests in "+kernels+" (.ci/setup)")
	}
	kernel := found[len(found)-1]
	root := t.TempDir()
	if err := furnish(root, strings.TrimPrefix(filepath.Base(kernel), "vmlinuz-"), options); err != nil {
		t.Fatal(err)
	}
	arguments := []string{
		// no_timer_check: on a busy host, the kernel's check of the timer can fail and cause a panic.
		// thread=single: with a thread for each processor, QEMU 7.2 can hang when the kernel patches its own code.
		"-M", "q35", "-accel", "tcg,thread=single", "-smp", "2", "-m", "768", "-nodefaults", "-no-user-config", "-display", "none", "-serial", "stdio", "-no-reboot",
		"-kernel", kernel, "-initrd", root + ".cpio",
		"-append", "console=ttyS0 quiet panic=-1 no_timer_check mitigations=off cgroup_no_v1=all hugepages=4 " + inside + "=1",
	}
	if options.Disk != "" {
		arguments = append(arguments, "-drive", "if=none,id=disk,format=raw,file="+options.Disk, "-device", "nvme,serial=disk,drive=disk")
	}
	err = errNotStarted
	for range 3 { // On a busy host, booting the kernel can fail.
		if err = boot(t, exec.CommandContext(t.Context(), qemu, arguments...)); !errors.Is(err, errNotStarted) {
			break
		}
	}
	if err != nil {
		t.Error(err)
	}
}

// static reports whether this binary is statically linked.
func static() bool {
	self, err := elf.Open("/proc/self/exe")
	if err != nil {
		return false
	}
	defer self.Close()
	return !slices.ContainsFunc(self.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
}

// furnish creates the guest's initial file system. The archive is next to the directory root with its content.
func furnish(root, release string, options Options) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		return fmt.Errorf("%w (.ci/setup installs busybox-static)", err)
	}
	files := map[string]string{self: "init", busybox: "bin/busybox"}
	for _, program := range options.Programs {
		for _, path := range append(librariesOf(program), program) {
			files[path] = path
		}
	}
	var order []string
	for _, module := range options.Modules {
		name := filepath.Base(module) + ".ko"
		files[filepath.Join(kernels, "lib/modules", release, module+".ko")] = filepath.Join("modules", name)
		order = append(order, name)
	}
	for from, to := range files { // any order: each file is copied separately
		content, err := os.ReadFile(from)
		if err == nil {
			err = writeFile(filepath.Join(root, to), content, 0o755)
		}
		if err != nil {
			return err
		}
	}
	run := options.Run
	if run == "" {
		run = "."
	}
	for name, lines := range map[string][]string{
		"modules/order": order, "arguments": {"-test.v", "-test.run=" + run, "-test.timeout=" + patience.String()},
		"etc/passwd": {"root:x:0:0:root:/:/bin/sh", "nobody:x:65534:65534:nobody:/:/bin/sh"}, "etc/group": {"root:x:0:", "nogroup:x:65534:"},
	} { // any order: the files are independent
		if err := writeFile(filepath.Join(root, name), []byte(strings.Join(lines, "\n")), 0o644); err != nil {
			return err
		}
	}
	pack := exec.Command("sh", "-c", `find . | "$0" cpio -o -H newc`, busybox)
	pack.Dir = root
	archive, err := os.Create(root + ".cpio")
	if err != nil {
		return err
	}
	defer archive.Close()
	var complaints strings.Builder
	pack.Stdout, pack.Stderr = archive, &complaints
	if err := pack.Run(); err != nil {
		return fmt.Errorf("pack the guest's files: %w: %s", err, complaints.String())
	}
	return nil
}

// librariesOf returns the paths of the program's shared libraries. Static programs have none.
func librariesOf(program string) (paths []string) {
	list, _ := exec.Command("ldd", program).Output()
	for word := range strings.FieldsSeq(string(list)) {
		if strings.HasPrefix(word, "/") {
			paths = append(paths, word)
		}
	}
	return paths
}

// writeFile creates a file and its parent directories.
func writeFile(path string, content []byte, mode os.FileMode) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, mode))
}

var errNotStarted = errors.New("the guest's kernel didn't boot")

// boot starts the guest, logs its output, and returns an error if its tests failed.
func boot(t *testing.T, machine *exec.Cmd) error {
	output, err := machine.StdoutPipe()
	if err != nil {
		return err
	}
	machine.Stderr = machine.Stdout
	if err := machine.Start(); err != nil {
		return err
	}
	late := time.AfterFunc(bootPatience, func() { machine.Process.Kill() })
	defer late.Stop()
	verdict, begun := "", false
	for lines := bufio.NewScanner(output); lines.Scan(); {
		line := strings.TrimRight(lines.Text(), "\r")
		t.Log(line)
		if line == greeting {
			begun = true
			late.Reset(patience)
		}
		if text, told := strings.CutPrefix(line, verdictPrefix); told {
			verdict = text
		}
	}
	err = machine.Wait()
	switch {
	case verdict == "0":
		return nil
	case verdict != "":
		return fmt.Errorf("tests failed in the guest (exit status %s)", verdict)
	case !begun:
		return errNotStarted
	}
	return fmt.Errorf("the guest stopped before its tests finished: %v", err)
}
