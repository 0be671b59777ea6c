package image

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/cli/cli/config/configfile"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/imageaccess"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// Options contains the settings of a Store.
type Options struct {
	// Dir is the store's directory (--docker_store_dir). Each agent needs its own.
	Dir string
	// Registry is the URL of the default registry, or a directory with image archives (--docker_registry). The default
	// is Docker Hub.
	Registry string
	// CopyFromHadoop copies a file with the Hadoop client, if Registry is the URI of a directory in HDFS.
	CopyFromHadoop func(ctx context.Context, uri, path string) error
	// Config contains credentials in the format of ~/.docker/config.json, or the path of such a file (--docker_config).
	Config string
	// CredentialFiles are files in the same format, for registries that are not in Config. They can be missing.
	CredentialFiles []string
	// InsecureRegistries are the registries, HOST[:PORT], that can be accessed without TLS (--insecure_registries).
	InsecureRegistries []string
	// Backend is overlay or copy (--image_provisioner_backend). The default is overlay if the host supports it.
	Backend string
	// Sandbox is the path at which containers mount their sandbox (--sandbox_directory); optional.
	Sandbox string
	// StallTimeout is the maximum time without progress of a pull. The default is a minute.
	StallTimeout time.Duration
	// Collector removes images if a pull finds the disk full; nil: the zero value.
	Collector *Collector
	// Egress limits the addresses to which the pulls of confined containers connect.
	Egress egress.Policy
	// Masters sends the requests for pushed images; nil: they can't be used.
	Masters http.RoundTripper
	// Pulled is called with the duration of each successful pull; optional.
	Pulled func(took time.Duration)
	Log    zerolog.Logger

	certificates string // replaces dockerCertificates in tests
}

// Store manages the images of one agent. Its methods are safe for concurrent use.
type Store struct {
	options Options
	source  source
	masters Masters
	config  *configfile.ConfigFile
	lock    *host.LockedDirectory
	// ledger and registries apply to confined containers; see access.go.
	ledger     imageaccess.Ledger
	registries imageaccess.Registries
	// pulling contains a channel for each layer, which is full while the layer is being unpacked.
	pulling sync.Map
	// configs contains the image configurations of running containers by container key.
	configs sync.Map
	// using is locked for reading from the lookup of an image until a root refers to its layers. Garbage collection
	// must not remove layers in between.
	using sync.RWMutex
	// released contains the times at which containers ended, by the digests of their images.
	released sync.Map
	// compared contains the images, as NAME:TAG@DIGEST, for which advanceTag has asked the registry.
	compared sync.Map
	// removalErrors counts containers whose root file systems couldn't be removed.
	removalErrors atomic.Int64
	// deleting is locked while roots in removedFolder are deleted.
	deleting sync.Mutex
	// overlayOptions is appended to the mount options of overlays.
	overlayOptions string
}

// Gauges calls add for each metric.
func (s *Store) Gauges(add func(name string, value float64)) {
	add("containerizer/mesos/provisioner/remove_container_errors", float64(s.removalErrors.Load()))
}

// source is a registry or a directory with images.
type source interface {
	// reference returns the full name of an image.
	reference(image string) (name.Reference, error)
	// find looks up an image. Its layers are read later.
	find(ctx context.Context, wanted name.Reference, credentials keychain) (v1.Image, error)
}

// Open opens a store, and removes incomplete layers.
func Open(options Options) (*Store, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("unpacking images requires root")
	}
	options.StallTimeout = cmp.Or(options.StallTimeout, time.Minute)
	options.Collector = cmp.Or(options.Collector, &Collector{Log: options.Log})
	s := &Store{options: options, masters: NewMasters(options.Masters, options.Log)}
	s.registries.Policy, s.registries.Configured = options.Egress, s.configuredRegistries
	var err error
	if s.config, err = readConfig(options.Config); err != nil {
		return nil, fmt.Errorf("--docker_config: %w", err)
	}
	if s.source, err = s.newSource(); err != nil {
		return nil, fmt.Errorf("--docker_registry: %w", err)
	}
	if err := os.MkdirAll(options.Dir, 0o700); err != nil {
		return nil, err
	}
	if s.options.Dir, err = filepath.EvalSymlinks(options.Dir); err != nil { // The sources of mounts must not contain links.
		return nil, err
	}
	s.ledger.Dir = s.path(accessFolder)
	if s.lock, err = host.Lock(s.options.Dir); err != nil {
		return nil, fmt.Errorf("--docker_store_dir: %w", err)
	}
	if err := s.prepare(); err != nil {
		s.lock.Close()
		return nil, err
	}
	return s, nil
}

func (s *Store) prepare() error {
	if err := os.RemoveAll(s.path(stagingFolder)); err != nil {
		return err
	}
	for _, folder := range []string{imagesFolder, layersFolder, rootsFolder, stagingFolder} {
		if err := os.MkdirAll(s.path(folder), 0o700); err != nil {
			return err
		}
	}
	os.Mkdir(s.path(removedFolder), 0o700) // Without it, as on a full disk, roots are deleted immediately.
	s.deleteRemoved()
	return s.chooseBackend()
}

// Close unlocks the directory. The root file systems of running containers stay.
func (s *Store) Close() error {
	s.deleteRemoved()
	return s.lock.Close()
}

const (
	imagesFolder  = "images"
	layersFolder  = "layers"
	rootsFolder   = "roots"
	stagingFolder = "staging"

	accessFolder      = "access"
	mountPointsFolder = "mountpoints"
	removedFolder     = "removed"
)

// LayersDirectory returns the directory with the files of all images.
func (s *Store) LayersDirectory() string { return s.path(layersFolder) }

func (s *Store) path(elements ...string) string {
	return filepath.Join(append([]string{s.options.Dir}, elements...)...)
}

// getOrPull returns a stored image, or pulls it. The caller holds s.using, which is temporarily unlocked for garbage
// collection if the disk is full.
func (s *Store) getOrPull(ctx context.Context, wanted *mesos.Image, say func(line string)) (found *record, err error) {
	defer func() {
		switch {
		case err == nil:
			s.advanceTag(ctx, wanted, found)
		case isFull(err):
			err = termination.WithCause(termination.NoSpaceForImage, err)
		default:
			err = termination.WithCause(termination.ImageUnavailable, err)
		}
	}()
	if wanted.GetType() != mesos.Image_DOCKER {
		return nil, fmt.Errorf("unsupported image type %v; only DOCKER is supported", wanted.GetType())
	}
	text := wanted.GetDocker().GetName()
	reference, err := s.reference(text)
	if err != nil {
		return nil, fmt.Errorf("image '%s': %w", text, err)
	}
	stored, err := s.recorded(reference)
	if err != nil {
		stored = nil
	}
	known := stored
	if _, byTag := reference.(name.Tag); !wanted.GetCached() || byTag && isPushed(reference) { // Asking the masters costs little.
		known = nil
	}
	if _, err := s.admit(ctx, wanted, reference, known); err != nil {
		return nil, fmt.Errorf("image '%s': %w", text, err)
	}
	if known != nil {
		return known, nil
	}
	credentials, err := s.credentials(wanted.GetDocker())
	if err != nil {
		return nil, fmt.Errorf("image '%s': %w", text, err)
	}
	if stored != nil && stored.Digest != "" {
		if current, err := s.isCurrent(ctx, stored, reference, credentials); err == nil && current { // The pull reports errors.
			s.notePull(ctx, stored, reference, credentials)
			return stored, nil
		}
	}
	pulled, err := s.pullWithRoom(ctx, reference, credentials, &progress{image: text, say: say})
	if _, byDigest := reference.(name.Digest); byDigest && isMissing(err) {
		err = fmt.Errorf("%w; the registry may have deleted it after its tag had moved; `troupe app restart --pull` deploys the current image of an app's tag", err)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to pull image '%s': %w", text, err)
	}
	return pulled, nil
}

// refreshTimeout limits the time to look up an image that is already stored.
const refreshTimeout = 10 * time.Second

// Refresh updates a stored image with the tag latest. If that fails, the stored image stays in use.
func (s *Store) Refresh(ctx context.Context, wanted *mesos.Image, say func(line string)) {
	s.using.RLock()
	defer s.using.RUnlock()
	text := wanted.GetDocker().GetName()
	reference, err := s.reference(text)
	if err != nil || reference.Identifier() != name.DefaultTag || isPushed(reference) {
		return
	}
	if _, copied := s.source.(hadoopFolder); copied {
		return // Each comparison would copy the whole archive.
	}
	known, err := s.recorded(reference)
	if err != nil {
		return // MakeRoot pulls the image.
	}
	if _, err := s.admit(ctx, wanted, reference, known); err != nil {
		return // MakeRoot reports it.
	}
	credentials, err := s.credentials(wanted.GetDocker())
	current := false
	if err == nil {
		current, err = s.isCurrent(ctx, known, reference, credentials)
	}
	if err == nil && !current {
		_, err = s.pullWithRoom(ctx, reference, credentials, &progress{image: text, say: say})
	}
	if err != nil {
		say(fmt.Sprintf("Using the stored image '%s', because looking for a newer one failed: %v", text, err))
	}
}

// isCurrent reports whether the registry has the same image as the store.
func (s *Store) isCurrent(ctx context.Context, known *record, reference name.Reference, credentials keychain) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	if source, isRegistry := s.sourceOf(reference).(registry); isRegistry {
		digest, err := source.digest(ctx, reference, credentials)
		return digest == known.Digest, err
	}
	image, err := s.sourceOf(reference).find(ctx, reference, credentials)
	if err != nil {
		return false, err
	}
	defer closeImage(image)
	config, err := image.ConfigFile()
	if err != nil {
		return false, err
	}
	stored, err1 := json.Marshal(known)
	found, err2 := json.Marshal(newRecord(reference, image, config))
	return string(stored) == string(found), errors.Join(err1, err2)
}
