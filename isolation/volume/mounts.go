package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/freeze"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// Containers that refer to a persistent volume with a namedvolume.Mount see only one folder of its directory:
//
//	data       the files; it exists only when they are complete
//	partial    files that are being copied from an image or an archive
//	record     the state of a named volume; see record.go
//	hostnames  host names that apps keep from an earlier version; see hostname.go
const (
	Data    = "data"
	partial = "partial"
)

// problem is an error of a kind that callers distinguish, with its own text.
type problem struct {
	kind error
	text string
}

func (p problem) Error() string { return p.text }
func (p problem) Unwrap() error { return p.kind }

var (
	errNoVolume     = problem{fs.ErrNotExist, "the volume doesn't exist on this agent"}
	errMissingFiles = conflict("its files are missing; they were removed, or their disk is not mounted")
)

func conflict(text string) error { return problem{namedvolume.ErrConflict, text} }

// inUseError is a conflict that ends when the volume's tasks stop.
type inUseError struct{ error }

func (e inUseError) Unwrap() error { return e.error }
func (inUseError) GetCode() string { return calls.CodeVolumeInUse }

// Mounts provides the volumes to which containers refer, and their archives. The first three fields are required.
type Mounts struct {
	// UsersDir contains a file for each container that uses a volume. It may be lost in a reboot.
	UsersDir string
	// Volumes returns the agent's persistent volumes by directory.
	Volumes func() (map[string]*resources.Resource, error)
	// Exists reports whether a container is starting or still has processes.
	Exists func(*mesos.ContainerID) bool
	// EnforceSizes limits the files of a restore to the size of their volume.
	EnforceSizes bool

	// CopiesDir contains the copies of Capture. Files can be cloned if it is on the file system of the volumes.
	CopiesDir string
	// Processes returns a container and its nested ones, as far as they are running. Capture requires it.
	Processes func(*mesos.ContainerID) []freeze.Container
	Freezer   freeze.Freezer

	mu     sync.Mutex
	locked map[string]bool // by persistence ID
}

const (
	// creationTimeout is how long a volume may take to appear. The master reports its creation before the agent has
	// stored it.
	creationTimeout = 5 * time.Second
	pollInterval    = 50 * time.Millisecond
)

func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(pollInterval):
		return nil
	}
}

// Find returns the directory and the resource of the volume with a persistence ID.
func (m *Mounts) Find(ctx context.Context, id string) (string, *resources.Resource, error) {
	if m == nil {
		return "", nil, errNoVolume
	}
	for began := time.Now(); ; {
		all, err := m.Volumes()
		if err != nil {
			return "", nil, err
		}
		var found []string
		for directory, r := range all {
			if r.PersistenceID() == id {
				found = append(found, directory)
			}
		}
		switch {
		case len(found) == 1:
			directory, err := filepath.EvalSymlinks(found[0])
			return directory, all[found[0]], err
		case len(found) > 1:
			return "", nil, fmt.Errorf("several roles have a volume with the ID %s", id)
		case time.Since(began) > creationTimeout:
			return "", nil, fmt.Errorf("%w: %s", errNoVolume, id)
		}
		if err := pause(ctx); err != nil {
			return "", nil, err
		}
	}
}

// Limited returns the volumes with a limit to which a container refers, with the limits as their sizes.
func (m *Mounts) Limited(info *mesos.ContainerInfo) (limited []*mesos.Resource) {
	seen := map[string]bool{}
	for _, volume := range info.GetVolumes() {
		mount, _ := namedvolume.MountOf(volume)
		if mount.Limit <= 0 || seen[mount.ID] {
			continue
		}
		seen[mount.ID] = true
		if _, r, err := m.Find(context.Background(), mount.ID); err == nil { // Otherwise the launch fails.
			limited = append(limited, &mesos.Resource{
				Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(float64(mount.Limit))},
				Reservations: r.Reservations(), Disk: r.Disk(),
			})
		}
	}
	return limited
}

func (m *Mounts) tryLock(id string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.locked[id] {
		return false
	}
	if m.locked == nil {
		m.locked = map[string]bool{}
	}
	m.locked[id] = true
	return true
}

func (m *Mounts) unlock(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.locked, id)
}

// claim describes which other users a container excludes from a volume; see namedvolume.Mount.
type claim struct {
	exclusive    string
	singleWriter bool
}

// singleWriterLine follows the exclusive value in the file of a container.
const singleWriterLine = "\nsingle writer"

// users returns the claims of the containers that use a locked volume, by their IDs.
func (m *Mounts) users(id string) (map[string]claim, error) {
	folder := filepath.Join(m.UsersDir, id)
	entries, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	users := map[string]claim{}
	for _, entry := range entries {
		file := filepath.Join(folder, entry.Name())
		container, _ := url.PathUnescape(entry.Name())
		if !m.Exists(&mesos.ContainerID{Value: &container}) {
			os.Remove(file) // The next call tries again.
			continue
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		exclusive, singleWriter := strings.CutSuffix(string(content), singleWriterLine)
		users[container] = claim{exclusive, singleWriter}
	}
	return users, nil
}

// Attach records that a container uses a volume. It first waits for a backup, and for the containers that the mount
// excludes; say receives the reason. If the volume has no files yet, fill creates them in an empty directory.
func (m *Mounts) Attach(ctx context.Context, container *mesos.ContainerID, mount namedvolume.Mount, say func(string), fill func(*os.Root) error) error {
	directory, r, err := m.Find(ctx, mount.ID)
	if err != nil {
		return err
	}
	for container.GetParent() != nil {
		container = container.GetParent()
	}
	if err := m.awaitTurn(ctx, container.GetValue(), mount, say); err != nil {
		return err
	}
	defer m.unlock(mount.ID)
	var record *wire.DiskRecord
	if namedvolume.Reserved(r) { // The agent's last read can be seconds old, and the disk may have been damaged or unmounted since.
		if record, err = readRecord(directory, mount.ID); err != nil {
			return fmt.Errorf("its record can't be read: %w", err)
		}
	}
	switch filled, err := isFilled(directory); {
	case err != nil:
		return err
	case filled && namedvolume.Reserved(r) && refusesUse(directory, record, time.Now().Unix()):
		return errors.New("its files are missing; they were removed while no task used it")
	case filled:
	case mount.Content == namedvolume.FromArchive:
		return errors.New("its files are missing; its disk may not be mounted, or its restore was not completed")
	case namedvolume.Reserved(r) && (record == nil || record.Used):
		return errors.New("its files are missing; its disk may not be mounted")
	default:
		if err := fillOnce(directory, fill); err != nil {
			return fmt.Errorf("fill the new volume: %w", err)
		}
	}
	folder := filepath.Join(m.UsersDir, mount.ID)
	if err := cmp.Or(os.MkdirAll(folder, 0o700), m.noteFolder(mount.ID, directory)); err != nil {
		return err
	}
	file, content := filepath.Join(folder, url.PathEscape(container.GetValue())), mount.Exclusive
	if mount.SingleWriter {
		content += singleWriterLine
	}
	if earlier, err := os.ReadFile(file); err == nil && len(earlier) >= len(content) { // The container mounts the volume twice.
		return nil
	}
	return os.WriteFile(file, []byte(content), 0o600)
}

// awaitTurn locks a volume as soon as a container may use it.
func (m *Mounts) awaitTurn(ctx context.Context, container string, mount namedvolume.Mount, say func(string)) error {
	for said := ""; ; {
		reason := "its backup, or another container that fills it"
		if m.tryLock(mount.ID) {
			users, err := m.users(mount.ID)
			reason = ""
			for id, other := range users {
				switch {
				case id == container:
				case other.exclusive != "" && other.exclusive == mount.Exclusive:
					reason = "the previous instance of " + other.exclusive + " to stop"
				case other.singleWriter && mount.SingleWriter:
					reason = "its previous writer to stop"
				}
			}
			if err == nil && reason == "" {
				return nil
			}
			m.unlock(mount.ID)
			if err != nil {
				return err
			}
		}
		if reason != said {
			said = reason
			say("Volume " + mount.ID + " is in use; waiting for " + reason)
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

func isFilled(directory string) (bool, error) {
	info, err := os.Lstat(filepath.Join(directory, Data))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err == nil && !info.IsDir(): // A task that holds the volume as a resource can replace the folder by a link.
		return false, fmt.Errorf("%s is not a directory", filepath.Join(directory, Data))
	}
	return err == nil, err
}

// fillOnce creates the files of a locked volume. They appear together, after they are on disk.
func fillOnce(directory string, fill func(*os.Root) error) (err error) {
	folder := filepath.Join(directory, partial)
	if err := cmp.Or(os.RemoveAll(folder), os.Mkdir(folder, 0o755)); err != nil {
		return err
	}
	defer os.RemoveAll(folder) // A full disk gets its space back.
	root, err := taskfiles.OpenRoot(directory, partial, inroot.Refuse)
	if err != nil {
		return err
	}
	defer root.Close()
	parent, err := os.Open(directory)
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := fill(root); err != nil {
		return err
	}
	if err := unix.Syncfs(int(parent.Fd())); err != nil {
		return err
	}
	return cmp.Or(os.Rename(folder, filepath.Join(directory, Data)), parent.Sync())
}

// Name returns the name of the volume with a persistence ID. One without a name counts as a part of the root group.
func (m *Mounts) Name(ctx context.Context, id string) (string, error) {
	_, r, err := m.Find(ctx, id)
	if err != nil {
		return "", err
	}
	label, ok := namedvolume.LabelOf(r)
	if !ok {
		return "/" + id, nil
	}
	return label.Name, nil
}

// Backup writes the archive of a volume that is not in use. Containers that start meanwhile wait for it.
func (m *Mounts) Backup(ctx context.Context, id string, to io.Writer) error {
	return m.alone(ctx, id, func(directory string, r *resources.Resource, filled bool) error {
		below := "." // The tasks of an instance see the whole directory, unless they mount it at an absolute path.
		if namedvolume.Reserved(r) || strings.HasPrefix(r.Disk().GetVolume().GetContainerPath(), ".volume") {
			if below = Data; !filled {
				return conflict("the volume has no files: no task has used it yet, or its disk is not mounted")
			}
		}
		if namedvolume.Reserved(r) && wasEmptied(directory, false) {
			return errMissingFiles
		}
		root, err := taskfiles.OpenRoot(directory, below, inroot.Refuse)
		if err != nil {
			return err
		}
		defer root.Close()
		var hostnames []byte
		if namedvolume.Reserved(r) {
			if _, hostnames, err = readHostnames(directory); err != nil {
				return err
			}
		}
		label, _ := namedvolume.LabelOf(r)
		return pack(to, root, label.Name, hostnames)
	})
}

// Restore fills a new volume from an archive. If that fails, the volume stays without files.
func (m *Mounts) Restore(ctx context.Context, id string, archive io.Reader) error {
	return m.alone(ctx, id, func(directory string, r *resources.Resource, filled bool) error {
		space := &meter{ctx: ctx}
		if m.EnforceSizes {
			space.limit = namedvolume.SizeOf(r) << 20
		}
		if !namedvolume.Reserved(r) {
			return conflict("only a named volume can be restored")
		}
		if filled {
			return conflict("the volume already has files, which a restore never overwrites")
		}
		return fillOnce(directory, func(root *os.Root) error {
			var hostnames []byte
			if err := unpack(root, archive, false, space, &hostnames); err != nil {
				return err
			}
			return restoreHostnames(directory, hostnames)
		})
	})
}

// alone calls a function while nothing else uses a volume.
func (m *Mounts) alone(ctx context.Context, id string, use func(directory string, r *resources.Resource, filled bool) error) error {
	directory, r, err := m.Find(ctx, id)
	if err != nil {
		return err
	}
	if !m.tryLock(id) {
		return conflict("the volume is in use by a starting task, another backup or a restore")
	}
	defer m.unlock(id)
	users, err := m.users(id)
	if err != nil {
		return err
	}
	if len(users) > 0 {
		return inUseError{conflict("the volume is in use by a task")}
	}
	filled, err := isFilled(directory)
	if err != nil {
		return err
	}
	return use(directory, r, filled)
}
