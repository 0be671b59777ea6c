// Package backupfile saves backups in the directories of a master.
package backupfile

import (
	"os"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/durable"
)

// Save creates a file that appears only after it is on disk. Only one process may save backups in a directory at a time,
// because the temporary file has a fixed name. The next call thus removes what a crash has left.
func Save(path string, backup statestore.Backup) error {
	file := durable.File{Path: path, Mode: 0o600, FolderMode: 0o700, Temporary: "unfinished"}
	return file.Stream(func(to *os.File) error { return backup.Write(to) })
}
