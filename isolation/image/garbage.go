package image

import (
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

// freeSpace removes unused images while the free disk space is below the limit. It does nothing while an image is being
// pulled.
func (s *Store) freeSpace() {
	if s.hasFreeSpace() || !s.using.TryLock() {
		return
	}
	defer s.using.Unlock()
	if err := s.collect(s.options.Excluded, s.hasFreeSpace); err != nil {
		s.options.Log.Error().Err(err).Msg("failed to remove images, and the disk is nearly full")
	}
}

// Prune removes all unused images except those that the operator or the caller excludes. It waits until no image is
// being pulled.
func (s *Store) Prune(ctx context.Context, excluded []*mesos.Image) error {
	for !s.using.TryLock() { // A blocked call to Lock would prevent containers from starting.
		select {
		case <-time.After(pruneInterval):
		case <-ctx.Done():
			return fmt.Errorf("images are being pulled: %w", ctx.Err())
		}
	}
	defer s.using.Unlock()
	names := slices.Clone(s.options.Excluded)
	for _, image := range excluded {
		names = append(names, image.GetDocker().GetName())
	}
	return s.collect(names, func() bool { return false })
}

// pruneInterval is the time between two attempts of Prune.
const pruneInterval = 100 * time.Millisecond

// collect removes unused images, least recently used first, until enough returns true.
func (s *Store) collect(excluded []string, enough func() bool) error {
	kept := map[string]bool{}
	for _, image := range excluded {
		reference, err := s.source.reference(image)
		if err != nil {
			return err
		}
		kept[reference.Name()] = true
	}
	inUse := s.layersInUse()
	unused := func(layer string) bool { return !inUse[layer] }
	images := s.images()
	for {
		s.sweep(inUse, images)
		next := slices.IndexFunc(images, func(i stored) bool { return !kept[i.Name] && slices.ContainsFunc(i.Layers, unused) })
		if next < 0 || enough() {
			return nil
		}
		s.options.Log.Info().Str("image", images[next].Name).Msg("removing unused image")
		if err := errors.Join(os.Remove(images[next].path), s.ledger.Forget(images[next].Name)); err != nil {
			return err
		}
		images = slices.Delete(images, next, next+1)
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
		images = append(images, stored{found, path, info.ModTime()})
	}
	slices.SortFunc(images, func(a, b stored) int { return a.used.Compare(b.used) })
	return images
}

// layersInUse returns the layers that are linked in the roots of containers.
func (s *Store) layersInUse() map[string]bool {
	inUse := map[string]bool{}
	for _, link := range host.Glob(s.path(rootsFolder), "*/*/*") {
		if layer, err := os.Readlink(link); err == nil {
			inUse[filepath.Base(layer)] = true
		}
	}
	return inUse
}

// sweep removes the layers that neither a container nor an image uses.
func (s *Store) sweep(inUse map[string]bool, images []stored) {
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
	}
}
