package imagestore

import (
	"errors"
	"slices"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/images"
)

const day = 24 * time.Hour

// after advances the leader's clock, and expects the number of images that it then keeps.
func (c *cluster) after(passed time.Duration, restored time.Time, want int) {
	c.t.Helper()
	m := c.masters[0]
	m.ahead.Add(int64(passed))
	m.tidy(c.t.Context())
	expectError(c.t, m.Expire(c.t.Context(), &c.users, restored), "")
	if all := must(m.All(c.t.Context())); len(all) != want {
		c.t.Fatalf("got %+v, want %d images", all, want)
	}
}

func TestNamedImagesStay(t *testing.T) {
	c, base := startCluster(t, 1), newImage()
	m := c.masters[0]
	m.push("shop/web:latest", base)
	var kept []v1.Image
	for _, kind := range []string{images.App, images.Version, images.Job, images.Task, "only the tag"} {
		image := must(mutate.AppendLayers(base, must(random.Layer(10, types.DockerLayer))))
		m.push("shop/web:latest", image)
		if kept = append(kept, image); kind != "only the tag" {
			c.users.add(kind, "shop/web:latest@"+digestText(image))
			m.expect("409 /shop/"+kind, "DELETE /v2/shop/web/manifests/"+digestText(image), "")
		}
	}
	c.after(30*day, time.Time{}, 6)
	m.restart()
	c.after(6*day, time.Time{}, 6)
	c.after(day, time.Time{}, 5)
	c.after(365*day, time.Time{}, 5)
	for _, image := range kept {
		m.provides("shop/web@"+digestText(image), image)
	}
}

func TestWeekBeginsAgain(t *testing.T) {
	c, image := startCluster(t, 1), newImage()
	m, name := c.masters[0], "shop/web@"+digestText(image)
	m.push(name, image)
	c.after(0, time.Time{}, 1)
	c.users.add(images.Task, name)
	c.after(6*day, time.Time{}, 1)
	c.users.uses[0].Ended = m.config.now()
	c.after(day, time.Time{}, 1)
	c.users.uses[0].Ended = m.config.now().Add(6 * day) // a task between two checks
	c.after(8*day, time.Time{}, 1)
	restored := m.config.now().Add(4 * day)
	c.after(6*day, restored, 1)
	c.after(4*day, restored, 1)

	c.users.unknown = errors.New("marathon is not connected")
	m.ahead.Add(int64(day))
	expectError(t, m.Expire(t.Context(), &c.users, restored), "marathon is not connected")
	m.expect("503", "DELETE /v2/shop/web/manifests/"+digestText(image), "")
	m.provides(name, image)
	c.users.unknown = nil
	if c.after(0, restored, 0); sizeOf(m.files.dir) != 0 {
		t.Error("files are left")
	}
}

// A framework whose references are missing blocks only its own group.
func TestUnknownUserOfGroup(t *testing.T) {
	c := startCluster(t, 1)
	m := c.masters[0]
	for _, tag := range []string{"lab/web:1", "lab/vision/web:1", "lab2/web:1"} {
		m.push(tag, newImage())
	}
	c.users.uses = []Use{{User: images.User{Kind: Framework, ID: "train"}, Group: "/lab"}}
	m.expect("409 references are unknown", "DELETE /v2/lab/web/manifests/1", "")
	if removal := must(m.Prune(t.Context(), images.Prune{Keep: new(0)}, nil, &c.users)); len(removal.Images) != 1 || removal.Images[0].Repository != "lab2/web" {
		t.Errorf("got %+v, want only lab2/web", removal)
	}
}

func TestPartsStayWithTheirIndex(t *testing.T) {
	c, index := startCluster(t, 1), must(random.Index(100, 1, 2))
	m, part := c.masters[0], must(index.Image(must(index.IndexManifest()).Manifests[0].Digest))
	m.push("shop/web:1", index)
	c.after(0, time.Time{}, 1)
	c.after(30*day, time.Time{}, 1)
	m.expect("409 a part of shop/web:1", "DELETE /v2/shop/web/manifests/"+digestText(part), "")
	c.users.add(images.App, "shop/web@"+digestText(part))
	m.expect("202", "DELETE /v2/shop/web/manifests/1", "")
	c.after(0, time.Time{}, 1)
	m.provides("shop/web@"+digestText(part), part)
}

func TestDeleteTag(t *testing.T) {
	c, image := startCluster(t, 1), newImage()
	m := c.masters[0]
	m.push("shop/web:1", image)
	m.push("shop/web:latest", image)
	c.users.add(images.Job, "shop/web")
	m.expect("409", "DELETE /v2/shop/web/manifests/latest", "")
	m.expect("202", "DELETE /v2/shop/web/manifests/1", "")
	m.expect("404", "DELETE /v2/shop/web/manifests/1", "")
	m.provides("shop/web", image)
}

func TestPrune(t *testing.T) {
	c := startCluster(t, 1)
	m := c.masters[0]
	for _, tag := range []string{"blog/web:1", "blog/web:2", "shop/web:running", "shop/web:redeployed", "shop/web:rollback", "shop/web:old", "shop/web:new"} {
		m.push(tag, newImage())
	}
	c.users.add(images.App, "shop/web:running")
	c.users.add(images.Version, "shop/web:redeployed")
	c.users.add(images.Version, "shop/web:rollback")
	c.users.meanwhile = func() { c.users.add(images.App, "shop/web:redeployed") }
	prune := func(request images.Prune, want ...string) images.Removal {
		t.Helper()
		removal := must(m.Prune(t.Context(), request, deployerOf("/shop"), &c.users))
		if !slices.EqualFunc(removal.Images, want, func(image images.Image, tag string) bool { return image.Tags[0] == tag }) {
			t.Fatalf("got %+v, want %v", removal, want)
		}
		return removal
	}
	before := sizeOf(m.files.dir)
	prune(images.Prune{})
	prune(images.Prune{Keep: new(1), DryRun: true}, "old", "rollback", "redeployed")
	removal := prune(images.Prune{Keep: new(1)}, "old", "rollback")
	if freed := before - sizeOf(m.files.dir); removal.Bytes != freed || len(removal.Images[1].Users) != 1 {
		t.Errorf("got %+v, want %d bytes and the ended rollback", removal, freed)
	}
	for below, refusal := range map[string]string{"blog": "Not authorized", "shop/none": "no repository or group"} {
		_, err := m.Prune(t.Context(), images.Prune{Below: below}, deployerOf("/shop"), &c.users)
		expectError(t, err, refusal)
	}
}

func TestDeleteOnFullDisk(t *testing.T) {
	c := startCluster(t, 1)
	m, disk := c.masters[0], hosttest.SmallDisk(t, 8<<10)
	m.config.Dir = disk
	m.restart()
	m.push("shop/web:1", newImage())
	hosttest.FillDisk(t, disk)
	m.restart()
	if _, err := m.Delete(t.Context(), "shop/web", "1", nil, &c.users); err != nil || sizeOf(m.files.dir) != 0 {
		t.Errorf("%d bytes remain, error %v", sizeOf(m.files.dir), err)
	}
}
