// Package outputfiles defines the files with the output of tasks, which container loggers write and agents read.
package outputfiles

import "unsafe"

// MaxFiles is the maximum number of files of an output, including the current one. It limits the time of a rotation,
// which renames every file.
const MaxFiles = 1000

// Mark is a record in the file with the times of an output, which is next to it: .stdout.times for stdout. A mark is
// written before the first output of a second. It identifies the file of the output by its inode, which stays the same
// when the file is renamed. The file with the marks is an array of this struct in the byte order of the host.
type Mark struct {
	Time   int64 // seconds since 1970
	Inode  uint64
	Offset int64 // in the file of the output
}

// MarkSize is the size of a mark in bytes.
const MarkSize = int(unsafe.Sizeof(Mark{}))

// MarkLimit limits the size of the file to 1.5 MB, which a task that writes every second reaches after 18 hours. Then
// marks are removed that are close to the previous one, relative to their age. Times of the last hours stay exact, and
// those of yesterday are at most 20 seconds early.
const MarkLimit = 1 << 16

// Checks is the file in a sandbox with the output of the commands of checks and health checks.
const Checks = "checks.log"

const suffix = ".times"

// TimesName returns the name of the file with the times of an output.
func TimesName(output string) string { return "." + output + suffix }

// IsTimesName reports whether a file in a sandbox has such a name.
func IsTimesName(name string) bool {
	return len(name) > len(suffix) && name[0] == '.' && name[len(name)-len(suffix):] == suffix
}
