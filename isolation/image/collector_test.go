package image

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func needs(images ...string) func(context.Context) ([]string, error) {
	return func(context.Context) ([]string, error) { return images, nil }
}

// fakeCache has images that each take 2% of a disk. Their names are their keys.
type fakeCache struct {
	images  []string // oldest first; the last one has just been used
	removed []string
}

func (c *fakeCache) ImageDirectory(context.Context) (string, error) { return "", nil }
func (c *fakeCache) ImageKey(image string) string                   { return image }

func (c *fakeCache) UnusedImages(context.Context) (unused []Unused, _ error) {
	for i, name := range slices.Backward(c.images) {
		remove := func(context.Context) error {
			if name == "stuck" {
				return errors.New("conflict")
			}
			c.removed = append(c.removed, name)
			return nil
		}
		if !slices.Contains(c.removed, name) {
			unused = append(unused, Unused{name, []string{name}, time.Now().Add(time.Duration(i+1-len(c.images)) * time.Hour), remove})
		}
	}
	return unused, nil
}

func TestOrderOfRemovals(t *testing.T) {
	failing := func(err error) func(context.Context) ([]string, error) {
		return func(context.Context) ([]string, error) { return nil, err }
	}
	needed := needs("job", "previous", "restarting")
	for _, test := range []struct {
		name       string
		free       float64
		findNeeded func(context.Context) ([]string, error)
		want       string
	}{
		{"enough space", 0.205, needed, ""},
		{"the oldest suffices", 0.185, needed, "v1"},
		{"needed images may use the margin", 0.135, needed, "v1 v2"},
		{"needed images go last", 0.115, needed, "v1 v2 job"},
		{"an image that was just used stays", 0, needed, "v1 v2 job previous"},
		{"the master will respond", 0, failing(ErrNeedsPending), ""},
		{"no master responds", 0.135, failing(errors.New("no master")), "job v1"},
	} {
		cache := &fakeCache{images: []string{"excluded", "job", "stuck", "v1", "v2", "previous", "restarting"}}
		collector := &Collector{Headroom: 0.2, Excluded: []string{"excluded"}, FindNeeded: test.findNeeded}
		collector.freeShare = func(string) float64 { return test.free + 0.02*float64(len(cache.removed)) }
		err := collector.FreeSpace(t.Context(), cache)
		if got := strings.Join(cache.removed, " "); got != test.want || (err != nil) != (got != "") {
			t.Errorf("%s: removed %q (%v), want %q, and the error of one image", test.name, got, err, test.want)
		}
	}
}

func TestMakeRoomRemovesNeededImagesLast(t *testing.T) {
	cache, collector := &fakeCache{images: []string{"job", "v1", "v2", "v3", "previous"}}, &Collector{FindNeeded: needs("job", "previous")}
	for _, want := range []string{"v1 v2", "v3", "job", "previous", ""} {
		before := len(cache.removed)
		removed := collector.MakeRoom(t.Context(), cache)
		if got := strings.Join(cache.removed[before:], " "); got != want || removed != (want != "") {
			t.Errorf("removed %q (%t), want %q", got, removed, want)
		}
	}
}

func TestScopesOfPrune(t *testing.T) {
	const shop, shopping = "troupe.internal/shop/web:1", "troupe.internal/shopping/web:1"
	for scope, want := range map[string][]string{"/": {"alpine", shop, shopping}, "/shop": {shop}, "/shop/web": {shop}, "/blog": nil} {
		cache, collector := &fakeCache{images: []string{"alpine", shop, shopping, "job"}}, &Collector{FindNeeded: needs("job")}
		for _, dryRun := range []bool{true, false} {
			if count, err := collector.Prune(t.Context(), cache, []string{scope}, dryRun); count != len(want) || err != nil {
				t.Errorf("%s: got %d (%v), want %d", scope, count, err, len(want))
			}
		}
		if !slices.Equal(cache.removed, want) {
			t.Errorf("%s: removed %v, want %v", scope, cache.removed, want)
		}
	}
}
