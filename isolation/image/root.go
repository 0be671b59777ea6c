package image

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/go-archive"
	"github.com/moby/go-archive/chrootarchive"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/internal/upload"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Root is the root file system of a container. Directory and Overlay correspond to the fields of shim.Spec.
type Root struct {
	Directory, Overlay string
	// IsContent means that the image is a content image; see images.ContentLabel.
	IsContent bool
}

// MainRoot is the name of the file system that becomes the container's root.
const MainRoot = "root"

// With the overlay backend, the directory of a root is the mount point of the overlay, and contains its parts. Their
// names are short and relative, because an image can have 127 layers, and the mount options must fit in a memory page.
//
//	0, 1, …     links to the layers, topmost first
//	digest      see digestLink
//	sandbox     link to the sandbox; see KeepUpload
//	upper       changes of the container
//	work        working directory of overlayfs
const (
	sandboxLink = "sandbox"
	upperFolder = "upper"
	workFolder  = "work"
)

// MakeRoot creates a root file system from an image. If the image is missing, it is pulled. A container can have
// several root file systems with different names. The optional function say receives messages about the progress of the
// pull.
func (s *Store) MakeRoot(ctx context.Context, id *mesos.ContainerID, name string, image *mesos.Image, say func(line string)) (*Root, error) {
	s.using.RLock()
	defer s.using.RUnlock()
	found, err := s.getOrPull(ctx, image, say)
	if err != nil {
		return nil, err
	}
	directory := filepath.Join(s.rootsOf(id), name)
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return nil, err
	}
	if name == MainRoot {
		s.configs.Store(container.Key(id), &found.Config)
	}
	if found.Digest != "" {
		if err := os.Symlink(found.Digest, filepath.Join(directory, digestLink)); err != nil {
			return nil, err
		}
	}
	root := &Root{Directory: directory, IsContent: isContent(found.Config)}
	layers := topmostFirst(found.Layers)
	for i, layer := range layers {
		// The links mark the layers as used, for both backends.
		if err := os.Symlink(filepath.Join("../../..", layersFolder, layer), filepath.Join(directory, strconv.Itoa(i))); err != nil {
			return nil, err
		}
	}
	if s.options.Backend == copyBackend {
		root.Directory = filepath.Join(directory, upperFolder)
		return root, copyLayers(directory, len(layers), root.Directory)
	}
	root.Overlay, err = overlay(directory, len(layers))
	if _, missing := os.Stat(s.path(s.mountPointsLayer())); missing == nil && name == MainRoot {
		root.Overlay += ":" + filepath.Join("../../..", s.mountPointsLayer())
	}
	root.Overlay += s.overlayOptions
	return root, err
}

// topmostFirst returns the layers in reverse order without duplicates. Images can contain a layer several times,
// usually the empty layer of a build step without changes. A lower duplicate has no effect, and the kernel rejects it
// in an overlay.
func topmostFirst(layers []string) []string {
	var once []string
	for _, layer := range slices.Backward(layers) {
		if !slices.Contains(once, layer) {
			once = append(once, layer)
		}
	}
	return once
}

// Config returns the configuration of the image in a container's main root.
func (s *Store) Config(id *mesos.ContainerID) (config *v1.Config, ok bool) {
	found, ok := s.configs.Load(container.Key(id))
	if ok {
		config = found.(*v1.Config)
	}
	return config, ok
}

// maxFile is the maximum size that ReadFile returns.
const maxFile = 1 << 20

// ReadFile returns the beginning of a file in the image of a container's main root, or nil if there is no such file. It
// doesn't follow links to other layers.
func (s *Store) ReadFile(id *mesos.ContainerID, name string) []byte {
	directory := filepath.Join(s.rootsOf(id), MainRoot)
	for i := range host.Glob(directory, "[0-9]*") {
		content, err := readIn(filepath.Join(directory, strconv.Itoa(i)), name)
		if !errors.Is(err, os.ErrNotExist) {
			return content
		}
	}
	return nil
}

func readIn(directory, name string) ([]byte, error) {
	file, err := taskfiles.OpenRegular(directory, name, inroot.Follow)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxFile))
}

// KeepUpload makes the removal of a container's main root move its changes below /upload to a sandbox, even after a restart.
func (s *Store) KeepUpload(id *mesos.ContainerID, sandbox string) error {
	return os.Symlink(sandbox, filepath.Join(s.rootsOf(id), MainRoot, sandboxLink))
}

func (s *Store) moveUpload(roots string) {
	sandbox, err := os.Readlink(filepath.Join(roots, MainRoot, sandboxLink))
	if err != nil { // KeepUpload wasn't called.
		return
	}
	if err := upload.Move(filepath.Join(roots, MainRoot, upperFolder), sandbox); err != nil {
		s.options.Log.Error().Err(err).Str("sandbox", sandbox).Msg("failed to keep the results of a batch job")
		container.WriteMessage(&local.LaunchContainer{Sandbox: sandbox}, upload.Failure+err.Error())
	}
}

// deletionDelay lets the other containers of an app stop first, and their replacements start.
const deletionDelay = time.Second

// RemoveRoots removes all root file systems of a container, if there are any. Their files are deleted in the background,
// so that they don't delay the end of the task.
func (s *Store) RemoveRoots(id *mesos.ContainerID) error {
	s.configs.Delete(container.Key(id))
	if digest := s.ImageDigest(id); digest != "" {
		s.released.Store(digest, time.Now())
	}
	s.moveUpload(s.rootsOf(id))
	removed := s.path(removedFolder, rand.Text())
	if syscall.Rename(s.rootsOf(id), removed) != nil { // There are none, or the disk is full.
		return s.deleteRoots(s.rootsOf(id))
	}
	time.AfterFunc(deletionDelay, func() {
		s.deleting.Lock()
		defer s.deleting.Unlock()
		if err := s.deleteRoots(removed); err != nil {
			s.options.Log.Error().Err(err).Str("container", container.Key(id)).Msg("failed to delete the files of a container")
		}
	})
	return nil
}

func (s *Store) deleteRoots(directory string) error {
	err := os.RemoveAll(directory)
	if err != nil {
		s.removalErrors.Add(1)
	}
	return err
}

// deleteRemoved deletes all roots that wait for their deletion. The next call tries again after an error.
func (s *Store) deleteRemoved() {
	s.deleting.Lock()
	defer s.deleting.Unlock()
	for _, directory := range host.Glob(s.path(removedFolder), "*") {
		s.deleteRoots(directory)
	}
}

// KeepRoots removes the root file systems of all containers that are not in running.
func (s *Store) KeepRoots(running []*mesos.ContainerID) error {
	kept := map[string]bool{}
	for _, id := range running {
		kept[s.rootsOf(id)] = true
	}
	var err error
	for _, roots := range host.Glob(s.path(rootsFolder), "*") {
		if !kept[roots] {
			s.moveUpload(roots)
			err = errors.Join(err, os.RemoveAll(roots))
		}
	}
	return err
}

func (s *Store) rootsOf(id *mesos.ContainerID) string {
	return s.path(rootsFolder, hash(container.Key(id)))
}

// overlay creates the directories for an overlay over linked layers, and returns the mount options. They end with the
// layers.
func overlay(directory string, layers int) (string, error) {
	for _, folder := range []string{upperFolder, workFolder} {
		if err := os.Mkdir(filepath.Join(directory, folder), 0o755); err != nil {
			return "", err
		}
	}
	var lower []string
	for i := range layers {
		lower = append(lower, strconv.Itoa(i))
	}
	if layers == 0 { // An overlay requires a lower directory, even for an empty image.
		lower = []string{"0"}
		if err := os.Mkdir(filepath.Join(directory, "0"), 0o755); err != nil {
			return "", err
		}
	}
	return "upperdir=" + upperFolder + ",workdir=" + workFolder + ",lowerdir=" + strings.Join(lower, ":"), nil
}

// copyLayers copies the layers to a directory, lowest first.
func copyLayers(directory string, layers int, into string) error {
	if err := os.Mkdir(into, 0o755); err != nil {
		return err
	}
	for i := layers - 1; i >= 0; i-- {
		layer, err := filepath.EvalSymlinks(filepath.Join(directory, strconv.Itoa(i)))
		if err != nil {
			return err
		}
		files, err := archive.TarWithOptions(layer, &archive.TarOptions{WhiteoutFormat: archive.OverlayWhiteoutFormat})
		if err != nil {
			return err
		}
		_, err = chrootarchive.ApplyUncompressedLayer(into, files, nil)
		files.Close()
		if err != nil {
			return fmt.Errorf("copy layer %s: %w", filepath.Base(layer), err)
		}
	}
	return nil
}

// Changes returns the directories with a container's changes to its images. With the copy backend there are none,
// because all files belong to the container.
func (s *Store) Changes(id *mesos.ContainerID) []string {
	if s.options.Backend == copyBackend {
		return nil
	}
	return host.Glob(s.rootsOf(id), "*/"+upperFolder)
}

// Values of --image_provisioner_backend. Copying takes time and disk space for each container. An overlay takes
// neither.
const (
	overlayBackend = "overlay"
	copyBackend    = "copy"
)

// chooseBackend selects the overlay backend if the host supports overlays on the store's disk, unless another one is
// configured.
func (s *Store) chooseBackend() error {
	switch s.options.Backend {
	case copyBackend:
		return nil
	case overlayBackend, "":
	default:
		return fmt.Errorf("--image_provisioner_backend=%s: expected %s or %s", s.options.Backend, overlayBackend, copyBackend)
	}
	// Without this option of Linux 5.10, the end of each container syncs the whole disk. Its changes are removed anyway.
	s.overlayOptions = ",volatile"
	err := s.tryOverlay()
	if err != nil {
		s.overlayOptions = ""
		err = s.tryOverlay()
	}
	switch {
	case err == nil:
		s.options.Backend = overlayBackend
		if err := s.makeMountPoints(); err != nil { // An agent must start on a full disk.
			s.options.Log.Warn().Err(err).Msg("failed to create the layer with mount points; containers start more slowly")
		}
	case s.options.Backend == overlayBackend:
		return fmt.Errorf("--image_provisioner_backend=overlay: %w", err)
	default:
		s.options.Backend = copyBackend
		s.options.Log.Warn().Err(err).Msg("overlays are not supported in the image store; copying images for each container")
	}
	return nil
}

// tryOverlay mounts an overlay in the same way as for a container.
func (s *Store) tryOverlay() error {
	directory, err := os.MkdirTemp(s.path(stagingFolder), "overlay-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	options, err := overlay(directory, 0)
	if err != nil {
		return err
	}
	return host.RunInThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
			return err
		}
		if err := unix.Chdir(directory); err != nil {
			return err
		}
		return unix.Mount("overlay", ".", "overlay", 0, options+s.overlayOptions)
	})
}
