package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
)

// The kernel measures and limits the disk space of projects. A project consists of all files with the same project ID.
// New files in a directory with FS_XFLAG_PROJINHERIT inherit its project ID, and can't be moved to other projects.

// projects manages the projects of the file system with the agent's work directory.
type projects struct{ device string }

// findProjects finds the file system's device, and checks that project quotas are enabled.
func findProjects(workDir string) (projects, error) {
	var system unix.Statfs_t
	var status unix.Stat_t
	if err := errors.Join(unix.Statfs(workDir, &system), unix.Stat(workDir, &status)); err != nil {
		return projects{}, fmt.Errorf("--work_dir=%s: %w", workDir, err)
	}
	if system.Type != unix.XFS_SUPER_MAGIC {
		return projects{}, fmt.Errorf("--work_dir=%s is not on XFS; the isolator disk/du supports all file systems", workDir)
	}
	link, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(status.Dev), unix.Minor(status.Dev)))
	if err != nil {
		return projects{}, err
	}
	p := projects{device: filepath.Join("/dev", filepath.Base(link))}
	var state struct { // fs_quota_stat
		version int8
		flags   uint16
		_       int8
		_       [76]byte
	}
	const enforced = 1 << 5 // FS_QUOTA_PDQ_ENFD
	if err := p.control(getState, 0, unsafe.Pointer(&state)); err != nil || state.flags&enforced == 0 {
		return projects{}, fmt.Errorf("the file system of --work_dir=%s has no project quotas (mount -o pquota)", workDir)
	}
	return p, nil
}

// Commands of quotactl(2) for XFS.
const (
	getQuota = 'X'<<8 + 3
	setQuota = 'X'<<8 + 4
	getState = 'X'<<8 + 5
)

func (p projects) control(command, project uint32, argument unsafe.Pointer) error {
	const projectQuota = 2
	device, err := unix.BytePtrFromString(p.device)
	if err != nil {
		return err
	}
	_, _, errno := unix.Syscall6(unix.SYS_QUOTACTL, uintptr(command<<8|projectQuota), uintptr(unsafe.Pointer(device)), uintptr(project), uintptr(argument), 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// diskQuota is the kernel's struct fs_disk_quota. Sizes are in blocks of 512 bytes.
type diskQuota struct {
	version, flags int8
	fields         uint16
	project        uint32
	hard, soft     uint64
	_, _           uint64 // inodes
	used           uint64
	_              [64]byte
}

const blockSize = 512

// limit sets the maximum size of a project in bytes. 0 means unlimited.
func (p projects) limit(project uint32, bytes uint64) error {
	const softAndHard = 1<<2 | 1<<3
	blocks := (bytes + blockSize - 1) / blockSize
	quota := diskQuota{version: 1, flags: 2, fields: softAndHard, project: project, hard: blocks, soft: blocks}
	return p.control(setQuota, project, unsafe.Pointer(&quota))
}

// used returns the size of a project in bytes.
func (p projects) used(project uint32) (uint64, error) {
	var quota diskQuota
	err := p.control(getQuota, project, unsafe.Pointer(&quota))
	if errors.Is(err, unix.ENOENT) {
		return 0, nil
	}
	return quota.used * blockSize, err
}

// attributes is the kernel's struct fsxattr.
type attributes struct {
	flags, _, _ uint32
	project     uint32
	_           [12]byte
}

const (
	getAttributes  = 0x801c581f // FS_IOC_FSGETXATTR
	setAttributes  = 0x401c5820 // FS_IOC_FSSETXATTR
	inheritProject = 0x200      // FS_XFLAG_PROJINHERIT
)

func projectOf(path string) (uint32, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	var a attributes
	err = attribute(file, getAttributes, &a)
	return a.project, err
}

func attribute(file *os.File, request uintptr, a *attributes) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, file.Fd(), request, uintptr(unsafe.Pointer(a))); errno != 0 {
		return errno
	}
	return nil
}

// assign sets the project of a directory and its content. Project 0 means none. It doesn't follow links or enter other
// file systems.
func assign(path string, project uint32) error {
	root, err := taskfiles.OpenSandbox(path)
	if err != nil {
		return err
	}
	defer root.Close()
	return assignIn(root, ".", project)
}

func assignIn(root *os.Root, name string, project uint32) error {
	file, err := root.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	var a attributes
	if err := attribute(file, getAttributes, &a); err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	a.project, a.flags = project, a.flags&^inheritProject
	if info.IsDir() && project != 0 {
		a.flags |= inheritProject
	}
	if err := attribute(file, setAttributes, &a); err != nil || !info.IsDir() {
		return err
	}
	entries, err := file.ReadDir(-1)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !entry.IsDir() && !entry.Type().IsRegular() {
			continue // Links and pipes use no space.
		}
		if err := assignIn(root, filepath.Join(name, entry.Name()), project); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
