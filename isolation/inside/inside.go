// Package inside accesses the network and the files of running containers from the agent. The containers need no program
// for this.
package inside

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/durable"
)

// Container is a running container.
type Container struct {
	// PID is its first process.
	PID int
	// Sandbox is the sandbox of its executor on the host.
	Sandbox string
	// Nested is the path of its own sandbox there, if it is a nested container. Tasks can replace a part of this path by a
	// symbolic link.
	Nested string
}

// ErrHostFiles means that a container without an image has the files of the host, of which only its sandbox is
// accessible.
var ErrHostFiles = errors.New("the container has no image, so the path must be relative to its sandbox")

// process is the directory of a process in /proc. After the end of the process, it doesn't refer to a later one with the
// same ID.
type process struct{ directory *os.File }

func (c Container) process() (process, error) {
	directory, err := os.Open(fmt.Sprintf("/proc/%d", c.PID))
	return process{directory}, err
}

func (p process) close() { p.directory.Close() }

// path returns the path of a file in the directory. It is valid until close.
func (p process) path(name string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", p.directory.Fd(), name)
}

// dialTimeout is the timeout for connections to a container.
const dialTimeout = 5 * time.Second

// Dial connects to a port on the loopback interface of the container.
func (c Container) Dial(ctx context.Context, port uint16) (connection net.Conn, err error) {
	connect := func() error {
		connection, err = (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
		return err
	}
	process, err := c.process()
	if err != nil {
		return nil, err
	}
	defer process.close()
	if same, err := isSame(process.path("ns/net"), ownNetwork); err != nil {
		return nil, err
	} else if same {
		err = connect()
		return connection, err
	}
	err = host.RunInNetwork(process.path("ns/net"), connect)
	return connection, err
}

const ownNetwork = "/proc/self/ns/net"

// SharesNetwork reports whether the container is in the network namespace of this process.
func (c Container) SharesNetwork() (bool, error) {
	return isSame(fmt.Sprintf("/proc/%d/ns/net", c.PID), ownNetwork)
}

func isSame(a, b string) (bool, error) {
	first, err := os.Stat(a)
	if err != nil {
		return false, err
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second), err
}

// Open opens a regular file for reading. Relative paths refer to the sandbox, and absolute ones to the container's image.
func (c Container) Open(name string) (file *os.File, err error) {
	root, account, err := c.open(name)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	err = account.Do(func() (err error) {
		file, err = taskfiles.OpenRegular(taskfiles.Path(root), name, inroot.Follow)
		return err
	})
	return file, err
}

// inSameMount compares a directory with a file, which is the descriptor itself if name is empty. Linux reports the mounts
// of files since version 5.8.
func inSameMount(directory, at int, name string) (same, known bool) {
	var first, second unix.Statx_t
	const flags = unix.AT_EMPTY_PATH | unix.AT_SYMLINK_NOFOLLOW
	if unix.Statx(directory, "", flags, unix.STATX_MNT_ID, &first) != nil || unix.Statx(at, name, flags, unix.STATX_MNT_ID, &second) != nil {
		return false, false
	}
	return first.Mnt_id == second.Mnt_id, first.Mask&second.Mask&unix.STATX_MNT_ID != 0
}

// Write writes a file, which replaces an existing one when it is complete. If the path is a directory, the file gets the
// given name there. A mounted file is written in place, because replacing it would remove the mount from the container.
func (c Container) Write(to, name string, mode fs.FileMode, content io.Reader) error {
	root, account, err := c.open(to)
	if err != nil {
		return err
	}
	defer root.Close()
	folder, part := -1, "."+rand.Text()+".part"
	var file *os.File
	err = account.Do(func() error {
		folder, err = openFolder(root, to)
		if err != nil && !strings.HasSuffix(to, "/") {
			name = path.Base(path.Clean(to))
			folder, err = openFolder(root, path.Dir(path.Clean(to)))
		}
		if err != nil {
			return err
		}
		if name = path.Base(name); name == "." || name == ".." || name == "/" {
			return fmt.Errorf("%w: the file needs a name", fs.ErrInvalid)
		}
		var existing unix.Stat_t
		if unix.Fstatat(folder, name, &existing, unix.AT_SYMLINK_NOFOLLOW) == nil && existing.Mode&unix.S_IFMT != unix.S_IFREG && existing.Mode&unix.S_IFMT != unix.S_IFLNK {
			return fmt.Errorf("%w: %s is not a regular file", fs.ErrInvalid, to)
		}
		flags := unix.O_CREAT | unix.O_EXCL
		if same, known := inSameMount(folder, folder, name); known && !same {
			part, flags = name, unix.O_TRUNC|unix.O_NONBLOCK
		}
		fd, err := unix.Openat(folder, part, flags|unix.O_WRONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
		file = os.NewFile(uintptr(fd), to)
		return pathError("create", to, err)
	})
	if folder >= 0 {
		defer unix.Close(folder)
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content) // not in do, where each slow client would occupy a thread
	if err == nil {
		if err = file.Sync(); errors.Is(err, unix.EINVAL) { // The file isn't on a disk.
			err = nil
		}
	}
	if part == name {
		return errors.Join(err, file.Close())
	}
	err = errors.Join(err, file.Chmod(mode.Perm()), file.Close())
	err = account.Do(func() error {
		if err == nil {
			err = pathError("replace", to, unix.Renameat(folder, part, folder, name))
		}
		if err != nil {
			unix.Unlinkat(folder, part, 0)
		}
		return err
	})
	if err != nil {
		return err
	}
	return durable.SyncFolder(fmt.Sprint("/proc/self/fd/", folder))
}

// open returns the directory below which a path is resolved, and the user who accesses it.
func (c Container) open(name string) (*os.File, *host.Account, error) {
	process, err := c.process()
	if err != nil {
		return nil, nil, err
	}
	defer process.close()
	account, err := process.account()
	if err != nil {
		return nil, nil, err
	}
	root, err := c.root(process, name)
	return root, account, err
}

func (c Container) root(process process, name string) (*os.File, error) {
	if !path.IsAbs(name) {
		return c.sandbox(process)
	}
	if same, err := isSame(process.path("root"), "/"); err != nil {
		return nil, err
	} else if same {
		return nil, ErrHostFiles
	}
	return os.Open(process.path("root"))
}

// sandbox opens the sandbox as the container sees it. On the host, it lacks the volumes that are mounted in it.
func (c Container) sandbox(process process) (*os.File, error) {
	onHost, err := taskfiles.Find(c.Sandbox, c.Nested, inroot.How{Links: inroot.Refuse})
	if err != nil {
		return nil, err
	}
	paths, err := process.pathsWithMounts(onHost)
	if err != nil {
		onHost.Close()
		return nil, err
	}
	for _, candidate := range paths {
		found, err := taskfiles.Find(process.path("root"), candidate, inroot.How{Links: inroot.Refuse})
		if err != nil {
			continue
		}
		if same, _ := isSame(taskfiles.Path(found), taskfiles.Path(onHost)); same {
			onHost.Close()
			return found, nil
		}
		found.Close()
	}
	return onHost, nil
}

// pathsWithMounts returns the paths at which the process may see a directory of the host with mounts in it.
func (p process) pathsWithMounts(directory *os.File) ([]string, error) {
	onHost, err := os.Readlink(taskfiles.Path(directory))
	if err != nil {
		return nil, err
	}
	table, err := os.Open(p.path("mountinfo"))
	if err != nil {
		return nil, err
	}
	defer table.Close()
	mounts, err := mountinfo.GetMountsFromReader(table, nil)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, mount := range mounts {
		if strings.HasSuffix(mount.Root, "/"+path.Base(onHost)) {
			paths = append(paths, mount.Mountpoint)
		}
	}
	return slices.DeleteFunc(append(paths, onHost), func(candidate string) bool {
		return !slices.ContainsFunc(mounts, func(mount *mountinfo.Info) bool { return strings.HasPrefix(mount.Mountpoint, candidate+"/") })
	}), nil
}

// openFolder opens a directory as a process with this root directory would.
func openFolder(root *os.File, name string) (int, error) {
	fd, err := inroot.Open(int(root.Fd()), name+"/.", inroot.How{})
	return fd, pathError("open", name, err)
}

func pathError(what, name string, err error) error {
	if err == nil {
		return nil
	}
	return &os.PathError{Op: what, Path: name, Err: err}
}

// account returns the user with whose permissions files are accessed, or nil if the agent can't change its own user.
// Otherwise users who may run commands in the container as this user could read and write the files of others.
func (p process) account() (*host.Account, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	status, err := host.ReadStatus(p.path("."))
	if err != nil {
		return nil, err
	}
	return status.Account(host.FileID)
}
