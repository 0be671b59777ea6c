package volume

import (
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/wire"
)

// This file notices that all files of a volume were removed while no task used it. Tasks may empty their volume.

const (
	// nonEmptyFile exists next to the record if the volume had at least one file when a task last used it.
	nonEmptyFile = "nonempty"
	// emptiedFile replaces it if the files were missing before the next use. It stays until they return.
	emptiedFile = "emptied"
	// idleSeconds is the age at which the last use in a record shows that no task uses the volume.
	idleSeconds = 6
)

// listData reports whether a volume has files. It isn't known if the folder can't be read, as by an agent without root privileges.
func listData(directory string) (hasFiles, known bool) {
	data, err := os.OpenFile(filepath.Join(directory, Data), os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return false, false
	}
	defer data.Close()
	names, err := data.Readdirnames(2)
	names = slices.DeleteFunc(names, func(name string) bool { return name == "lost+found" }) // A new file system has this folder.
	return len(names) > 0, err == nil || err == io.EOF
}

func hasMarker(directory, name string) bool {
	_, err := os.Lstat(filepath.Join(directory, name))
	return err == nil
}

// wasEmptied reports whether the files of a volume are missing, and keeps the markers up to date. What fails is repeated by
// the next call.
func wasEmptied(directory string, inUse bool) bool {
	marker := filepath.Join(directory, nonEmptyFile)
	switch hasFiles, known := listData(directory); {
	case !known:
	case hasFiles && !hasMarker(directory, nonEmptyFile):
		os.Remove(filepath.Join(directory, emptiedFile))
		if file, err := openRecord(marker, os.O_WRONLY|os.O_CREATE|os.O_EXCL); err == nil {
			file.Close()
		}
	case hasFiles:
	case hasMarker(directory, nonEmptyFile):
		return !inUse || os.Remove(marker) != nil
	default:
		return hasMarker(directory, emptiedFile)
	}
	return false
}

// refusesUse reports whether the files are missing for a use at a Unix time, and remembers this. The record can be nil.
func refusesUse(directory string, record *wire.DiskRecord, now int64) bool {
	if hasFiles, known := listData(directory); hasFiles || !known {
		return false
	}
	if now-record.GetLastUse() >= idleSeconds && hasMarker(directory, nonEmptyFile) {
		os.Rename(filepath.Join(directory, nonEmptyFile), filepath.Join(directory, emptiedFile)) // The next call tries again.
		return true
	}
	return hasMarker(directory, emptiedFile)
}
