package image

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"

	"github.com/troupe-project/troupe/isolation/host"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// GarbageConfig is the value of --image_gc_config, in the format of Mesos. WatchInterval has no effect, because the
// disk is checked after each pull and every few seconds.
type GarbageConfig struct {
	DiskHeadroom  *float64        `json:"image_disk_headroom"`
	WatchInterval json.RawMessage `json:"image_disk_watch_interval"`
	// Excluded contains the names of images that are never removed.
	Excluded []string `json:"excluded_images"`
}

// ParseGarbageConfig parses --image_gc_config.
func ParseGarbageConfig(text string) (config GarbageConfig, err error) {
	if text == "" {
		return config, nil
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&config); err != nil {
		return config, fmt.Errorf(`expected JSON such as {"image_disk_headroom": 0.1, "excluded_images": ["alpine:3"]}: %w`, err)
	}
	if share := config.DiskHeadroom; share != nil && !(*share >= 0 && *share <= 1) {
		return config, fmt.Errorf("image_disk_headroom is %v: expected 0 to 1", *share)
	}
	for _, image := range config.Excluded {
		if _, err := name.ParseReference(image); err != nil {
			return config, fmt.Errorf("excluded_images: %w", err)
		}
	}
	return config, nil
}

// Prune removes all unused images, also needed ones, except those that the operator or the caller excludes. It waits until no image is
// being pulled.
func (s *Store) Prune(ctx context.Context, excluded []*mesos.Image) (err error) {
	names := slices.Clone(s.options.Collector.Excluded)
	for _, image := range excluded {
		names = append(names, image.GetDocker().GetName())
	}
	for _, image := range slices.DeleteFunc(s.unusedImages(nil), selector(s, names)) {
		err = cmp.Or(err, s.options.Collector.remove(ctx, image))
	}
	return err
}

// ImageDirectory implements Cache.
func (s *Store) ImageDirectory(context.Context) (string, error) { return s.options.Dir, nil }

// ImageKey implements Cache.
func (s *Store) ImageKey(image string) string {
	reference, err := s.reference(image)
	if err != nil {
		return ""
	}
	if digest, ok := reference.(name.Digest); ok {
		return digest.DigestStr()
	}
	return reference.Name()
}

// UnusedImages implements Cache.
func (s *Store) UnusedImages(context.Context) ([]Unused, error) { return s.unusedImages(nil), nil }

// storeInPull is the cache for a pull that has found the disk full. It keeps the layers of that pull.
type storeInPull struct {
	*Store
	layers []string
}

func (s storeInPull) UnusedImages(context.Context) ([]Unused, error) {
	return s.unusedImages(s.layers), nil
}

// unusedImages returns the images whose removal frees a layer. The records with the same digest are one image.
func (s *Store) unusedImages(keptLayers []string) (unused []Unused) {
	inUse, records := s.layersInUse(keptLayers), s.images()
	if len(s.orphanedLayers(inUse, records)) > 0 {
		unused = append(unused, Unused{Remove: func(ctx context.Context) error { return s.remove(ctx, "", keptLayers) }})
	}
	positions := map[string]int{}
	for _, r := range records {
		if r.isCoveredBy(inUse) {
			continue
		}
		at, known := positions[r.identity()]
		if !known {
			at, positions[r.identity()] = len(unused), len(unused)
			remove := func(ctx context.Context) error { return s.remove(ctx, r.identity(), keptLayers) }
			unused = append(unused, Unused{Keys: []string{r.identity()}, Remove: remove})
		}
		image := &unused[at]
		image.Name, image.Keys, image.Used = r.Name, append(image.Keys, r.Name), r.used // The last record has the latest use.
	}
	return unused
}

// remove removes the records with an identity, unless containers use the image, and then all layers that nothing needs. It waits until
// no image is being pulled.
func (s *Store) remove(ctx context.Context, identity string, keptLayers []string) error {
	if err := s.lockExclusively(ctx); err != nil {
		return err
	}
	defer s.using.Unlock()
	inUse := s.layersInUse(keptLayers)
	var remaining []stored
	for _, r := range s.images() {
		if r.identity() != identity || r.isCoveredBy(inUse) {
			remaining = append(remaining, r)
		} else if err := errors.Join(os.Remove(r.path), s.ledger.Forget(r.Name)); err != nil {
			return err
		}
	}
	s.released.Delete(identity)
	for _, layer := range s.orphanedLayers(inUse, remaining) {
		// Rename the layer first, because a directory with the name of a layer must be complete.
		removed := s.path(stagingFolder, "removed-"+rand.Text())
		if err := os.Rename(s.path(layersFolder, layer), removed); err != nil {
			return err
		}
		if err := os.RemoveAll(removed); err != nil {
			return err
		}
	}
	return nil
}

// lockExclusively locks s.using when no image is being pulled.
func (s *Store) lockExclusively(ctx context.Context) error {
	for !s.using.TryLock() { // A blocked call to Lock would prevent containers from starting.
		select {
		case <-time.After(pruneInterval):
		case <-ctx.Done():
			return fmt.Errorf("images are being pulled: %w", ctx.Err())
		}
	}
	return nil
}

// pruneInterval is the time between two attempts of lockExclusively.
const pruneInterval = 100 * time.Millisecond

// stored is a record with its path, and the time when a container last started or ended with the image. The agent forgets the ends
// when it restarts.
type stored struct {
	*record
	path string
	used time.Time
}

// identity is the same for all records of an image.
func (r stored) identity() string { return cmp.Or(r.Digest, r.Name) }

func (r stored) isCoveredBy(layers map[string]bool) bool {
	return !slices.ContainsFunc(r.Layers, func(layer string) bool { return !layers[layer] })
}

// images returns all stored images, least recently used first.
func (s *Store) images() []stored {
	var images []stored
	for _, path := range host.Glob(s.path(imagesFolder), "*") {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		found, err := readRecord(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil { // A damaged record can't be used.
			s.options.Log.Warn().Err(err).Msg("removing damaged record of an image")
			os.Remove(path)
			continue
		}
		ended, _ := s.released.Load(found.Digest)
		released, _ := ended.(time.Time)
		images = append(images, stored{found, path, slices.MaxFunc([]time.Time{info.ModTime(), released}, time.Time.Compare)})
	}
	slices.SortFunc(images, func(a, b stored) int { return a.used.Compare(b.used) })
	return images
}

// layersInUse returns the layers that are linked in the roots of containers, and the kept ones.
func (s *Store) layersInUse(kept []string) map[string]bool {
	inUse := map[string]bool{}
	for _, layer := range kept {
		inUse[layer] = true
	}
	for _, link := range host.Glob(s.path(rootsFolder), "*/*/*") {
		if layer, err := os.Readlink(link); err == nil && filepath.Base(link) != digestLink {
			inUse[filepath.Base(layer)] = true
		}
	}
	return inUse
}

// orphanedLayers returns the layers that neither a container nor an image uses.
func (s *Store) orphanedLayers(inUse map[string]bool, images []stored) (orphaned []string) {
	needed := maps.Clone(inUse)
	for _, image := range images {
		for _, layer := range image.Layers {
			needed[layer] = true
		}
	}
	entries, _ := os.ReadDir(s.path(layersFolder))
	for _, entry := range entries {
		if !needed[entry.Name()] {
			orphaned = append(orphaned, entry.Name())
		}
	}
	return orphaned
}
