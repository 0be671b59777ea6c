package image

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"

	"github.com/troupe-project/troupe/isolation/host"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// GarbageConfig is the value of --image_gc_config, in the format of Mesos. WatchInterval has no effect, because the
// disk is checked before each pull.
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

// restartTime is how long the image of a terminated container is kept for the next one, unless a pull needs the space. The
// registry may no longer have it. This is twice the default limit of Marathon's backoff.
const restartTime = 10 * time.Minute

// freeSpace removes unused images while the free disk space is below the limit. It does nothing while an image is being
// pulled.
func (s *Store) freeSpace() {
	if s.hasFreeSpace() || !s.using.TryLock() {
		return
	}
	defer s.using.Unlock()
	enough := func(next []stored) bool { return s.hasFreeSpace() || time.Since(next[0].released) < restartTime }
	if _, err := s.collect(s.options.Excluded, nil, enough); err != nil {
		s.options.Log.Error().Err(err).Msg("failed to remove images, and the disk is nearly full")
	}
}

// Prune removes all unused images except those that the operator or the caller excludes. It waits until no image is
// being pulled.
func (s *Store) Prune(ctx context.Context, excluded []*mesos.Image) error {
	if err := s.lockExclusively(ctx); err != nil {
		return err
	}
	defer s.using.Unlock()
	names := slices.Clone(s.options.Excluded)
	for _, image := range excluded {
		names = append(names, image.GetDocker().GetName())
	}
	_, err := s.collect(names, nil, func([]stored) bool { return false })
	return err
}

// makeRoom removes the older half of the unused images for a pull with these layers, and reports whether it has removed
// anything. The size of the unpacked layers is unknown; halving needs few attempts, and keeps images for rollbacks.
func (s *Store) makeRoom(ctx context.Context, layers []string) bool {
	if s.lockExclusively(ctx) != nil {
		return false
	}
	defer s.using.Unlock()
	s.deleteRemoved()
	unused := 0
	removed, err := s.collect(s.options.Excluded, layers, func(next []stored) bool {
		unused = max(unused, len(next))
		return len(next) <= unused/2
	})
	if err != nil {
		s.options.Log.Error().Err(err).Msg("failed to remove images, and the disk is full")
	}
	return removed > 0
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

// collect removes unused images, least recently used first, until enough returns true for the remaining ones. It keeps the
// needed layers, and returns the number of images and layers that it has removed.
func (s *Store) collect(excluded, needed []string, enough func(unused []stored) bool) (removed int, err error) {
	kept := map[string]bool{}
	for _, image := range excluded {
		reference, err := s.reference(image)
		if err != nil {
			return 0, err
		}
		kept[reference.Name()] = true
	}
	inUse := s.layersInUse()
	for _, layer := range needed {
		inUse[layer] = true
	}
	images := s.images()
	unused := slices.DeleteFunc(slices.Clone(images), func(i stored) bool {
		return kept[i.Name] || !slices.ContainsFunc(i.Layers, func(layer string) bool { return !inUse[layer] })
	})
	for ; ; unused = unused[1:] {
		if removed += s.sweep(inUse, images); len(unused) == 0 || enough(unused) {
			return removed, nil
		}
		next := unused[0]
		s.options.Log.Info().Str("image", next.Name).Msg("removing unused image")
		if err := errors.Join(os.Remove(next.path), s.ledger.Forget(next.Name)); err != nil {
			return removed, err
		}
		s.released.Delete(next.Digest)
		images, removed = slices.DeleteFunc(images, func(i stored) bool { return i.path == next.path }), removed+1
	}
}

func (s *Store) hasFreeSpace() bool {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(s.options.Dir, &disk); err != nil || disk.Blocks == 0 {
		return true
	}
	return float64(disk.Bavail)/float64(disk.Blocks) >= s.options.DiskHeadroom
}

// stored is a stored image with the path of its record and the time of its last use.
type stored struct {
	*record
	path string
	used time.Time
	// released is when its last container ended; zero if that was before the start of the agent.
	released time.Time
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
		if err != nil { // A damaged record can't be used.
			s.options.Log.Warn().Err(err).Msg("removing damaged record of an image")
			os.Remove(path)
			continue
		}
		ended, _ := s.released.Load(found.Digest)
		released, _ := ended.(time.Time)
		images = append(images, stored{found, path, info.ModTime(), released})
	}
	slices.SortFunc(images, func(a, b stored) int { return cmp.Or(a.released.Compare(b.released), a.used.Compare(b.used)) })
	return images
}

// layersInUse returns the layers that are linked in the roots of containers.
func (s *Store) layersInUse() map[string]bool {
	inUse := map[string]bool{}
	for _, link := range host.Glob(s.path(rootsFolder), "*/*/*") {
		if layer, err := os.Readlink(link); err == nil && filepath.Base(link) != digestLink {
			inUse[filepath.Base(layer)] = true
		}
	}
	return inUse
}

// sweep removes the layers that neither a container nor an image uses, and returns their number.
func (s *Store) sweep(inUse map[string]bool, images []stored) (count int) {
	needed := maps.Clone(inUse)
	for _, image := range images {
		for _, layer := range image.Layers {
			needed[layer] = true
		}
	}
	entries, _ := os.ReadDir(s.path(layersFolder))
	for _, entry := range entries {
		layer := entry.Name()
		if needed[layer] {
			continue
		}
		// Rename the layer first, because a directory with the name of a layer must be complete.
		removed := s.path(stagingFolder, layer)
		if err := os.Rename(s.path(layersFolder, layer), removed); err != nil {
			s.options.Log.Error().Err(err).Msg("failed to remove layer")
			continue
		}
		os.RemoveAll(removed)
		count++
	}
	return count
}
