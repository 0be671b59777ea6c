package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/match"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// folder is a source of image files. An image is either an archive from `docker save`, named NAME.tar or NAME:TAG.tar,
// or a directory with this name in the OCI layout.
type folder string

func (f folder) reference(image string) (name.Reference, error) { return name.ParseReference(image) }

// fileName returns the name of an image file without a tag and an extension.
func fileName(wanted name.Reference) (string, error) {
	repository := strings.TrimPrefix(wanted.Context().RepositoryStr(), "library/")
	if wanted.Context().RegistryStr() != name.DefaultRegistry {
		repository = wanted.Context().Name()
	}
	if !filepath.IsLocal(repository) {
		return "", errors.New("the name refers to a path outside the image directory")
	}
	return repository, nil
}

func (f folder) find(_ context.Context, wanted name.Reference, _ keychain) (v1.Image, error) {
	stem, err := fileName(wanted)
	if err != nil {
		return nil, err
	}
	var tried []string
	for _, stem := range []string{stem + ":" + wanted.Identifier(), stem} {
		path := filepath.Join(string(f), stem)
		if _, err := os.Stat(path + ".tar"); err == nil {
			return fromArchive(path+".tar", wanted)
		}
		if _, err := os.Stat(filepath.Join(path, "oci-layout")); err == nil {
			return fromLayout(path, wanted)
		}
		tried = append(tried, path+".tar")
	}
	return nil, fmt.Errorf("found neither %s nor a directory in the OCI layout", strings.Join(tried, " nor "))
}

// hadoopFolder is a source of archives from `docker save` that the Hadoop client can read. Their names have no tag,
// because HDFS doesn't allow colons.
type hadoopFolder struct {
	uri string
	// copyFile copies a file from a URI to a path, and staging returns a new directory for it.
	copyFile func(ctx context.Context, uri, path string) error
	staging  func() (string, error)
}

func (f hadoopFolder) reference(image string) (name.Reference, error) {
	return folder("").reference(image)
}

func (f hadoopFolder) find(ctx context.Context, wanted name.Reference, _ keychain) (v1.Image, error) {
	stem, err := fileName(wanted)
	if err != nil {
		return nil, err
	}
	directory, err := f.staging()
	if err != nil {
		return nil, err
	}
	uri, path := strings.TrimRight(f.uri, "/")+"/"+stem+".tar", filepath.Join(directory, "image.tar")
	if err := f.copyFile(ctx, uri, path); err != nil {
		os.RemoveAll(directory)
		return nil, fmt.Errorf("copy %s: %w", uri, err)
	}
	image, err := fromArchive(path, wanted)
	if err != nil {
		os.RemoveAll(directory)
		return nil, fmt.Errorf("%s: %w", uri, err)
	}
	return copiedImage{image, directory}, nil
}

// copiedImage is an image in a temporary directory.
type copiedImage struct {
	v1.Image
	directory string
}

// closeImage deletes the temporary files of an image, if it has any.
func closeImage(image v1.Image) {
	if copied, ok := image.(copiedImage); ok {
		os.RemoveAll(copied.directory)
	}
}

func fromArchive(path string, wanted name.Reference) (v1.Image, error) {
	tag, ok := wanted.(name.Tag)
	if !ok {
		return nil, fmt.Errorf("images in %s can be selected only by tag, not by digest", path)
	}
	if image, err := tarball.ImageFromPath(path, &tag); err == nil {
		return image, nil
	}
	return tarball.ImageFromPath(path, nil) // Use the only image, regardless of its tag.
}

// refName is the annotation with the tag of an image in a layout.
const refName = "org.opencontainers.image.ref.name"

func fromLayout(path string, wanted name.Reference) (v1.Image, error) {
	index, err := layout.ImageIndexFromPath(path)
	if err != nil {
		return nil, err
	}
	found, err := search(index, func(d v1.Descriptor) bool {
		tag := d.Annotations[refName]
		return d.Digest.String() == wanted.Identifier() || tag == wanted.Identifier() || tag == wanted.String() || tag == wanted.Name()
	})
	if _, byTag := wanted.(name.Tag); err == nil && len(found) == 0 && byTag {
		found, err = search(index, func(d v1.Descriptor) bool { return d.Annotations[refName] == "" }) // the image without a tag
	}
	if err == nil && len(found) != 1 {
		err = fmt.Errorf("%s contains %d images with the tag %s for %s", path, len(found), wanted.Identifier(), platform)
	}
	if err != nil {
		return nil, err
	}
	return found[0], nil
}

// search finds images in an index. If an image exists for several platforms, it returns the one for this platform.
func search(index v1.ImageIndex, matches match.Matcher) ([]v1.Image, error) {
	images, err := partial.FindImages(index, func(d v1.Descriptor) bool { return matches(d) && matchesPlatform(d) })
	if err == nil && len(images) == 0 {
		images, err = partial.FindImages(index, matches)
	}
	if err != nil || len(images) > 0 {
		return images, err
	}
	indexes, err := partial.FindIndexes(index, matches)
	if err != nil {
		return nil, err
	}
	for _, inner := range indexes {
		found, err := partial.FindImages(inner, matchesPlatform)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 { // Like registries, use the first match. Others can require newer processors.
			images = append(images, found[0])
		}
	}
	return images, nil
}
