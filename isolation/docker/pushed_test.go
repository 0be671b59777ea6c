package docker

import (
	"net/http"
	"strings"
	"sync/atomic"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/internal/pushedtest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// downloadCounter counts the requests for one blob.
type downloadCounter struct {
	http.RoundTripper
	digest v1.Hash
	count  atomic.Int32
}

func (d *downloadCounter) RoundTrip(request *http.Request) (*http.Response, error) {
	if strings.HasSuffix(request.URL.Path, d.digest.String()) {
		d.count.Add(1)
	}
	return d.RoundTripper.RoundTrip(request)
}

// The agent loads only the new layers of a pushed image. Other groups get neither the image nor its layers from the engine.
func pushedImages(a *agent) {
	registry, masters := pushedtest.Serve(a.t)
	base, downloads := imagetest.Layer(a.t, imagetest.File("name", "private")), &downloadCounter{RoundTripper: masters}
	downloads.digest, _ = base.Digest()
	a.masters = image.NewMasters(downloads, a.options.Log)
	pull := func(group, name, want string) (inEngine string) {
		a.t.Helper()
		order := a.order("confined", "true")
		order.Container.Docker.Image = &name
		order.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}, {Key: new(secrets.GroupLabel), Value: &group}}}
		order.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("pull"), Value: new("never")}} // The engine must ask no registry.
		ct := a.newContainer(order)
		if err := ct.pull(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			a.t.Errorf("%s for %s: got %v, want %q", name, group, err, want)
		}
		return ct.imageInEngine()
	}
	private := imagetest.Image(a.t, v1.Config{}, base)
	registry.Push("blog/web:1", private)
	first := pull("/blog", "troupe.internal/blog/web:1", "")
	registry.Push("blog/web:1", imagetest.Image(a.t, v1.Config{}, base, imagetest.Layer(a.t, imagetest.File("build", "2"))))
	if second := pull("/blog", "troupe.internal/blog/web:1", ""); second == first || downloads.count.Load() != 1 {
		a.t.Errorf("got %s after %s, with %d downloads of their base", second, first, downloads.count.Load())
	}
	pull("/shop", first, "only tasks of the group /blog")
	pull("/shop", "docker.io/"+first, "image 'docker.io/")
	registry.Push("shop/web:1", pushedtest.Claiming(a.t, private))
	pull("/shop", "troupe.internal/shop/web:1", "digest")
	pull("/shop", "troupe.internal/shop/web:2", "troupe image push")
}
