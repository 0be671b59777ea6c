// Package durable writes files that survive a power cut.
//
//	err := durable.WriteFile(path, key, 0o600)
//	err = durable.File{Path: path, Mode: 0o600, FolderMode: 0o700, Existing: durable.Refuse}.Stream(save)
//
// When a call succeeds, the content, the name and the new folders are on the disk. Readers find the former content or the whole new
// one, also after a crash. cmd/lint/internal/writes lists the code that writes files in other ways.
package durable

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
)

// Policy selects what a write does with an existing file.
type Policy int

const (
	// Replace replaces the file or symbolic link, including its owner and mode.
	Replace Policy = iota
	// Update follows symbolic links, and keeps the owner, group and mode. It is for files that operators also manage.
	Update
	// Refuse fails with fs.ErrExist.
	Refuse
)

// File describes a file to write. Path and Mode are required.
type File struct {
	Path string
	// Mode is reduced by the umask.
	Mode fs.FileMode
	// FolderMode is the mode of missing folders; 0: the folder must exist.
	FolderMode fs.FileMode
	Existing   Policy
	// Temporary is the name of the unfinished file in the same folder; empty: a random one. With a fixed name, the next write removes
	// what a crash has left, but writes must not overlap.
	Temporary string
}

// WriteFile creates or replaces a file in an existing folder.
func WriteFile(path string, content []byte, mode fs.FileMode) error {
	return File{Path: path, Mode: mode}.Write(content)
}

// Write stores content in the file.
func (f File) Write(content []byte) error {
	return f.Stream(func(file *os.File) error {
		_, err := file.Write(content)
		return err
	})
}

// Stream stores what fill writes to an empty file, which fill can also read. If fill fails, an existing file stays unchanged.
func (f File) Stream(fill func(*os.File) error) error {
	if err := f.checkExisting(); err != nil {
		return err
	}
	var former fs.FileInfo
	if f.Existing == Update {
		target, err := filepath.EvalSymlinks(f.Path)
		if err == nil {
			f.Path = target
			former, err = os.Stat(target)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if former != nil {
		f.Mode = 0o600 // Others must not open the file before it has the former permissions.
	}
	file, err := f.createTemporary()
	if err != nil {
		return err
	}
	if err = fill(file); err == nil && former != nil {
		err = cmp.Or(copyOwner(former, file), file.Chmod(former.Mode().Perm()))
	}
	if err == nil {
		err = file.Sync()
	}
	if err = cmp.Or(err, file.Close()); err == nil {
		err = f.publish(file.Name())
	}
	if err != nil {
		os.Remove(file.Name()) // A full disk gets its space back.
	}
	return err
}

// checkExisting enforces the policy Refuse.
func (f File) checkExisting() error {
	if f.Existing != Refuse {
		return nil
	}
	if _, err := os.Lstat(f.Path); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or[error](err, &fs.PathError{Op: "open", Path: f.Path, Err: syscall.EEXIST})
	}
	return nil
}

func (f File) createTemporary() (*os.File, error) {
	if f.FolderMode != 0 {
		if err := MkdirAll(filepath.Dir(f.Path), f.FolderMode); err != nil {
			return nil, err
		}
	}
	name := fmt.Sprintf("%s.tmp%x", f.Path, rand.Uint64())
	if f.Temporary != "" {
		name = filepath.Join(filepath.Dir(f.Path), f.Temporary)
		os.Remove(name) // If it remains, its creation fails.
	}
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, f.Mode)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: f.Path, Err: errors.Unwrap(err)} // Users don't know the temporary name.
	}
	return file, nil
}

// publish gives the complete file its name.
func (f File) publish(temporary string) error {
	if f.Existing == Refuse {
		if os.Link(temporary, f.Path) == nil { // Unlike a rename, a link can't replace the file of a faster process.
			return Remove(temporary)
		}
		if err := f.checkExisting(); err != nil {
			return err
		}
		// The file system has no links, as on many USB drives.
	}
	return Rename(temporary, f.Path)
}
