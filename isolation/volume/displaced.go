package volume

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// A running container keeps the folder that it has mounted, also if a copy takes its place, as when volumes are moved to another
// disk. This file notices that, and invalidates the record of the copy, which lacks all later writes.

// displacedRecord replaces the content of such a record. Another copy of the original folder overwrites it.
const displacedRecord = "This folder is an outdated copy.\n"

var errDisplaced = errors.New("it was invalidated, because a task has continued to write to the folder from which this one was copied; " +
	"stop the app and the agent, and copy that folder again")

// folderID identifies the files of a volume for as long as they are mounted; empty if they are missing.
func folderID(directory string) string {
	var stat unix.Stat_t
	if unix.Lstat(filepath.Join(directory, Data), &stat) != nil {
		return ""
	}
	return fmt.Sprint(stat.Dev, stat.Ino)
}

// folderNote is the file with the folderID that the containers of a volume have.
func (m *Mounts) folderNote(id string) string { return filepath.Join(m.UsersDir+".folders", id) }

func (m *Mounts) noteFolder(id, directory string) error {
	if err := os.MkdirAll(filepath.Dir(m.folderNote(id)), 0o700); err != nil {
		return err
	}
	return os.WriteFile(m.folderNote(id), []byte(folderID(directory)), 0o600)
}

// CheckFolder invalidates the record of a named volume if a running container has another folder than the agent finds.
func (m *Mounts) CheckFolder(id, directory string) error {
	if !m.tryLock(id) { // The next call checks it.
		return nil
	}
	defer m.unlock(id)
	mounted, _ := os.ReadFile(m.folderNote(id)) // Earlier versions wrote none.
	users, _ := os.ReadDir(filepath.Join(m.UsersDir, id))
	if len(mounted) == 0 || !slices.ContainsFunc(users, func(user os.DirEntry) bool {
		container, _ := url.PathUnescape(user.Name())
		return m.Exists(&mesos.ContainerID{Value: &container})
	}) {
		return nil
	}
	if found := folderID(directory); found == "" || found == string(mounted) { // Missing files are reported anyway.
		return nil
	}
	file, err := openRecord(filepath.Join(directory, recordFile), os.O_WRONLY|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = file.WriteString(displacedRecord)
	return errors.Join(err, file.Sync(), file.Close())
}
