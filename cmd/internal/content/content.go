// Package content packs a file or folder of a project as a content image; see images.ContentLabel.
//
//	files, err := content.List("/home/eve/shop/site")
//	image, err := files.Pack(nil) // image.Digest() names it, and image.WriteLayer provides its layer.
//
// The digest depends only on names, contents, links, and whether files are executable. It must be the same in each checkout and in later
// versions, because another digest restarts services. For this reason, the layer isn't compressed.
package content

import (
	"archive/tar"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/images"
)

// Files is the listing of a file or folder.
type Files struct {
	// OmitsGit means that the folder contains a .git, which is not listed. It differs in each checkout, and can contain credentials.
	OmitsGit bool
	root     string
	entries  map[string]tar.Header // by the path in the layer
}

// List reads the names in a file or folder. Its error completes a sentence that begins with the path.
func List(source string) (Files, error) {
	root, err := filepath.EvalSymlinks(source)
	if errors.Is(err, fs.ErrNotExist) {
		return Files{}, errors.New("doesn't exist")
	} else if err != nil {
		return Files{}, fmt.Errorf("can't be read: %w", err)
	}
	files, size, isEmpty := Files{root: root, entries: map[string]tar.Header{}}, int64(0), true
	err = filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("can't be read: %w", err)
		}
		if entry.Name() == ".git" && file != root {
			if files.OmitsGit = true; entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		header, err := headerOf(file, entry)
		if err != nil {
			return fmt.Errorf("can't be copied: %w", err)
		}
		if size += header.Size; size > images.MaxContentBytes {
			return fmt.Errorf("exceeds %d MB", images.MaxContentBytes>>20)
		}
		name, err := filepath.Rel(root, file)
		files.entries[path.Join(images.ContentPath, filepath.ToSlash(name))] = header
		isEmpty = isEmpty && entry.IsDir()
		return err
	})
	if err == nil && isEmpty {
		err = errors.New("has no files")
	}
	return files, err
}

// The user of a container is unknown, so all users can read the files.
var folder, emptyFile = tar.Header{Typeflag: tar.TypeDir, Mode: 0o755}, tar.Header{Typeflag: tar.TypeReg, Mode: 0o644}

func headerOf(file string, entry fs.DirEntry) (tar.Header, error) {
	switch info, err := entry.Info(); {
	case err != nil:
		return tar.Header{}, err
	case strings.HasPrefix(entry.Name(), ".wh."):
		return tar.Header{}, fmt.Errorf("the name of %s marks a deleted file in images", file)
	case info.IsDir():
		return folder, nil
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := os.Readlink(file)
		return tar.Header{Typeflag: tar.TypeSymlink, Mode: 0o777, Linkname: filepath.ToSlash(target)}, err
	case !info.Mode().IsRegular():
		return tar.Header{}, fmt.Errorf("%s is a socket, pipe or device", file)
	case info.Mode()&0o100 != 0:
		return tar.Header{Typeflag: tar.TypeReg, Mode: 0o755, Size: info.Size()}, nil
	default:
		return tar.Header{Typeflag: tar.TypeReg, Mode: 0o644, Size: info.Size()}, nil
	}
}

// MountPoint is a clean, relative path in the folder at which a container has another mount. It must exist in the read-only image.
type MountPoint struct {
	Path   string
	IsFile bool
}

// Image is a content image. Its layer stays in the files.
type Image struct {
	Manifest, Config []byte
	LayerDigest      string
	LayerSize        int64
	files            Files
}

// The image has no architecture, so that it suits all hosts.
const (
	configFormat   = `{"architecture":"","os":"linux","config":{"Labels":{%q:%q}},"rootfs":{"type":"layers","diff_ids":[%q]}}`
	manifestFormat = `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",` +
		`"config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":"sha256:%x","size":%d},` +
		`"layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar","digest":%q,"size":%d}]}`
)

// Pack reads the files, and returns their image.
func (f Files) Pack(points []MountPoint) (image Image, err error) {
	f.entries = maps.Clone(f.entries)
	for _, point := range points {
		f.addMountPoint(point)
	}
	image.files = f
	if image.LayerDigest, image.LayerSize, err = f.write(io.Discard); err != nil {
		return Image{}, err
	}
	image.Config = fmt.Appendf(nil, configFormat, images.ContentLabel, images.ContentFormat, image.LayerDigest)
	image.Manifest = fmt.Appendf(nil, manifestFormat, sha256.Sum256(image.Config), len(image.Config), image.LayerDigest, image.LayerSize)
	return image, nil
}

// addMountPoint adds the missing parts of a path, up to the first link or file.
func (f Files) addMountPoint(point MountPoint) {
	name := images.ContentPath
	for part := range strings.SplitSeq(point.Path, "/") {
		if f.entries[name].Typeflag != tar.TypeDir {
			return
		}
		name = path.Join(name, part)
		switch _, exists := f.entries[name]; {
		case exists:
		case point.IsFile && name == path.Join(images.ContentPath, point.Path):
			f.entries[name] = emptyFile
		default:
			f.entries[name] = folder
		}
	}
}

// Digest returns the digest of the manifest.
func (i Image) Digest() string { return fmt.Sprintf("sha256:%x", sha256.Sum256(i.Manifest)) }

// WriteLayer reads the files again. It fails if they have changed since Pack.
func (i Image) WriteLayer(to io.Writer) error {
	digest, _, err := i.files.write(to)
	if err == nil && digest != i.LayerDigest {
		return changedError(i.files.root)
	}
	return err
}

func changedError(file string) error {
	return fmt.Errorf("%s changed while it was read; run the command again", file)
}

type byteCounter int64

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}

func (f Files) write(to io.Writer) (digest string, size int64, err error) {
	sum, written := sha256.New(), byteCounter(0)
	layer := tar.NewWriter(io.MultiWriter(to, sum, &written))
	if err := layer.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{images.UndatedRecord: "true"}}); err != nil {
		return "", 0, err
	}
	for _, name := range slices.Sorted(maps.Keys(f.entries)) {
		header := f.entries[name]
		header.Name = name
		if err = layer.WriteHeader(&header); err == nil && header.Size > 0 {
			err = copyFile(layer, filepath.Join(f.root, strings.TrimPrefix(name, images.ContentPath)), header.Size)
		}
		if err != nil {
			return "", 0, err
		}
	}
	err = layer.Close()
	return fmt.Sprintf("sha256:%x", sum.Sum(nil)), int64(written), err
}

func copyFile(to *tar.Writer, name string, size int64) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	copied, err := io.Copy(to, file)
	if errors.Is(err, tar.ErrWriteTooLong) || err == nil && copied < size {
		return changedError(name)
	}
	return err
}
