package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/messages/units"
)

// concurrentLayers returns the maximum number of layers of an image that are pulled in parallel. Some of them wait for
// the network or the disk, so there are more than cores. The upper limit protects registries.
func concurrentLayers() int { return min(runtime.GOMAXPROCS(0)+2, 16) }

// progressInterval is the time between two progress messages.
const progressInterval = 10 * time.Second

// pullWithRoom pulls an image. If it doesn't fit on the disk, unused images are removed, and the pull is repeated. The caller
// holds s.using, which is temporarily unlocked for garbage collection.
func (s *Store) pullWithRoom(ctx context.Context, reference name.Reference, credentials keychain, progress *progress) (*record, error) {
	for {
		pulled, err := s.pull(ctx, reference, credentials, progress)
		if !isFull(err) {
			return pulled, err
		}
		s.using.RUnlock()
		s.deleteRemoved()
		freed := s.options.Collector.MakeRoom(ctx, storeInPull{s, progress.layers})
		s.using.RLock()
		if !freed {
			return nil, fmt.Errorf("%w; no unused image is left to remove from %s", err, s.options.Dir)
		}
		progress.notify("Removed unused images, because the image '%s' didn't fit on the disk", progress.image)
	}
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// pull stores all layers of an image, and then its record.
func (s *Store) pull(ctx context.Context, reference name.Reference, credentials keychain, progress *progress) (*record, error) {
	log := s.options.Log.With().Str("image", reference.Name()).Logger()
	log.Info().Msg("looking up image")
	progress.notify("Pulling image '%s'", progress.image)
	began := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, downloads := errgroup.WithContext(ctx) // The first error also ends the downloads of other layers.
	image, err := s.sourceOf(reference).find(downloads, reference, credentials)
	if err != nil {
		return nil, err
	}
	defer closeImage(image)
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	layers, err := image.Layers()
	if err != nil {
		return nil, err
	}
	digests := config.RootFS.DiffIDs // With some sources, layer.DiffID would read the whole layer.
	if len(digests) != len(layers) {
		return nil, fmt.Errorf("the image has %d layers, but %d digests", len(layers), len(digests))
	}
	if err := CheckArchitecture(config.Architecture); err != nil {
		return nil, err
	}
	pulled := newRecord(reference, image, config)
	progress.of, progress.layers = len(layers), pulled.Layers
	progress.done.Store(0)
	stop := progress.report(log)
	defer stop()
	group.SetLimit(concurrentLayers())
	proven := s.provenLayers(ctx, reference)
	for _, i := range largestFirst(layers) {
		group.Go(func() error {
			defer progress.done.Add(1)
			return s.ensureLayer(downloads, digests[i], layers[i], proven(digests[i]), progress)
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	duration := time.Since(began)
	if s.options.Pulled != nil {
		s.options.Pulled(duration)
	}
	took := units.FormatDuration(duration.Round(time.Millisecond))
	log.Info().Int("layers", len(layers)).Int64("megabytes", progress.bytes.Load()>>20).
		Str("took", took).Msg("pulled an image")
	progress.notify("Pulled image '%s' in %s", progress.image, took)
	if err := s.keepFormer(reference, pulled); err != nil {
		return nil, err
	}
	s.notePull(ctx, pulled, reference, credentials)
	return pulled, s.write(pulled)
}

// largestFirst returns the indexes of layers in the order of their pulls. Only one core can decompress a layer, so a
// large one that starts last would leave the others idle.
func largestFirst(layers []v1.Layer) []int {
	order := make([]int, len(layers))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(downloadSize(layers[b]), downloadSize(layers[a])) })
	return order
}

// ensureLayer ensures that a layer is stored. If several images need the same layer at the same time, it is unpacked
// only once. Unless it is proven that the container may have the layer, the registry must provide it anyway.
func (s *Store) ensureLayer(ctx context.Context, digest v1.Hash, layer v1.Layer, proven bool, progress *progress) error {
	turn, _ := s.pulling.LoadOrStore(digest.Hex, make(chan struct{}, 1))
	select {
	case turn.(chan struct{}) <- struct{}{}:
		defer func() { <-turn.(chan struct{}) }()
	case <-ctx.Done():
		return ctx.Err()
	}
	_, err := os.Stat(s.path(layersFolder, digest.Hex))
	if err != nil {
		err = s.unpack(ctx, digest, layer, progress)
	} else if !proven {
		err = verifyLayer(ctx, digest, layer, progress)
	}
	if err != nil {
		return fmt.Errorf("layer %s: %w", digest, err)
	}
	return nil
}

// progress tracks the progress of a pull.
type progress struct {
	// image is the name in the task's definition. The optional function say receives messages for the user.
	image string
	say   func(line string)
	of    int
	// layers are those of the image, once they are known.
	layers []string
	done   atomic.Int64
	bytes  atomic.Int64
}

func (p *progress) notify(format string, arguments ...any) {
	if p.say != nil {
		p.say(fmt.Sprintf(format, arguments...))
	}
}

// report logs the progress periodically until stop is called.
func (p *progress) report(log zerolog.Logger) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		ticker := time.NewTicker(progressInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				done, megabytes := p.done.Load(), p.bytes.Load()>>20
				log.Info().Int64("layers", done).Int("of", p.of).Int64("megabytes", megabytes).Msg("pulling an image")
				p.notify("Pulling image '%s': %d of %d layers, %d MB", p.image, done, p.of, megabytes)
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}

// count returns a reader that counts the bytes of another one.
func (p *progress) count(reader io.Reader) io.Reader { return countingReader{reader, p} }

type countingReader struct {
	io.Reader
	progress *progress
}

func (c countingReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.progress.bytes.Add(int64(n))
	return n, err
}
