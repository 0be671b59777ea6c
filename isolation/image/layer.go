package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/download"
)

// unpack unpacks a layer to a temporary directory, verifies its digest, and renames it into place.
func (s *Store) unpack(ctx context.Context, digest v1.Hash, layer v1.Layer, progress *progress) error {
	staged, err := os.MkdirTemp(s.path(stagingFolder), "layer-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staged)
	files := filepath.Join(staged, "files")
	if err := os.Mkdir(files, 0o755); err != nil {
		return err
	}
	content, err := layer.Uncompressed()
	if err != nil {
		return err
	}
	content = readAhead(content) // This also keeps requests out of the unpacking thread, whose root is the layer.
	defer content.Close()
	sum := sha256.New()
	reader := io.TeeReader(progress.count(download.Reader{Context: ctx, Reader: content}), sum)
	if err := unpackLayer(reader, files); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, reader); err != nil { // The digest includes padding after the archive.
		return err
	}
	if err := compareDigest(sum.Sum(nil), digest); err != nil {
		return err
	}
	if err := syncFileSystem(files); err != nil {
		return err
	}
	return os.Rename(files, s.path(layersFolder, digest.Hex))
}

func compareDigest(sum []byte, want v1.Hash) error {
	if got := hex.EncodeToString(sum); got != want.Hex {
		return fmt.Errorf("digest mismatch: the content has the digest sha256:%s", got)
	}
	return nil
}

// syncFileSystem ensures that layers are complete after a power failure, because they are not verified again.
func syncFileSystem(path string) error {
	directory, err := os.Open(path)
	if err != nil {
		return err
	}
	defer directory.Close()
	return unix.Syncfs(int(directory.Fd()))
}

// maxLinks is the maximum number of consecutive symbolic links.
const maxLinks = 40

// makeParents creates the parent directories of a file if the layer doesn't contain them.
func makeParents(name string, links int) error {
	folder := parentOf(name)
	err := unix.Mkdir(folder, 0o755)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
		if err := makeParents(folder, links); err != nil {
			return err
		}
		err = unix.Mkdir(folder, 0o755)
	}
	if !errors.Is(err, unix.EEXIST) {
		return err
	}
	switch kindOf(folder) {
	case unix.S_IFDIR:
		return nil
	case removed:
		return replaceWithFolder(folder)
	case unix.S_IFLNK:
		var status unix.Stat_t
		if err := unix.Stat(folder, &status); err == nil && status.Mode&unix.S_IFMT == unix.S_IFDIR {
			return nil
		} else if !errors.Is(err, unix.ENOENT) || links == maxLinks {
			break
		}
		target, err := os.Readlink(folder)
		if err != nil {
			return err
		}
		if !filepath.IsAbs(target) {
			target = parentOf(folder) + "/" + target
		}
		return makeParents(target+"/"+filepath.Base(name), links+1) // Create the target of the link.
	}
	return unix.ENOTDIR
}

// replaceWithFolder replaces a file with a directory. If the file hides a directory in lower layers, their content must
// stay hidden.
func replaceWithFolder(name string) error {
	before := kindOf(name)
	if before == unix.S_IFDIR {
		return nil
	}
	if err := errors.Join(unix.Unlink(name), unix.Mkdir(name, 0o755)); err != nil || before != removed {
		return err
	}
	return setOpaque(name)
}

// parentOf returns the path without its last element. Unlike filepath.Dir, it doesn't resolve "..", which has another
// meaning after a symbolic link.
func parentOf(name string) string {
	switch end := strings.LastIndexByte(name, '/'); end {
	case -1:
		return "."
	case 0:
		return "/"
	default:
		return name[:end]
	}
}

// Layers use special file names to remove files of lower layers, and overlayfs uses other marks. Both affect only lower
// layers. Files that the same layer adds are kept, regardless of their order.
//
//	layer              overlayfs
//	.wh.NAME           NAME is a character device 0:0
//	.wh.NAME, NAME/    the directory NAME is opaque
//	.wh..wh..opq       the parent directory is opaque
const (
	whiteoutPrefix = ".wh."
	opaqueMark     = ".wh..wh..opq"
)

// remove creates the mark of overlayfs for an entry with such a name.
func remove(name string) error {
	folder, base := parentOf(name), path.Base(name)
	if base == opaqueMark {
		if err := makeParents(name, 0); err != nil {
			return err
		}
		return setOpaque(folder)
	}
	hidden := strings.TrimPrefix(base, whiteoutPrefix)
	switch {
	case hidden == "", hidden == ".", hidden == "..":
		return errors.New("invalid whiteout")
	case strings.HasPrefix(hidden, whiteoutPrefix): // metadata of AUFS
		return nil
	}
	hidden = folder + "/" + hidden
	err := unix.Mknod(hidden, unix.S_IFCHR, 0)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
		if err := makeParents(name, 0); err != nil {
			return err
		}
		err = unix.Mknod(hidden, unix.S_IFCHR, 0)
	}
	if !errors.Is(err, unix.EEXIST) {
		return err
	}
	if kindOf(hidden) == unix.S_IFDIR {
		return setOpaque(hidden)
	}
	return nil
}

// setOpaque hides the content of a directory in lower layers.
func setOpaque(folder string) error {
	return unix.Setxattr(folder, "trusted.overlay.opaque", []byte("y"), 0)
}

// removed is the type that kindOf returns for a mark of overlayfs that hides a file in lower layers.
const removed = 1

// kindOf returns the file type in the format of Stat_t.Mode, or 0 if the file doesn't exist.
func kindOf(name string) uint32 {
	var status unix.Stat_t
	if err := unix.Lstat(name, &status); err != nil {
		return 0
	}
	kind := status.Mode & unix.S_IFMT
	if kind == unix.S_IFCHR && status.Rdev == 0 {
		return removed
	}
	return kind
}
