package image

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/cpu"
)

// platform is the platform of images that exist for several platforms.
var platform = v1.Platform{OS: "linux", Architecture: runtime.GOARCH}

// amd64Level is the highest variant of amd64 that the processor supports.
var amd64Level = func() int {
	switch x := cpu.X86; {
	case !(x.HasCX16 && x.HasPOPCNT && x.HasSSE3 && x.HasSSSE3 && x.HasSSE41 && x.HasSSE42):
		return 1
	case !(x.HasAVX && x.HasAVX2 && x.HasBMI1 && x.HasBMI2 && x.HasFMA):
		return 2
	case !(x.HasAVX512F && x.HasAVX512BW && x.HasAVX512CD && x.HasAVX512DQ && x.HasAVX512VL):
		return 3
	}
	return 4
}()

// matchesPlatform reports whether this host can run an image. It ignores the variants of other architectures than amd64,
// because tools specify arm64 with and without v8.
func matchesPlatform(d v1.Descriptor) bool {
	if d.Platform == nil || !d.Platform.Satisfies(platform) {
		return false
	}
	level, _ := strconv.Atoi(strings.TrimPrefix(d.Platform.Variant, "v"))
	return platform.Architecture != "amd64" || level <= amd64Level
}

// maxNesting limits the depth of indexes in indexes.
const maxNesting = 4

// imageForPlatform returns the first image of an index that this host can run, or else emulate.
func imageForPlatform(index v1.ImageIndex, depth int) (v1.Image, error) {
	manifest, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(manifest.Manifests, func(d v1.Descriptor) bool { return d.Platform == nil || matchesPlatform(d) })
	if at < 0 {
		at = slices.IndexFunc(manifest.Manifests, func(d v1.Descriptor) bool {
			return d.Platform.OS == platform.OS && isEmulated(d.Platform.Architecture)
		})
	}
	if at < 0 {
		var others []string
		for _, image := range manifest.Manifests {
			if image.Platform.OS != "unknown" { // Attestations have this platform.
				others = append(others, image.Platform.String())
			}
		}
		return nil, fmt.Errorf("the image doesn't exist for %s, but for %s", platform, strings.Join(others, ", "))
	}
	chosen := manifest.Manifests[at]
	if !chosen.MediaType.IsIndex() {
		return index.Image(chosen.Digest)
	}
	if depth == maxNesting {
		return nil, fmt.Errorf("indexes nested more than %d levels", maxNesting)
	}
	inner, err := index.ImageIndex(chosen.Digest)
	if err != nil {
		return nil, err
	}
	return imageForPlatform(inner, depth+1)
}
