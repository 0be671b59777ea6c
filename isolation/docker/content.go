package docker

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Most engines can't mount an image, so the agent unpacks content images in its work directory. Containers share these folders.

const (
	contentFolder = "docker-content"
	// contentLifetime is how long an unused folder stays after its last launch, for restarts and frequent jobs.
	contentLifetime = time.Hour
)

// contentOf returns the folder for the image of a volume. It depends on the whole name, because the repository decides who may use a digest.
func (c *Containerizer) contentOf(volume *mesos.Volume) string {
	return filepath.Join(c.options.WorkDir, contentFolder, fmt.Sprintf("%x", sha256.Sum256([]byte(volume.GetImage().GetDocker().GetName()))))
}

// provideContent unpacks the missing images of the container's volumes.
func (ct *dockerContainer) provideContent() error {
	for _, volume := range ct.order.GetContainer().GetVolumes() {
		if volume.Image == nil {
			continue
		}
		if err := ct.unpackContent(volume); err != nil {
			return fmt.Errorf("volume '%s': image '%s': %w", volume.GetContainerPath(), volume.Image.GetDocker().GetName(), err)
		}
	}
	return nil
}

func (ct *dockerContainer) unpackContent(volume *mesos.Volume) error {
	image, folder := volume.Image.GetDocker().GetName(), ct.containerizer.contentOf(volume)
	if err := images.CheckMount(image, volume.GetMode().String()); err != nil {
		return err
	}
	name, err := usableName(ct.order, image)
	if err != nil || os.Chtimes(folder, time.Time{}, time.Now()) == nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(folder), 0o700); err != nil {
		return err
	}
	return ct.containerizer.masters.UnpackContent(ct.ctx, name, folder)
}

// removeUnusedContent deletes the expired folders that no container needs. The next call tries again after an error.
func (c *Containerizer) removeUnusedContent() {
	for _, folder := range host.Glob(filepath.Join(c.options.WorkDir, contentFolder), "*") {
		if info, err := os.Stat(folder); err != nil || time.Since(info.ModTime()) < contentLifetime {
			continue
		}
		removed := filepath.Join(filepath.Dir(folder), "removed-"+rand.Text())
		c.mu.Lock() // A new container finds either all files or none.
		isRemoved := c.recovered && !c.needsContent(folder) && os.Rename(folder, removed) == nil
		c.mu.Unlock()
		if !isRemoved {
			continue
		}
		if err := os.RemoveAll(removed); err != nil {
			c.options.Log.Warn().Err(err).Msg("failed to delete the files of an unused image")
		}
	}
}

// needsContent reports whether a container mounts or unpacks a folder. The caller must hold mu.
func (c *Containerizer) needsContent(folder string) bool {
	for _, ct := range c.containers {
		for _, volume := range ct.order.GetContainer().GetVolumes() {
			if volume.Image != nil && strings.HasPrefix(folder, c.contentOf(volume)) {
				return true
			}
		}
	}
	return false
}
