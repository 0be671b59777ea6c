package docker

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

func TestOnlyUnusedContentIsRemoved(t *testing.T) {
	volume := func(name string) *mesos.Volume {
		return &mesos.Volume{Image: &mesos.Image{Docker: &mesos.Image_Docker{Name: &name}}}
	}
	order := &local.LaunchContainer{Container: &mesos.ContainerInfo{Volumes: []*mesos.Volume{volume("used")}}}
	c := &Containerizer{options: Options{WorkDir: t.TempDir()}, containers: map[string]*dockerContainer{"a": {order: order}}}
	launches := map[string]time.Time{"used": time.Unix(1, 0), "unused": time.Unix(1, 0), "recent": time.Now()}
	for name, last := range launches {
		if folder := c.contentOf(volume(name)); errors.Join(os.MkdirAll(folder, 0o700), os.Chtimes(folder, last, last)) != nil {
			t.Fatal("failed to create", folder)
		}
	}
	for _, c.recovered = range []bool{false, true} {
		c.removeUnusedContent()
		for name := range launches {
			if _, err := os.Stat(c.contentOf(volume(name))); (err != nil) != (c.recovered && name == "unused") {
				t.Errorf("%s, recovered %t: %v", name, c.recovered, err)
			}
		}
	}
}
