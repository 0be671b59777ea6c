package volume

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/namedvolume"
)

// Archives of volumes have the tar format. They keep numeric owners, modes, times, links, pipes and extended attributes,
// but neither sockets nor devices. checksum.go protects them from damage.

var errArchive = problem{fs.ErrInvalid, "invalid archive"}

const xattrPrefix = "SCHILY.xattr."

// isPortable reports whether an extended attribute belongs to the file, rather than to its host or file system.
func isPortable(name string) bool {
	return strings.HasPrefix(name, "user.") && !strings.HasPrefix(name, "user.overlay.") ||
		strings.HasPrefix(name, "system.posix_acl_") || name == "security.capability"
}

// Pack writes the files of a directory as an archive, in which the directory itself has the name "./".
func Pack(to io.Writer, root *os.Root) error { return pack(to, root, "", nil) }

// pack is Pack with the name of a volume and the content of its hostnamesFile, which are empty if it has none.
func pack(to io.Writer, root *os.Root, name string, hostnames []byte) error {
	buffered := bufio.NewWriterSize(to, 256<<10)
	sum := sha256.New()
	p := packer{out: tar.NewWriter(io.MultiWriter(buffered, sum)), root: root, linked: map[[2]uint64]string{}}
	err := p.out.WriteHeader(commentHeader(archiveFormat))
	if err == nil && name != "" {
		err = p.out.WriteHeader(commentHeader(namedvolume.ArchiveComment + name))
	}
	if err == nil && hostnames != nil {
		err = p.out.WriteHeader(commentHeader(hostnamesComment + string(hostnames)))
	}
	if err := cmp.Or(err, p.add(".")); err != nil {
		return err
	}
	if err := p.out.Close(); err != nil {
		return err
	}
	_, err = buffered.Write(checksumBlock(sum))
	return cmp.Or(err, buffered.Flush())
}

type packer struct {
	out    *tar.Writer
	root   *os.Root
	linked map[[2]uint64]string // first name of each file with several, by device and inode
}

func (p packer) add(name string) error {
	info, err := p.root.Lstat(name)
	if err != nil || info.Mode()&(fs.ModeSocket|fs.ModeDevice) != 0 {
		return err
	}
	header, err := tar.FileInfoHeader(numericOwner{info}, "")
	if err != nil {
		return err
	}
	header.Name, header.Format = "./"+name, tar.FormatPAX
	header.AccessTime, header.ChangeTime = header.ModTime, header.ModTime // Equal files then have equal archives.
	stat := info.Sys().(*syscall.Stat_t)
	inode := [2]uint64{uint64(stat.Dev), stat.Ino}
	switch {
	case info.IsDir():
		header.Name = strings.TrimSuffix(header.Name, "/.") + "/"
	case p.linked[inode] != "":
		header.Typeflag, header.Linkname, header.Size = tar.TypeLink, p.linked[inode], 0
	case header.Typeflag == tar.TypeSymlink:
		if header.Linkname, err = p.root.Readlink(name); err != nil {
			return err
		}
	case stat.Nlink > 1:
		p.linked[inode] = header.Name
	}
	if header.Typeflag != tar.TypeDir && header.Typeflag != tar.TypeReg {
		return p.out.WriteHeader(header)
	}
	children, err := p.addContent(name, header)
	for _, child := range children {
		if err == nil {
			err = p.add(path.Join(name, child))
		}
	}
	return err
}

// addContent writes a file or a directory, and returns the names in the directory.
func (p packer) addContent(name string, header *tar.Header) ([]string, error) {
	file, err := p.root.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if header.PAXRecords, err = attributesOf(file); err != nil {
		return nil, fmt.Errorf("read the attributes of %s: %w", name, err)
	}
	if err := p.out.WriteHeader(header); err != nil {
		return nil, err
	}
	if header.Typeflag == tar.TypeReg {
		_, err := io.CopyN(p.out, file, header.Size)
		return nil, err
	}
	names, err := file.Readdirnames(0)
	slices.Sort(names)
	return names, err
}

// numericOwner keeps the names of the host's users out of archives, because they differ from those in containers.
type numericOwner struct{ fs.FileInfo }

func (numericOwner) Uname() (string, error) { return "", nil }
func (numericOwner) Gname() (string, error) { return "", nil }

func attributesOf(file *os.File) (map[string]string, error) {
	size, err := unix.Flistxattr(int(file.Fd()), nil)
	if size <= 0 || err != nil {
		if errors.Is(err, unix.ENOTSUP) {
			err = nil
		}
		return nil, err
	}
	buffer := make([]byte, 64<<10) // the kernel's limit for the list and for values
	if size, err = unix.Flistxattr(int(file.Fd()), buffer); err != nil {
		return nil, err
	}
	records := map[string]string{}
	for name := range strings.SplitSeq(string(buffer[:size]), "\x00") {
		if isPortable(name) {
			if size, err = unix.Fgetxattr(int(file.Fd()), name, buffer); err != nil {
				return nil, err
			}
			records[xattrPrefix+name] = string(buffer[:size])
		}
	}
	return records, nil
}

// Unpack creates the files of an archive in a directory. The archive can be compressed with gzip. With strip, the first
// part of each name is the directory itself. Unpack fails if the archive is empty, incomplete or damaged, or if a name
// leaves the directory.
func Unpack(root *os.Root, archive io.Reader, strip bool) error {
	return unpack(root, archive, strip, &meter{ctx: context.Background()}, new([]byte))
}

// unpack is Unpack with a limit. It sets hostnames if the archive has a hostnamesComment.
func unpack(root *os.Root, archive io.Reader, strip bool, space *meter, hostnames *[]byte) error {
	buffered := bufio.NewReaderSize(archive, 256<<10)
	source := &endWatcher{Reader: buffered}
	if magic, _ := buffered.Peek(2); bytes.Equal(magic, []byte{0x1f, 0x8b}) {
		var err error
		if source.Reader, err = gzip.NewReader(buffered); err != nil {
			return fmt.Errorf("%w: %w", errArchive, err)
		}
	}
	directories, err := newHeaderStack(root)
	if err != nil {
		return err
	}
	defer directories.file.Close()
	u := unpacker{root: root, strip: strip, buffer: make([]byte, 64<<10), space: space, directories: directories}
	sum, announced, empty := sha256.New(), false, true
	for in := tar.NewReader(io.TeeReader(source, sum)); ; {
		header, err := in.Next()
		if errors.Is(err, io.EOF) && !source.ended {
			break
		}
		if errors.Is(err, io.EOF) { // Package tar accepts an archive that ends between two files.
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return fmt.Errorf("%w: expected a complete tar file: %w", errArchive, err)
		}
		announced, empty = announced || commentOf(header) == archiveFormat, empty && header.Typeflag == tar.TypeXGlobalHeader
		if names, found := strings.CutPrefix(commentOf(header), hostnamesComment); found {
			*hostnames = []byte(names)
		}
		if err := u.add(header, in); err != nil {
			return fmt.Errorf("unpack %.200q: %w", header.Name, err)
		}
	}
	if err := checkEnd(source, sum, announced); err != nil {
		return err
	}
	if empty {
		return fmt.Errorf("%w: it has no entries", errArchive)
	}
	for directories.size > 0 { // New files change their times, and their modes may forbid them.
		header, err := directories.pop()
		if err != nil {
			return fmt.Errorf("read the attributes of directories: %w", err)
		}
		directory, err := root.OpenFile(header.Name, os.O_RDONLY|unix.O_DIRECTORY, 0)
		if err == nil {
			err = errors.Join(u.setAttributes(directory, header), directory.Close())
		}
		if err != nil {
			return fmt.Errorf("unpack %q: %w", header.Name, err)
		}
	}
	return nil
}

// endWatcher records whether a reader was asked for more than it has.
type endWatcher struct {
	io.Reader
	ended bool
}

func (e *endWatcher) Read(p []byte) (int, error) {
	n, err := e.Reader.Read(p)
	e.ended = e.ended || n < len(p) && errors.Is(err, io.EOF)
	return n, err
}

type unpacker struct {
	root        *os.Root
	strip       bool
	buffer      []byte
	space       *meter
	directories *headerStack
}

// local returns the path of an entry in the directory.
func (u *unpacker) local(name string) (string, error) {
	if u.strip {
		_, name, _ = strings.Cut(name, "/")
	}
	if name = path.Clean(name); !filepath.IsLocal(name) {
		return "", fmt.Errorf("%w: the path leaves the volume", errArchive)
	}
	return name, nil
}

func (u *unpacker) add(header *tar.Header, content io.Reader) error {
	if header.Typeflag == tar.TypeXGlobalHeader || header.Typeflag == tar.TypeChar || header.Typeflag == tar.TypeBlock {
		return nil
	}
	name, err := u.local(header.Name)
	if err != nil {
		return err
	}
	header.Name = name
	if err := u.space.countEntry(header); err != nil {
		return err
	}
	if header.Typeflag == tar.TypeDir {
		if err := u.directories.push(header); err != nil {
			return err
		}
		return u.root.MkdirAll(name, 0o755)
	}
	if name == "." {
		return fmt.Errorf("%w: the volume itself must be a directory", errArchive)
	}
	if err := u.root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	if err := u.root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // A later entry replaces an earlier one.
		return err
	}
	switch header.Typeflag {
	case tar.TypeReg, tar.TypeGNUSparse:
		file, err := u.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		return cmp.Or(u.write(file, content, header.Size), u.setAttributes(file, header), file.Close())
	case tar.TypeLink:
		target, err := u.local(header.Linkname)
		if err != nil {
			return err
		}
		return u.root.Link(target, name)
	case tar.TypeSymlink:
		return cmp.Or(u.root.Symlink(header.Linkname, name), u.setOwner(header), u.inParent(name, setTime(header)))
	case tar.TypeFifo:
		create := func(parent int, base string) error { return unix.Mkfifoat(parent, base, 0o600) }
		if err := u.inParent(name, create); err != nil {
			return err
		}
		return cmp.Or(u.setOwner(header), u.root.Chmod(name, header.FileInfo().Mode().Perm()), u.inParent(name, setTime(header)))
	}
	return fmt.Errorf("%w: unknown type of entry %q", errArchive, header.Typeflag)
}

// inParent makes a system call that os.Root lacks.
func (u *unpacker) inParent(name string, call func(parent int, base string) error) error {
	parent, err := u.root.Open(path.Dir(name))
	if err != nil {
		return err
	}
	defer parent.Close()
	return call(int(parent.Fd()), path.Base(name))
}

func setTime(header *tar.Header) func(parent int, base string) error {
	return func(parent int, base string) error {
		at := unix.NsecToTimespec(header.ModTime.UnixNano())
		return unix.UtimesNanoAt(parent, base, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
	}
}

// write copies the content of a file, and leaves holes for blocks of zeros.
func (u *unpacker) write(file *os.File, content io.Reader, size int64) error {
	for offset := int64(0); offset < size; {
		block := u.buffer[:min(int64(len(u.buffer)), size-offset)]
		if _, err := io.ReadFull(content, block); err != nil {
			return fmt.Errorf("%w: expected a complete tar file: %w", errArchive, err)
		}
		data := block
		if bytes.Count(block, []byte{0}) == len(block) {
			data = nil
		}
		if err := u.space.countBlocks(data); err != nil {
			return err
		}
		if _, err := file.WriteAt(data, offset); err != nil {
			return err
		}
		offset += int64(len(block))
	}
	return file.Truncate(size)
}

// setOwner does nothing unless the agent is root. Otherwise all tasks have its user.
func (u *unpacker) setOwner(header *tar.Header) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return u.root.Lchown(header.Name, header.Uid, header.Gid)
}

func (u *unpacker) setAttributes(file *os.File, header *tar.Header) error {
	if err := u.setOwner(header); err != nil { // first, because it clears setuid bits and capabilities
		return err
	}
	for key, value := range header.PAXRecords {
		if name, is := strings.CutPrefix(key, xattrPrefix); is && isPortable(name) {
			if err := unix.Fsetxattr(int(file.Fd()), name, []byte(value), 0); err != nil {
				return fmt.Errorf("set the attribute %s: %w", name, err)
			}
		}
	}
	return cmp.Or(file.Chmod(header.FileInfo().Mode()), u.root.Chtimes(header.Name, header.ModTime, header.ModTime))
}
