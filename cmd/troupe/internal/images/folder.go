package images

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/images"
)

// uploadPath is the path of an added folder, and the working directory of its image.
const uploadPath = "/upload"

// AddFolder stores a pushed image with a folder as a further layer, and returns the name of the result. That has no tag, so it is
// removed after its last use. It has its own repository in the same group, so that it doesn't count as a version of the base.
func AddFolder(ctx context.Context, leader cli.Endpoint, base, folder string) (string, error) {
	name, err := images.Parse(base)
	if err != nil || !images.IsPushed(base) {
		return "", fmt.Errorf("requires an --image such as %s/lab/train:3; store one with `troupe image push`", images.Host)
	}
	image := repository{leader, name.Repository}.image(ctx, name.Reference())
	if image.rawManifest == nil {
		return "", fmt.Errorf("can't read %s as an image for one platform; see `troupe image list`", name)
	}
	var temporary scratch
	defer temporary.close()
	layer, digest, diffID, err := folderLayer(ctx, folder, &temporary)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", folder, err)
	}
	config, manifest, err := image.withLayer(v1.Descriptor{Digest: digest, Size: layer.Size()}, diffID)
	if err != nil {
		return "", err
	}
	to, shown := repository{leader, name.Repository + "-upload"}, &progress{}
	defer cli.ShowActivity(func() string { return fmt.Sprintf("uploading %s: %s", cli.Printable(folder), shown) })()
	if err := to.putBlob(ctx, digest, layer, shown); err != nil {
		return "", err
	}
	if err := to.putBlob(ctx, digestOf(config), io.NewSectionReader(bytes.NewReader(config), 0, int64(len(config))), shown); err != nil {
		return "", err
	}
	result := images.Name{Repository: to.name, Digest: digestOf(manifest).String()}
	return result.String(), to.putManifest(ctx, result.Digest, cmp.Or(image.manifest.MediaType, types.OCIManifestSchema1), manifest)
}

// withLayer returns the documents of the image with an uploaded folder.
func (image storedImage) withLayer(layer v1.Descriptor, diffID v1.Hash) (config, manifest []byte, err error) {
	if layer.MediaType = types.OCILayer; image.manifest.MediaType == types.DockerManifestSchema2 {
		layer.MediaType = types.DockerLayer
	}
	image.config.RootFS.DiffIDs = append(image.config.RootFS.DiffIDs, diffID)
	image.config.Config.WorkingDir, image.config.History = uploadPath, nil
	if config, err = json.Marshal(image.config); err != nil {
		return nil, nil, err
	}
	image.manifest.Config = v1.Descriptor{MediaType: image.manifest.Config.MediaType, Digest: digestOf(config), Size: int64(len(config))}
	image.manifest.Layers = append(image.manifest.Layers, layer)
	manifest, err = json.Marshal(image.manifest)
	return config, manifest, err
}

func folderLayer(ctx context.Context, folder string, temporary *scratch) (layer *io.SectionReader, digest, diffID v1.Hash, err error) {
	plain, err := temporary.create()
	if err == nil {
		err = writeFolder(ctx, tar.NewWriter(plain), os.DirFS(folder))
	}
	if err == nil {
		diffID, _, err = v1.SHA256(io.NewSectionReader(plain, 0, math.MaxInt64))
	}
	if err == nil {
		layer, digest, err = compress(cancelable{ctx, io.NewSectionReader(plain, 0, math.MaxInt64)}, diffID, temporary)
	}
	return layer, digest, diffID, err
}

// writeFolder omits .git. The user of the image is unknown, so all users get the owner's permissions.
func writeFolder(ctx context.Context, out *tar.Writer, folder fs.FS) error {
	err := fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && entry.Name() == ".git" {
			return cmp.Or(err, fs.SkipDir)
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		header := &tar.Header{Name: path.Join(uploadPath[1:], name), Mode: int64(info.Mode().Perm()>>6) * 0o111, ModTime: info.ModTime()}
		switch entry.Type() {
		case fs.ModeDir:
			header.Typeflag = tar.TypeDir
		case fs.ModeSymlink:
			header.Typeflag = tar.TypeSymlink
			header.Linkname, err = fs.ReadLink(folder, name)
		case 0:
			header.Typeflag, header.Size = tar.TypeReg, info.Size()
		default:
			return fmt.Errorf("%s is not a file, a folder or a link", cli.Printable(name))
		}
		if err = cmp.Or(err, out.WriteHeader(header)); err != nil || header.Size == 0 {
			return err
		}
		file, err := folder.Open(name)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = io.CopyN(out, cancelable{ctx, file}, header.Size)
		return err
	})
	return cmp.Or(err, out.Close())
}
