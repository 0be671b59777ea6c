package host

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/text"
)

// OpenFile is like os.OpenFile for regular files and directories. It saves the five system calls with which package os tries
// to register a file for polling. The start of a container opens about a hundred files.
func OpenFile(path string, flags int, permissions fs.FileMode) (*os.File, error) {
	for {
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, uint32(permissions.Perm()))
		if err == nil {
			return os.NewFile(uintptr(fd), path), nil
		}
		if err != unix.EINTR {
			return nil, &os.PathError{Op: "open", Path: path, Err: err}
		}
	}
}

// WriteFile is like os.WriteFile, but uses OpenFile.
func WriteFile(path string, content []byte, permissions fs.FileMode) error {
	file, err := OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, permissions)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return cmp.Or(err, file.Close())
}

// Resolve is like filepath.EvalSymlinks. If the path has no links, it needs two system calls instead of one per element.
func Resolve(path string) (string, error) {
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS})
	if err != nil {
		return filepath.EvalSymlinks(path)
	}
	unix.Close(fd)
	return filepath.Clean(path), nil
}

// ReplaceFile is like text.ReplaceFile for files of the agent. It creates missing directories.
func ReplaceFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return text.ReplaceFile(path, content, 0o600)
}

// ReplaceUntilReboot is like ReplaceFile for a file that has only one writer, and that changes often. If a
// rename replaces a file, ext4 writes the new one to the disk at once. It doesn't if the files are exchanged.
func ReplaceUntilReboot(path string, content []byte) error {
	next := path + text.Temporary
	defer unix.Unlink(next)
	if WriteFile(next, content, 0o600) == nil && unix.Renameat2(unix.AT_FDCWD, next, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE) == nil {
		return nil
	}
	return ReplaceFile(path, content) // The file is new, or the file system can't exchange files.
}

// WriteJSON replaces a file, like ReplaceFile, with a value as JSON.
func WriteJSON(path string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return ReplaceFile(path, content)
}

// ReadJSON reads a file that WriteJSON has written. A file whose content was lost in a power cut counts as missing.
func ReadJSON(path string, value any) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if len(bytes.Trim(content, "\x00")) == 0 {
		return fmt.Errorf("%s is empty: %w", path, fs.ErrNotExist)
	}
	if err := json.Unmarshal(content, value); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// Glob returns the paths below a directory that match a valid pattern. Unlike filepath.Glob, it accepts special
// characters in the name of the directory.
func Glob(directory, pattern string) []string {
	paths, _ := fs.Glob(os.DirFS(directory), pattern)
	for i, path := range paths {
		paths[i] = filepath.Join(directory, path)
	}
	return paths
}
