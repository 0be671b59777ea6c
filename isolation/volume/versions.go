package volume

import (
	"hash/maphash"

	"golang.org/x/sys/unix"
)

// Versions identifies the content of the regular files in a copy. It is only valid in the process that has made the copy.
//
// A backup program skips the files whose inodes and times are the same as before, but all inodes of a copy are new. Versions shows
// whether the remaining attributes are enough.
type Versions struct {
	// hashes contains those of originals, by the hash of their appearance. It is 0 if a write could leave the original's times unchanged.
	hashes map[uint64]uint64
}

// appearance is what a copy shows of a file, even on a file system that stores only seconds.
type appearance struct {
	name           string
	size, modified int64
}

type original struct {
	volume  string
	inode   inode
	changed unix.Timespec
}

var versionSeed = maphash.MakeSeed()

// versions describes the last pass over the volume with a persistence ID. Call it before build.
func (m *mirror) versions(volume string) Versions {
	originals := make(map[*mirroredFile]uint64, len(m.files))
	for key, file := range m.files {
		if file.settled {
			originals[file] = maphash.Comparable(versionSeed, original{volume, key, file.version.changed})
		}
	}
	v := Versions{make(map[uint64]uint64, len(m.files))}
	for _, e := range m.entries {
		if e.file != nil {
			seconds, _ := e.modified.Unix()
			v.hashes[maphash.Comparable(versionSeed, appearance{e.name, e.file.version.size, seconds})] = originals[e.file]
		}
	}
	return v
}

// ShowChangesSince reports whether each file that may differ from an earlier copy has another name, size or time of modification.
func (v Versions) ShowChangesSince(earlier Versions) bool {
	for key, hash := range v.hashes {
		if before, looksSame := earlier.hashes[key]; looksSame && (before != hash || hash == 0) {
			return false
		}
	}
	return v.hashes != nil && earlier.hashes != nil
}
