//go:build unix

package transport

import "syscall"

// openFiles returns the process's limit of open files. The Go runtime has already raised it as far as possible.
func openFiles() uint64 {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 1024 // every system allows this many
	}
	return files.Cur
}

// raiseOpenFiles tries to raise the limit of open files.
func raiseOpenFiles(wanted uint64) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err == nil && files.Cur < wanted {
		// If this fails, the limit remains unchanged.
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: wanted, Max: max(files.Max, wanted)})
	}
}
