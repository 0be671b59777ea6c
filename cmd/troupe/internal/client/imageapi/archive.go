package imageapi

import (
	"archive/tar"
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// archive contains the files in the output of `docker save`, or in a tar file with an OCI layout, by name. Reading its table of
// contents skips their data, so a layer that the cluster has is never read.
type archive map[string]*io.SectionReader

// maxDocument limits manifests and configurations, in bytes.
const maxDocument = 8 << 20

var errNoArchive = errors.New("expected the output of `docker save`, or a tar file with an OCI layout")

func readArchive(file *os.File) (archive, error) {
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	files, links := archive{}, map[string]string{}
	for entries := tar.NewReader(file); ; {
		header, err := entries.Next()
		switch {
		case err == io.EOF:
			for name, target := range links { // Docker stores equal layers once.
				files[name] = files[target]
			}
			return files, nil
		case err != nil && len(files) == 0:
			return nil, errNoArchive
		case err != nil:
			return nil, fmt.Errorf("the archive is incomplete or damaged: %w", err)
		}
		switch name := path.Clean(header.Name); header.Typeflag {
		case tar.TypeSymlink:
			links[name] = path.Join(path.Dir(name), header.Linkname)
		case tar.TypeLink:
			links[name] = path.Clean(header.Linkname)
		case tar.TypeReg:
			offset, err := file.Seek(0, io.SeekCurrent)
			if err != nil {
				return nil, err
			}
			files[name] = io.NewSectionReader(file, offset, header.Size)
		}
	}
}

// open returns a new reader for a file.
func (a archive) open(name string) (*io.SectionReader, error) {
	if file := a[path.Clean(name)]; file != nil {
		return io.NewSectionReader(file, 0, file.Size()), nil
	}
	return nil, fmt.Errorf("%q in the archive: %w", name, fs.ErrNotExist)
}

// decode reads a JSON file, and also returns its content.
func (a archive) decode(name string, into any) ([]byte, error) {
	file, err := a.open(name)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(file, maxDocument))
	if err == nil {
		err = json.Unmarshal(content, into)
	}
	if digest, isNamed := digestInName(name); err == nil && isNamed && digest != digestOf(content) {
		err = errDamaged
	}
	if err != nil {
		return nil, fmt.Errorf("%q in the archive: %w", name, err)
	}
	return content, nil
}

var errDamaged = errors.New("its content doesn't match its digest; save the image again")

// digestInName returns the digest of a file such as blobs/sha256/HEX or HEX.tar.gz.
func digestInName(name string) (digest v1.Hash, found bool) {
	hex, _, _ := strings.Cut(strings.TrimPrefix(path.Base(name), "sha256:"), ".")
	digest, err := v1.NewHash("sha256:" + hex)
	return digest, err == nil
}

func digestOf(content []byte) v1.Hash {
	digest, _, _ := v1.SHA256(bytes.NewReader(content)) // The reader can't fail.
	return digest
}

// savedImage is an image in an archive. Its exported fields are those of Docker's manifest.json.
type savedImage struct {
	// Config and Layers are names of files.
	Config   string
	Layers   []string
	RepoTags []string

	rawConfig []byte
	config    v1.ConfigFile
}

// images returns the images of both formats, without attestations. An archive can have both formats at once.
func (a archive) images() (distinct []savedImage, err error) {
	var all []savedImage
	if _, err := a.decode("manifest.json", &all); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	seen := map[string]bool{}
	for queue := []string{"index.json"}; len(queue) > 0; queue = queue[1:] {
		if seen[queue[0]] || a[queue[0]] == nil { // An index also lists the platforms that weren't saved.
			continue
		}
		seen[queue[0]] = true
		var document struct {
			Config            v1.Descriptor
			Manifests, Layers []v1.Descriptor
		}
		if _, err := a.decode(queue[0], &document); err != nil {
			return nil, err
		}
		queue = append(queue, blobNames(document.Manifests...)...)
		if config := blobNames(document.Config)[0]; document.Config.MediaType.IsConfig() && a[config] != nil {
			all = append(all, savedImage{Config: config, Layers: blobNames(document.Layers...)})
		}
	}
	for _, one := range all {
		if one.rawConfig, err = a.decode(one.Config, &one.config); err != nil {
			return nil, err
		}
		isSame := func(other savedImage) bool { return bytes.Equal(one.rawConfig, other.rawConfig) }
		if one.config.OS != "unknown" && !slices.ContainsFunc(distinct, isSame) {
			distinct = append(distinct, one)
		}
	}
	return distinct, nil
}

func blobNames(blobs ...v1.Descriptor) (names []string) {
	for _, blob := range blobs {
		names = append(names, path.Join("blobs", blob.Digest.Algorithm, blob.Digest.Hex))
	}
	return names
}

// image returns the only image for a platform, or of several the one with a name, REPOSITORY:TAG. An empty platform matches all.
func (a archive) image(platform v1.Platform, name string) (savedImage, error) {
	all, err := a.images()
	if err != nil {
		return savedImage{}, err
	}
	suitable := slices.DeleteFunc(slices.Clone(all), func(one savedImage) bool { return !runsOn(&one.config, platform) })
	if named := slices.DeleteFunc(slices.Clone(suitable), func(one savedImage) bool { return !one.hasName(name) }); len(named) > 0 {
		suitable = named
	}
	switch {
	case len(all) == 0:
		return savedImage{}, errNoArchive
	case len(suitable) == 0:
		return savedImage{}, fmt.Errorf("the image is for %q, not for %s; build it for that platform, or set --platform=%[1]q", all[0].config.Platform(), platform)
	case slices.ContainsFunc(suitable, func(one savedImage) bool { return !runsOn(&one.config, platformOf(&suitable[0].config)) }):
		return savedImage{}, fmt.Errorf("the archive has %d images; save only one, or choose one with --platform", len(suitable))
	case len(suitable) > 1:
		return savedImage{}, fmt.Errorf("the archive has %d images for %s; save only one, or tag one as %s before you save them", len(suitable), platform, name)
	case len(suitable[0].Layers) != len(suitable[0].config.RootFS.DiffIDs):
		return savedImage{}, errors.New("the image's manifest and configuration have different numbers of layers; save the image again")
	}
	return suitable[0], nil
}

// hasName reports whether the image was saved with a name. Podman adds a host to local names.
func (s savedImage) hasName(name string) bool {
	return slices.Contains(s.RepoTags, name) || slices.Contains(s.RepoTags, "localhost/"+name)
}

func platformOf(config *v1.ConfigFile) v1.Platform {
	return v1.Platform{OS: config.OS, Architecture: config.Architecture, Variant: config.Variant}
}

// runsOn compares the parts that both platforms have.
func runsOn(config *v1.ConfigFile, platform v1.Platform) bool {
	match := func(a, b string) bool { return a == b || a == "" || b == "" }
	return match(config.OS, platform.OS) && match(config.Architecture, platform.Architecture) && match(config.Variant, platform.Variant)
}

// decompress returns the content of a tar file that may be compressed, and the media type of such a layer.
func decompress(file io.Reader) (io.ReadCloser, types.MediaType, error) {
	buffered := bufio.NewReaderSize(file, 256<<10)
	switch magic, _ := buffered.Peek(4); { // A shorter file isn't compressed.
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		plain, err := gzip.NewReader(buffered)
		return plain, types.OCILayer, err
	case string(magic) == "\x28\xb5\x2f\xfd":
		plain, err := zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1))
		return plain.IOReadCloser(), types.OCILayerZStd, err
	}
	return io.NopCloser(buffered), types.OCIUncompressedLayer, nil
}
