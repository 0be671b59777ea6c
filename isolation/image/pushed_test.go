package image

import (
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/internal/pushedtest"
)

// The masters give an agent the images of all groups, so the agent keeps them apart. Other images come from a folder here.
func TestPushedImageBelongsToItsGroup(t *testing.T) {
	registry, masters := pushedtest.Serve(t)
	s := &teams{t: t, Store: open(t, Options{Registry: t.TempDir(), Masters: masters})}
	private := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("name", "private")))
	registry.Push("blog/web:1", private)
	registry.Push("shop/web:1", pushedtest.Claiming(t, private))
	s.start("/blog/staging", "troupe.internal/blog/web:1", "", "")
	s.start("/shop", "troupe.internal/blog/web:1", "", "only tasks of the group /blog")
	s.start("/shop", "troupe.internal/shop/../blog/web:1", "", "repository")
	s.start("/shop", "troupe.internal/shop/web:1", "", "digest")
	s.start("/shop", "troupe.internal/shop/web:2", "", "troupe image push")
}
