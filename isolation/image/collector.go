package image

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
)

// Cache contains the pulled images of the built-in engine or of the Docker engine.
type Cache interface {
	// ImageDirectory returns a directory on the disk with the images.
	ImageDirectory(context.Context) (string, error)
	// UnusedImages returns the images that the agent has pulled, and that no container uses.
	UnusedImages(context.Context) ([]Unused, error)
	// ImageKey converts the image of a task to the form of Unused.Keys; empty if it is invalid.
	ImageKey(image string) string
}

// Unused is an image that a Collector may remove.
type Unused struct {
	// Name is a full name; empty for the remains of a failed pull.
	Name string
	// Keys contains the full names and the digests that select the image.
	Keys []string
	// Used is the time when a container last started or ended with the image.
	Used time.Time
	// Remove has no effect if a container has begun to use the image.
	Remove func(context.Context) error
}

// Collector decides which unused images are removed from a Cache, and when. It removes the least recently used first, and those that
// frameworks need after all others. The zero value removes images only on request. Its methods are safe for concurrent use.
type Collector struct {
	// Headroom is the free fraction of a disk below which images are removed.
	Headroom float64
	// Excluded contains the names of images that are never removed.
	Excluded []string
	// FindNeeded returns the images with which frameworks may launch tasks without a new deployment. If it returns an error or is nil,
	// all images count as needed.
	FindNeeded func(context.Context) ([]string, error)
	Log        zerolog.Logger

	freeShare func(directory string) float64 // replaces freeShare in tests
}

const (
	// neededMargin is the part of the headroom that needed images may occupy.
	neededMargin = 0.03
	// restartTime is how long a needed image is kept after its use, unless a pull needs the space. The registry may no longer have it.
	// This is twice the default limit of Marathon's backoff.
	restartTime = 10 * time.Minute
)

// ErrNeedsPending is the error of FindNeeded if it expects to know the images soon. FreeSpace then removes nothing.
var ErrNeedsPending = errors.New("the leading master hasn't reported which images are needed")

// candidate is an unused image that isn't excluded.
type candidate struct {
	Unused
	isNeeded bool
}

// candidates returns the images in the order of their removal. unknown is the error of FindNeeded.
func (c *Collector) candidates(ctx context.Context, cache Cache) (list []candidate, unknown, err error) {
	unused, err := cache.UnusedImages(ctx)
	if unused = slices.DeleteFunc(unused, selector(cache, c.Excluded)); err != nil || len(unused) == 0 {
		return nil, nil, err
	}
	isNeeded := func(Unused) bool { return true }
	if c.FindNeeded != nil {
		var needed []string
		if needed, unknown = c.FindNeeded(ctx); unknown == nil {
			isNeeded = selector(cache, needed)
		}
	}
	slices.SortStableFunc(unused, func(a, b Unused) int { return a.Used.Compare(b.Used) })
	var last []candidate
	for _, image := range unused {
		if image.Name != "" && isNeeded(image) {
			last = append(last, candidate{image, true})
		} else {
			list = append(list, candidate{image, false})
		}
	}
	return append(list, last...), unknown, nil
}

// selector returns a function that reports whether one of the names selects an image.
func selector(cache Cache, names []string) func(Unused) bool {
	keys := map[string]bool{}
	for _, name := range names {
		keys[cache.ImageKey(name)] = true
	}
	return func(image Unused) bool {
		return slices.ContainsFunc(image.Keys, func(key string) bool { return keys[key] })
	}
}

func (c *Collector) remove(ctx context.Context, image Unused) error {
	if image.Name != "" {
		c.Log.Info().Str("image", image.Name).Msg("removing unused image")
	}
	return image.Remove(ctx)
}

// FreeSpace removes images until their disk has the headroom. It continues after an image that can't be removed.
func (c *Collector) FreeSpace(ctx context.Context, cache Cache) error {
	directory, err := cache.ImageDirectory(ctx)
	free := freeShare
	if c.freeShare != nil {
		free = c.freeShare
	}
	if err != nil || free(directory) >= c.Headroom {
		return err
	}
	list, unknown, err := c.candidates(ctx, cache)
	if errors.Is(unknown, ErrNeedsPending) {
		return nil
	}
	for _, image := range list {
		hasRoom := free(directory) >= c.Headroom
		if image.isNeeded {
			hasRoom = free(directory) >= c.Headroom-neededMargin || time.Since(image.Used) < restartTime
		}
		if !hasRoom {
			err = errors.Join(err, c.remove(ctx, image.Unused))
		}
	}
	return err
}

// MakeRoom removes images for a pull that has found the disk full, and reports whether it has removed any. The size of the unpacked
// layers is unknown, so it removes the older half, which needs few attempts. It removes needed images only if there are no others.
func (c *Collector) MakeRoom(ctx context.Context, cache Cache) (removed bool) {
	list, _, err := c.candidates(ctx, cache)
	if firstNeeded := slices.IndexFunc(list, func(image candidate) bool { return image.isNeeded }); firstNeeded > 0 {
		list = list[:firstNeeded]
	}
	for i, image := range list {
		if removed && 2*i >= len(list) {
			break
		}
		failure := c.remove(ctx, image.Unused)
		removed, err = removed || failure == nil, errors.Join(err, failure)
	}
	if err != nil {
		c.Log.Error().Err(err).Msg("failed to remove images, and the disk is full")
	}
	return removed
}

// Prune removes the images that aren't needed, and returns their number. The scopes are those of wire.PruneImages.
func (c *Collector) Prune(ctx context.Context, cache Cache, scopes []string, dryRun bool) (removed int, err error) {
	list, unknown, err := c.candidates(ctx, cache)
	for _, image := range list {
		if image.isNeeded || !isInScope(image.Name, scopes) {
			continue
		}
		var failure error
		if !dryRun {
			failure = c.remove(ctx, image.Unused)
		}
		if err = errors.Join(err, failure); failure == nil && image.Name != "" {
			removed++
		}
	}
	return removed, cmp.Or(err, unknown)
}

func isInScope(image string, scopes []string) bool {
	path := "/"
	if name, err := images.Parse(image); err == nil && images.IsPushed(image) {
		path += name.Repository
	}
	return slices.ContainsFunc(scopes, func(scope string) bool { return rights.Share{Group: scope}.Contains(path) })
}

// freeShare returns the free fraction of the bytes or the inodes of a disk, whichever is lower; 1 if it is unknown. Space that is
// reserved for root doesn't count, as in df and in the agent's warning.
func freeShare(directory string) float64 {
	var disk syscall.Statfs_t
	if syscall.Statfs(directory, &disk) != nil {
		return 1
	}
	share := func(free, used uint64) float64 {
		if free+used == 0 {
			return 1
		}
		return float64(free) / float64(free+used)
	}
	return min(share(disk.Bavail, disk.Blocks-disk.Bfree), share(disk.Ffree, disk.Files-disk.Ffree))
}
