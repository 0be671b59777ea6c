package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/outputfiles"
	"github.com/troupe-project/troupe/messages/termination"
)

// Account is a user to switch to. A nil Account means the agent's own user, so that no switch is necessary.
type Account struct {
	UID, GID uint32
	// Groups contains all groups of the user.
	Groups []uint32
}

// LookUp finds a user by name. It returns nil for an empty name and for the agent's own user. If the user doesn't
// exist, or the agent can't switch to it, the error is suitable for the framework.
func LookUp(name string) (*Account, error) {
	if name == "" {
		return nil, nil
	}
	found, groupIDs, err := findUser(name)
	if errors.Is(err, errNoEntry) {
		//lint:ignore ST1005 Mesos words it so, and clients compare it
		return nil, termination.WithCause(termination.UnknownUser, fmt.Errorf("No such user '%s' on this host", name))
	}
	if err != nil {
		return nil, fmt.Errorf("look up user '%s': %w", name, err)
	}
	uid, err := parseID(found.Uid)
	if err != nil {
		return nil, fmt.Errorf("user '%s': %w", name, err)
	}
	gid, err := parseID(found.Gid)
	if err != nil {
		return nil, fmt.Errorf("user '%s': %w", name, err)
	}
	if int(uid) == os.Geteuid() {
		return nil, nil
	}
	if os.Geteuid() != 0 {
		return nil, fmt.Errorf("can't switch to user '%s', because the agent doesn't run as root", name)
	}
	account := &Account{UID: uid, GID: gid}
	groups, err := groupIDs()
	if err != nil {
		return nil, fmt.Errorf("groups of user '%s': %w", name, err)
	}
	for _, group := range groups {
		id, err := parseID(group)
		if err != nil {
			return nil, fmt.Errorf("groups of user '%s': %w", name, err)
		}
		account.Groups = append(account.Groups, id)
	}
	return account, nil
}

// GroupNames returns the names of the user's groups. It omits those without a name.
func (a *Account) GroupNames() (names []string, err error) {
	for _, gid := range append([]uint32{a.GID}, a.Groups...) {
		if group, err := user.LookupGroupId(fmt.Sprint(gid)); err == nil {
			names = append(names, group.Name)
		} else if entry, err := getent("group", fmt.Sprint(gid)); err == nil {
			name, _, _ := strings.Cut(entry, ":")
			names = append(names, name)
		} else if !errors.Is(err, errNoEntry) {
			return nil, err
		}
	}
	return names, nil
}

func parseID(text string) (uint32, error) {
	id, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("invalid ID %q", text)
	}
	return uint32(id), nil
}

// Own makes the user the owner of an open file.
func (a *Account) Own(file *os.File) error {
	if a == nil {
		return nil
	}
	return file.Chown(int(a.UID), int(a.GID))
}

// OwnIn makes the user the owner of a file below root. It doesn't follow a symbolic link.
func (a *Account) OwnIn(root *os.Root, path string) error {
	if a == nil {
		return nil
	}
	return root.Lchown(path, int(a.UID), int(a.GID))
}

// directoryTimeout limits the time for a query of the user database.
const directoryTimeout = 30 * time.Second

// errNoEntry means that the user doesn't exist in any database.
var errNoEntry = errors.New("no such entry")

// findUser finds a user in /etc/passwd, or in other databases of the host such as LDAP, SSSD or systemd. A static
// binary can't load the modules of the C library for these databases, so getent is used.
func findUser(name string) (found *user.User, groups func() ([]string, error), err error) {
	if found, err := user.Lookup(name); err == nil {
		return found, found.GroupIds, nil
	}
	return askForUser(name)
}

func askForUser(name string) (found *user.User, groups func() ([]string, error), err error) {
	// getent interprets a number as an ID, and 0 as root. User names are never numeric.
	if strings.Trim(name, "0123456789+- \t\n\v\f\r") == "" {
		return nil, nil, errNoEntry
	}
	entry, err := getent("passwd", name)
	if err != nil {
		return nil, nil, err
	}
	fields := strings.Split(entry, ":") // name, password, uid, gid, …
	if len(fields) < 4 {
		return nil, nil, fmt.Errorf("unexpected output of getent passwd: %q", entry)
	}
	found = &user.User{Username: fields[0], Uid: fields[2], Gid: fields[3]}
	return found, func() ([]string, error) {
		entry, err := getent("initgroups", found.Username)
		if err != nil {
			return nil, err
		}
		ids := strings.Fields(entry)
		return append([]string{found.Gid}, ids[min(1, len(ids)):]...), nil // The first field is the user name.
	}, nil
}

// getent returns the first line of the output of getent.
func getent(database, key string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), directoryTimeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, "getent", "--", database, key).Output()
	var status *exec.ExitError
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.As(err, &status) && status.ExitCode() == 2:
		return "", errNoEntry
	case ctx.Err() != nil:
		return "", fmt.Errorf("getent %s: no response within %v", database, directoryTimeout)
	case err != nil:
		return "", fmt.Errorf("getent %s: %w", database, err)
	}
	line, _, _ := strings.Cut(string(output), "\n")
	return line, nil
}

// Open opens a file for reading with the permissions of the user. Tasks can therefore only read files on the host that
// their user can read.
func (a *Account) Open(path string) (file *os.File, err error) {
	err = a.Do(func() (err error) {
		file, err = os.Open(path)
		return err
	})
	return file, err
}

// Do calls a function with the user's permissions for files.
func (a *Account) Do(access func() error) error {
	if a == nil {
		return access()
	}
	return RunInThread(func() error {
		if err := a.impersonate(); err != nil {
			return err
		}
		return access()
	})
}

// impersonate changes the credentials of this thread for access to files. Package syscall would change them for all
// threads. The kernel also removes the capabilities for file access.
func (a *Account) impersonate() error {
	groups := append([]uint32{a.GID}, a.Groups...)
	if _, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(unsafe.Pointer(&groups[0])), 0); errno != 0 {
		return fmt.Errorf("switch to the groups of user %d: %w", a.UID, errno)
	}
	unix.RawSyscall(unix.SYS_SETFSGID, uintptr(a.GID), 0, 0)
	unix.RawSyscall(unix.SYS_SETFSUID, uintptr(a.UID), 0, 0)
	// These calls report no errors. A call with an invalid ID returns the current one.
	if now, _, _ := unix.RawSyscall(unix.SYS_SETFSUID, ^uintptr(0), 0, 0); uint32(now) != a.UID {
		return fmt.Errorf("switch to user %d: %w", a.UID, unix.EPERM)
	}
	return nil
}

// Append opens a file below root for appending, or creates it, and makes the user its owner. The user can have created
// a link or a pipe at this path. Append rejects both.
func (a *Account) Append(root *os.Root, name string) (*os.File, error) {
	if info, err := root.Lstat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("'%s' is not a regular file", name)
	}
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NOFOLLOW, 0o644)
	if err != nil {
		return nil, err
	}
	if err := a.Own(file); err != nil {
		return nil, errors.Join(fmt.Errorf("set owner of '%s': %w", name, err), file.Close())
	}
	return file, nil
}

// OpenOutput opens an output file in a sandbox for appending.
func (a *Account) OpenOutput(sandbox, name string) (*os.File, error) {
	root, err := taskfiles.OpenSandbox(sandbox)
	if err != nil {
		return nil, fmt.Errorf("open sandbox: %w", err)
	}
	defer root.Close()
	file, err := a.Append(root, name)
	if err != nil {
		return nil, fmt.Errorf("open %s in the sandbox: %w", name, err)
	}
	return file, nil
}

// maxCheckOutput is the size from which the next check begins a new file.
const maxCheckOutput = 256 << 10

// OpenCheckOutput opens the file for the output of a check in a sandbox. It keeps one earlier file.
func (a *Account) OpenCheckOutput(sandbox string) (*os.File, error) {
	if root, err := taskfiles.OpenSandbox(sandbox); err == nil {
		if info, err := root.Lstat(outputfiles.Checks); err == nil && info.Size() >= maxCheckOutput {
			root.Rename(outputfiles.Checks, outputfiles.Checks+".1") // After an error, the next check retries.
		}
		root.Close()
	}
	return a.OpenOutput(sandbox, outputfiles.Checks)
}

// Status contains the fields of /proc/PID/status by name.
type Status map[string][]string

// ReadStatus reads the status of a process. The argument proc is its directory, such as /proc/self.
func ReadStatus(proc string) (Status, error) {
	text, err := os.ReadFile(filepath.Join(proc, "status"))
	if err != nil {
		return nil, err
	}
	s := Status{}
	for line := range strings.Lines(string(text)) {
		name, values, _ := strings.Cut(line, ":")
		s[name] = strings.Fields(values)
	}
	return s, nil
}

// Numbers of the user and group IDs of a process in its Status.
const (
	RealID = 0
	FileID = 3 // determines the permissions for files
)

// Account returns the user and the groups of the process.
func (s Status) Account(id int) (*Account, error) {
	if len(s["Uid"]) <= id || len(s["Gid"]) <= id {
		return nil, errors.New("the status of the process contains no user")
	}
	var ids []uint32
	for _, text := range slices.Concat([]string{s["Uid"][id], s["Gid"][id]}, s["Groups"]) {
		id, err := parseID(text)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return &Account{UID: ids[0], GID: ids[1], Groups: ids[2:]}, nil
}
