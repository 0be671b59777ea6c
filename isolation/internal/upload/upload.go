// Package upload keeps the results of a batch job that runs in the uploaded folder of its image, instead of in a copy. When the
// container has ended, the files that it has written there go into its sandbox. Files that the sandbox already has are not replaced.
package upload

import (
	"archive/tar"
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/internal/untar"
	"github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

const (
	// Folder is the name of the folder, both in the container's root and in the sandbox.
	Folder = batch.UploadCopy
	// Failure begins the message for the task about an error.
	Failure = "Failed to keep the files of /" + Folder + ": "
	// allowedMode limits permissions. In the image, everybody may write to the folder.
	allowedMode = 0o755
)

// IsKept reports whether the labels of a container request its files.
func IsKept(labels *mesos.Labels) bool {
	return slices.ContainsFunc(labels.GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == batch.KeepUploadLabel })
}

// Move takes the folder from a directory with the changes of a container. It can be repeated after an interruption.
func Move(changes, sandbox string) error {
	from, err := taskfiles.OpenRoot(changes, ".", inroot.Refuse)
	if err != nil {
		return err
	}
	defer from.Close()
	if info, err := from.Lstat(Folder); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
		return nil
	}
	to, err := taskfiles.OpenSandbox(sandbox)
	if err != nil {
		return err
	}
	defer to.Close()
	err = walk(from, Folder, func(name string, info fs.FileInfo) error {
		switch {
		case info.Mode().Type() == fs.ModeSymlink:
			return nil
		case info.IsDir() || info.Mode().IsRegular() && hasOwnData(path.Join(changes, name)):
			return from.Chmod(name, info.Mode()&allowedMode)
		}
		return from.Remove(name) // An overlay marks a deleted file with a device.
	})
	if err != nil || rename(changes, to) == nil {
		return err
	}
	// The sandbox is on another file system, or already has the folder.
	return walk(from, Folder, func(name string, info fs.FileInfo) error { return copyFile(to, from, name, info) })
}

// hasOwnData is false if an overlay has copied only the attributes of a file. Its content would read as zeros.
func hasOwnData(file string) bool {
	_, err := unix.Lgetxattr(file, "trusted.overlay.metacopy", nil)
	return err != nil
}

func rename(changes string, to *os.Root) error {
	sandbox, err := to.Open(".")
	if err != nil {
		return err
	}
	defer sandbox.Close()
	return unix.Renameat(unix.AT_FDCWD, path.Join(changes, Folder), int(sandbox.Fd()), Folder)
}

// walk visits a tree, parents first, and continues after an error. Unlike fs.WalkDir, it accepts names that aren't UTF-8.
func walk(root *os.Root, name string, visit func(string, fs.FileInfo) error) error {
	info, err := root.Lstat(name)
	if err == nil {
		err = visit(name, info)
	}
	if err != nil || !info.IsDir() {
		return err
	}
	directory, err := root.Open(name)
	if err != nil {
		return err
	}
	names, err := directory.Readdirnames(0)
	directory.Close()
	for _, child := range names {
		err = cmp.Or(err, walk(root, path.Join(name, child), visit))
	}
	return err
}

func copyFile(to, from *os.Root, name string, info fs.FileInfo) error {
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	var content *os.File
	switch header.Typeflag {
	case tar.TypeSymlink:
		header.Linkname, err = from.Readlink(name)
	case tar.TypeReg:
		if content, err = from.Open(name); err == nil {
			defer content.Close()
		}
	}
	if err != nil {
		return err
	}
	return create(to, name, header, content)
}

// Extract takes the changed files from a tar archive of the folder. changed contains their absolute paths, and those of their parents.
func Extract(archive io.Reader, changed map[string]bool, sandbox string) error {
	to, err := taskfiles.OpenSandbox(sandbox)
	if err != nil {
		return err
	}
	defer to.Close()
	var failure error // One file must not cost the others.
	err = untar.Each(archive, func(header *tar.Header, content io.Reader) error {
		if changed[path.Join("/", header.Name)] {
			failure = cmp.Or(failure, create(to, path.Clean(header.Name), header, content))
		}
		return nil
	})
	return cmp.Or(err, failure)
}

// create adds a directory, a link or a regular file, unless its name exists. A file gets its name when it is complete.
func create(root *os.Root, name string, header *tar.Header, content io.Reader) error {
	if _, err := root.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch mode := fs.FileMode(header.Mode) & allowedMode; header.Typeflag {
	case tar.TypeDir:
		return root.Mkdir(name, mode|0o700)
	case tar.TypeSymlink:
		return root.Symlink(header.Linkname, name)
	case tar.TypeLink:
		return root.Link(header.Linkname, name)
	case tar.TypeReg:
		part := path.Join(path.Dir(name), rand.Text()+".part")
		file, err := root.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		if err != nil {
			return err
		}
		_, err = io.Copy(file, content)
		if err = errors.Join(err, file.Close()); err != nil {
			return errors.Join(err, root.Remove(part))
		}
		return root.Rename(part, name)
	}
	return nil
}
