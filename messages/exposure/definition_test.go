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
