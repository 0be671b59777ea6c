package image

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/internal/untar"
	"github.com/troupe-project/troupe/messages/images"
)

func isContent(config v1.Config) bool {
	return config.Labels[images.ContentLabel] == images.ContentFormat
}

// UnpackContent creates a folder with the files of a content image. A Docker engine can safely mount images.ContentPath in it: that is
// never a link, and contains no devices or setuid programs. Meanwhile, the files are in a folder whose name has an additional extension.
func (m Masters) UnpackContent(ctx context.Context, wanted images.Name, folder string) error {
	image, err := m.Find(ctx, wanted)
	if err != nil {
		return err
	}
	config, err1 := image.ConfigFile()
	layers, err2 := image.Layers()
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	if !isContent(config.Config) || len(layers) != 1 || len(config.RootFS.DiffIDs) != 1 {
		return errors.New("a Docker engine can mount only the images that `troupe apply` makes from the files of a project")
	}
	layer, err := layers[0].Uncompressed()
	if err != nil {
		return err
	}
	defer layer.Close()
	staged, err := os.MkdirTemp(filepath.Dir(folder), filepath.Base(folder)+".")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staged)
	sum := sha256.New()
	if err := unpackContent(io.TeeReader(layer, sum), staged); err != nil {
		return err
	}
	if err := cmp.Or(compareDigest(sum.Sum(nil), config.RootFS.DiffIDs[0]), syncFileSystem(staged)); err != nil {
		return err
	}
	if err := os.Rename(staged, folder); !errors.Is(err, os.ErrExist) { // Another container can have been faster.
		return err
	}
	return nil
}

// unpackContent reads a layer to its end. Unlike unpackLayer, it doesn't require root.
func unpackContent(layer io.Reader, folder string) error {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer root.Close()
	var size int64
	err = untar.Each(layer, func(header *tar.Header, content io.Reader) error {
		if header.Size < 0 || header.Size > images.MaxContentBytes-size {
			return fmt.Errorf("its files exceed %d MB", images.MaxContentBytes>>20)
		}
		size += header.Size
		return createContent(root, header, content)
	})
	if err != nil {
		return err
	}
	if info, err := root.Lstat(images.ContentPath); err != nil || info.Mode().Type() == os.ModeSymlink {
		return fmt.Errorf("it has no file or folder /%s", images.ContentPath)
	}
	_, err = io.Copy(io.Discard, layer)
	return err
}

func createContent(root *os.Root, header *tar.Header, content io.Reader) error {
	switch name := filepath.Clean(header.Name); header.Typeflag {
	case tar.TypeXGlobalHeader:
		return nil
	case tar.TypeSymlink:
		return root.Symlink(header.Linkname, name)
	case tar.TypeDir:
		return cmp.Or(root.Mkdir(name, 0o755), root.Chmod(name, 0o755)) // regardless of the umask
	case tar.TypeReg:
		file, err := root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(file, content)
		return cmp.Or(err, file.Chmod(os.FileMode(header.Mode)&0o755), file.Close())
	}
	return errors.New("expected a file, a folder or a symbolic link")
}
