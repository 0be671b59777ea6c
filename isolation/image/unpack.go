package image

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/untar"
	"github.com/troupe-project/troupe/messages/images"
)

// unpackLayer unpacks a layer to an empty directory. Removed files are converted to the format of overlayfs
// (layer.go). The directory is the root of the unpacking thread, so that names and links in the layer can't lead out
// of it. This code must not use functions of packages time or net that read the host's configuration on first use,
// because they would read files of the image.
func unpackLayer(layer io.Reader, folder string) error {
	return host.RunInThread(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := errors.Join(unix.Chroot(folder), unix.Chdir("/")); err != nil {
			return err
		}
		unix.Umask(0)
		// New files would inherit the group of a directory with the setgid bit, which this one can have inherited too.
		if err := errors.Join(unix.Chown(".", 0, 0), unix.Chmod(".", 0o755)); err != nil {
			return err
		}
		return (&unpacker{buffer: make([]byte, 128<<10)}).unpack(bufio.NewReaderSize(layer, 64<<10))
	})
}

// unpacker creates files in its working directory. It minimizes the number of system calls, because an image can
// contain 100,000 files.
type unpacker struct {
	buffer []byte
	// folders contains the directories. Their times are set at the end, because creating files changes them.
	folders []*tar.Header
	// undated means that the layer has images.UndatedRecord.
	undated bool
}

func (u *unpacker) unpack(layer io.Reader) error {
	if err := untar.Each(layer, u.write); err != nil {
		return err
	}
	for _, header := range u.folders {
		// Later entries can have replaced the directory.
		if err := errors.Join(setMode(header), u.setTime(header)); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENOTDIR) {
			return fmt.Errorf("%s: %w", header.Name, err)
		}
	}
	return nil
}

func (u *unpacker) write(header *tar.Header, content io.Reader) error {
	name := path.Clean(strings.TrimLeft(header.Name, "/"))
	if name == "." || header.Typeflag == tar.TypeXGlobalHeader {
		u.undated = u.undated || header.PAXRecords[images.UndatedRecord] != ""
		return nil
	}
	if !filepath.IsLocal(name) {
		return errors.New("path is outside the image")
	}
	header.Name = name
	if strings.HasPrefix(path.Base(name), whiteoutPrefix) {
		return remove(name)
	}
	file, err := create(header)
	if err != nil {
		return err
	}
	if file >= 0 {
		if err := errors.Join(u.fill(file, content), unix.Close(file)); err != nil {
			return err
		}
	}
	if header.Typeflag == tar.TypeLink { // A hard link shares the attributes of its file.
		return nil
	}
	if header.Uid != 0 || header.Gid != 0 {
		if err := unix.Lchown(name, header.Uid, header.Gid); err != nil {
			return err
		}
	}
	if err := setAttributes(header); err != nil {
		return err
	}
	if header.Typeflag == tar.TypeDir {
		u.folders = append(u.folders, header)
		return nil
	}
	return errors.Join(setMode(header), u.setTime(header))
}

// create creates the file of an entry, and replaces an existing one. It returns the file descriptor of a regular file,
// otherwise -1.
func create(header *tar.Header) (file int, err error) {
	const tries = 3 // after creating the parent directories, and after removing an existing file
	for range tries {
		file, err = createOnce(header)
		switch {
		case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENOTDIR):
			if err := makeParents(header.Name, 0); err != nil {
				return -1, err
			}
		case errors.Is(err, unix.EEXIST) && header.Typeflag == tar.TypeDir:
			return -1, replaceWithFolder(header.Name)
		case errors.Is(err, unix.EEXIST):
			if err := os.RemoveAll(header.Name); err != nil {
				return -1, err
			}
		default:
			return file, err
		}
	}
	return -1, err
}

func createOnce(header *tar.Header) (file int, err error) {
	mode := uint32(header.Mode & 0o777)
	switch header.Typeflag {
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		for {
			file, err = unix.Open(header.Name, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY|unix.O_CLOEXEC, mode)
			if !errors.Is(err, unix.EINTR) {
				return file, err
			}
		}
	case tar.TypeDir:
		return -1, unix.Mkdir(header.Name, mode)
	case tar.TypeSymlink:
		return -1, unix.Symlink(header.Linkname, header.Name)
	case tar.TypeLink:
		return -1, unix.Link(path.Clean("/"+header.Linkname), header.Name)
	case tar.TypeFifo:
		return -1, unix.Mknod(header.Name, unix.S_IFIFO|mode, 0)
	case tar.TypeChar:
		return -1, unix.Mknod(header.Name, unix.S_IFCHR|mode, int(unix.Mkdev(uint32(header.Devmajor), uint32(header.Devminor))))
	case tar.TypeBlock:
		return -1, unix.Mknod(header.Name, unix.S_IFBLK|mode, int(unix.Mkdev(uint32(header.Devmajor), uint32(header.Devminor))))
	}
	return -1, fmt.Errorf("unsupported file type %q", header.Typeflag)
}

// writeBehind is the amount of data in a file after which the disk begins to write it. Otherwise the disk would be idle
// until the layer is synced.
const writeBehind = 1 << 20

// fill writes the content of an entry.
func (u *unpacker) fill(file int, content io.Reader) error {
	for start, end := int64(0), int64(0); ; {
		n, err := content.Read(u.buffer)
		for rest := u.buffer[:n]; len(rest) > 0; {
			written, err := unix.Write(file, rest)
			if err != nil && !errors.Is(err, unix.EINTR) {
				return err
			}
			rest = rest[max(written, 0):]
		}
		if end += int64(n); end-start >= writeBehind {
			unix.SyncFileRange(file, start, writeBehind, unix.SYNC_FILE_RANGE_WRITE) // The sync of the layer reports errors.
			start += writeBehind
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// setAttributes sets extended attributes. It ignores unsupported ones, such as user attributes of links and the
// com.apple.provenance of layers that were built on macOS.
func setAttributes(header *tar.Header) error {
	for key, value := range header.PAXRecords { // any order: the attributes are independent
		if name, ok := strings.CutPrefix(key, "SCHILY.xattr."); ok {
			if err := unix.Lsetxattr(header.Name, name, []byte(value), 0); err != nil && !errors.Is(err, unix.EPERM) && !errors.Is(err, unix.ENOTSUP) {
				return fmt.Errorf("extended attribute %s: %w", name, err)
			}
		}
	}
	return nil
}

// setMode sets the bits that can't be set when a file is created. Directories may have existed before, so their mode is
// always set.
func setMode(header *tar.Header) error {
	const usual = 0o777
	mode := uint32(header.Mode & 0o7777)
	if header.Typeflag == tar.TypeSymlink || mode&^usual == 0 && header.Typeflag != tar.TypeDir {
		return nil
	}
	return unix.Chmod(header.Name, mode)
}

func (u *unpacker) setTime(header *tar.Header) error {
	if u.undated {
		return nil
	}
	const latest = 7_258_118_400 // the year 2200
	changed := header.ModTime
	if changed.Unix() < 0 || changed.Unix() > latest { // Some file systems don't support such times.
		changed = time.Unix(0, 0)
	}
	at := unix.NsecToTimespec(changed.UnixNano())
	return unix.UtimesNanoAt(unix.AT_FDCWD, header.Name, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
}
