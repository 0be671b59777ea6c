// Package pushedtest provides pushed images to the tests of both containerizers, which can't import the masters.
package pushedtest

import (
	"net/http"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// Serve returns a registry, and the transport with which an agent reads it as troupe.internal.
func Serve(t testing.TB) (*imagetest.Registry, http.RoundTripper) {
	registry := imagetest.Serve(t, nil)
	return registry, toHost(strings.TrimPrefix(registry.URL, "http://"))
}

type toHost string

func (host toHost) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.URL.Scheme, request.URL.Host = "http", string(host)
	return http.DefaultTransport.RoundTrip(request)
}

// Claiming returns an image whose configuration names the lowest layer of another image, without having its content.
func Claiming(t testing.TB, other v1.Image) v1.Image {
	config, err := other.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	return imagetest.Image(t, v1.Config{}, mislabeled{imagetest.Layer(t, imagetest.File("other", "content")), config.RootFS.DiffIDs[0]})
}

type mislabeled struct {
	v1.Layer
	claimed v1.Hash
}

func (m mislabeled) DiffID() (v1.Hash, error) { return m.claimed, nil }
