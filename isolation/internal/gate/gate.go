// Package gate closes sandboxes and volumes on disk to the users of the host. Their own modes can't do this: a task owns
// these directories, and can open them again, or leave a set-user-ID program there. A gate is a directory above them that
// belongs to the agent, and that only admitted users can pass.
//
//	gate.Admit(runs, account)   // for a task that uses the host's path of its sandbox
//	gate.Close(runs)
//
// Admitted users are entries in the directory's POSIX ACL. If the file system has no ACLs, the directory gets the group of the
// user instead. A closed gate has the sticky bit, which distinguishes it from a directory that an operator has closed.
package gate

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	closedMode = unix.S_ISVTX | 0o700
	pass       = 0o5 // the permissions of admitted users; some programs also list the parents of their directory
)

// changing serializes the changes, which first read the permissions.
var changing sync.Mutex

// OfVolume returns the gates of a persistent volume with this directory: the folder of its role, unless the volume is a whole
// disk. The directory of a named volume is one, too, because tasks mount only a folder in it.
func OfVolume(directory string, r *resources.Resource) (gates []string) {
	if r.Disk().GetSource().GetType() != mesos.Resource_DiskInfo_Source_MOUNT {
		gates = append(gates, filepath.Dir(directory))
	}
	if _, isNamed := namedvolume.LabelOf(r); isNamed {
		gates = append(gates, directory)
	}
	return gates
}

// IsClosed reports whether Close has closed a directory.
func IsClosed(directory string) bool {
	var status unix.Stat_t
	return unix.Stat(directory, &status) == nil && status.Mode&(unix.S_ISVTX|0o007) == unix.S_ISVTX
}

// Close closes a directory to all but its owner and the admitted users.
func Close(directory string) error {
	changing.Lock()
	defer changing.Unlock()
	if IsClosed(directory) {
		return nil
	}
	var status unix.Stat_t
	if err := unix.Stat(directory, &status); err != nil {
		return &os.PathError{Op: "close", Path: directory, Err: err}
	}
	mode := uint32(closedMode)
	if _, err := unix.Getxattr(directory, aclName, nil); err == nil || err == unix.ENOTSUP && status.Gid != 0 {
		mode |= pass << 3 // With an ACL, these bits limit its entries.
	}
	if err := unix.Chmod(directory, mode); err != nil {
		return &os.PathError{Op: "close", Path: directory, Err: err}
	}
	return nil
}

// Admit lets a user pass a directory, now or after Close.
func Admit(directory string, account *host.Account) error {
	changing.Lock()
	defer changing.Unlock()
	var status unix.Stat_t
	err := unix.Stat(directory, &status)
	if err == nil {
		err = addToACL(directory, &status, account.UID)
	}
	if err == unix.ENOTSUP {
		err = giveToGroup(directory, &status, account)
	}
	if err != nil {
		return fmt.Errorf("give user %d access to %s: %w", account.UID, directory, err)
	}
	return nil
}

func giveToGroup(directory string, status *unix.Stat_t, account *host.Account) error {
	if slices.Contains(account.Groups, status.Gid) {
		return unix.Chmod(directory, status.Mode|pass<<3)
	}
	if status.Gid != 0 {
		return errors.New("another user needs it too, which requires a file system with POSIX ACLs; enable them, or see --private_task_files")
	}
	return cmp.Or(unix.Chown(directory, -1, int(account.GID)), unix.Chmod(directory, status.Mode|pass<<3))
}

// An ACL is stored in an extended attribute: a version of four bytes, and entries that are sorted by tag and ID.
const (
	aclName    = "system.posix_acl_access"
	aclVersion = 2

	tagOwner, tagUser, tagOwningGroup, tagGroup, tagMask, tagOthers = 0x1, 0x2, 0x4, 0x8, 0x10, 0x20
)

type entry struct {
	Tag, Permissions uint16
	ID               uint32
}

// addToACL keeps the named users and groups of the ACL, and the permissions of others.
func addToACL(directory string, status *unix.Stat_t, uid uint32) error {
	content := make([]byte, 64<<10) // the kernel's limit
	size, err := unix.Getxattr(directory, aclName, content)
	if err != nil && err != unix.ENODATA {
		return err
	}
	entries := make([]entry, max(0, size-4)/binary.Size(entry{}))
	if _, err := binary.Decode(content[4:], binary.LittleEndian, entries); err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e entry) bool { return e.Tag != tagGroup && (e.Tag != tagUser || e.ID == uid) })
	entries = append(entries, entry{tagUser, pass, uid},
		entry{tagOwner, 0o7, 0}, entry{tagOwningGroup, 0, 0}, entry{tagMask, pass, 0}, entry{tagOthers, uint16(status.Mode & 0o7), 0})
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID)) })
	if content, err = binary.Append(binary.LittleEndian.AppendUint32(nil, aclVersion), binary.LittleEndian, entries); err != nil {
		return err
	}
	return unix.Setxattr(directory, aclName, content, 0)
}
