// Package backupfile saves backups in the directories of a master.
package backupfile

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/cluster/registry"
)

// Save creates a file that appears only after it is on disk. Only one process may save backups in a directory at a time,
// because the temporary file has a fixed name. The next call thus removes what a crash has left.
func Save(path string, backup registry.Backup) error {
	parent := filepath.Dir(path)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(parent, "unfinished"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // A full disk gets its space back.
	if err := cmp.Or(backup.Write(file), file.Sync(), file.Close()); err != nil {
		return err
	}
	directory, err := os.Open(parent)
	if err != nil {
		return err
	}
	return cmp.Or(os.Rename(file.Name(), path), directory.Sync(), directory.Close())
}
