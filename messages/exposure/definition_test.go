package exposure

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/messages/chronos"
)

// Agents keep the image of a job between its runs, whichever registry it is from.
func TestImagesOfJob(t *testing.T) {
	for _, image := range []string{"alpine:3", "troupe.internal/lab/report:1"} {
		found := ReferencesOfJob(&chronos.Job{Name: "report", Container: &chronos.Container{Image: image}})
		if got := slices.Concat(found.Images, found.CachedImages); !slices.Equal(got, []string{image}) {
			t.Errorf("got %v, want %s", got, image)
		}
	}
}

// Snapshots contain the paths of the host at which a definition keeps data.
func TestHostPathsOfJob(t *testing.T) {
	container := &chronos.Container{}
	for _, mount := range [][2]string{{"/srv/a/", "RW"}, {"/srv/a", ""}, {"/srv/b", "RO"}, {"/dev/fuse", "RW"}, {"/", "RW"}, {"relative", "RW"}} {
		container.Volumes = append(container.Volumes, &chronos.Volume{HostPath: mount[0], Mode: mount[1]})
	}
	if found := ReferencesOfJob(&chronos.Job{Name: "dump", Container: container}); found.IsEmpty() || !slices.Equal(found.HostPaths, []string{"/srv/a"}) {
		t.Errorf("got %v", found)
	}
}
