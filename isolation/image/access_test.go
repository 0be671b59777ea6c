package image

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// teams is a store with a registry, whose repository `private` requires ann's password.
type teams struct {
	*Store
	t        *testing.T
	registry *imagetest.Registry
	secret   v1.Layer // of the private image
	down     atomic.Bool
	requests atomic.Int32
}

func newTeams(t *testing.T) *teams {
	s := &teams{t: t, secret: imagetest.Layer(t, imagetest.File("code", "private"))}
	s.registry = imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.requests.Add(1)
			switch user, password, _ := r.BasicAuth(); {
			case s.down.Load():
				w.WriteHeader(http.StatusNotImplemented) // Clients don't retry after this status.
			case user+":"+password != "ann:right" && (r.URL.Path == "/v2/" || strings.HasPrefix(r.URL.Path, "/v2/private/")):
				w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
				w.WriteHeader(http.StatusUnauthorized)
			default:
				next.ServeHTTP(w, r)
			}
		})
	})
	s.registry.PushAs("ann", "right", "private:1", imagetest.Image(t, v1.Config{}, s.secret))
	s.registry.Push("public:1", imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("code", "public"))))
	s.Store = open(t, Options{Registry: s.registry.URL})
	return s
}

// order returns that of a confined container, or of an unconfined one for an empty group.
func (s *teams) order(group, image, password string) *local.LaunchContainer {
	order := &local.LaunchContainer{Container: &mesos.ContainerInfo{Mesos: &mesos.ContainerInfo_MesosInfo{Image: docker(image)}}}
	if group != "" {
		order.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(secrets.GroupLabel), Value: &group}, {Key: new(rights.ConfinedLabel), Value: new("true")}}}
	}
	if password != "" {
		config := fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`, s.registry.URL, base64.StdEncoding.EncodeToString([]byte("ann:"+password)))
		order.Container.Mesos.Image.Docker.Config = &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: config}}
	}
	return order
}

// start checks the error with which a container starts; empty: none.
func (s *teams) start(group, image, password, want string) {
	s.t.Helper()
	order := s.order(group, image, password)
	_, err := s.MakeRoot(ForContainer(s.t.Context(), order.Labels), id("task"), MainRoot, order.Container.Mesos.Image, nil)
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		s.t.Errorf("%s for %q with the password %q: got %v, want %q", image, group, password, err, want)
	}
	s.RemoveRoots(id("task"))
}

const denied, unconfirmed = "needs its own password", "must confirm once"

func TestStoredImageNeedsOwnPassword(t *testing.T) {
	s := newTeams(t)
	s.start("/a", "private:1", "right", "")
	s.start("/a", "public:1", "right", "")
	s.start("/b", "private:1", "", denied)
	s.start("/b", "private:1", "wrong", denied)
	s.start("", "private:1", "", "")
	s.down.Store(true)
	s.start("/a", "private:1", "right", "")
	s.start("/a", "private:1", "renewed", "") // The group has pulled it.
	s.start("/a", "private:1", "", unconfirmed)
	s.start("/b", "public:1", "", "")
	s.start("/b", "private:1", "", unconfirmed)
	s.start("/b", "private:1", "renewed", unconfirmed)
}

// Version 0.1.0 has stored images without a ledger.
func TestImagesOfEarlierVersion(t *testing.T) {
	s := newTeams(t)
	s.start("", "private:1", "right", "")
	s.start("", "public:1", "", "")
	running := s.order("/a", "private:1", "")
	if err := errors.Join(os.RemoveAll(s.ledger.Dir), s.InheritImage(running)); err != nil {
		t.Fatal(err)
	}
	s.Classify(t.Context())
	s.down.Store(true)
	s.start("/b", "public:1", "", "")
	s.start("/a", "private:1", "", "")
	s.start("/b", "private:1", "", unconfirmed)
	s.down.Store(false)
	if decided, err := s.CheckImage(t.Context(), running); !decided || err == nil || !strings.Contains(err.Error(), denied) {
		t.Errorf("got %v, %v for the running container", decided, err)
	}
	s.start("/a", "private:1", "right", "")
}

// An image that only lists the digest of a private layer doesn't get that layer from the store.
func TestStoredLayerNeedsProof(t *testing.T) {
	s := newTeams(t)
	s.start("/a", "private:1", "right", "")
	digest, _ := s.secret.DiffID()
	s.registry.Push("forged:1", imagetest.Image(t, v1.Config{}, forgedLayer{imagetest.Layer(t, imagetest.File("other", "")), digest}))
	s.start("/b", "forged:1", "", "digest mismatch")
	s.registry.Push("copy:1", imagetest.Image(t, v1.Config{}, s.secret))
	s.start("/b", "copy:1", "", "")
}

type forgedLayer struct {
	v1.Layer
	claimed v1.Hash
}

func (l forgedLayer) DiffID() (v1.Hash, error) { return l.claimed, nil }

// The same server is exempt under the name that the agent has configured, and forbidden under another one.
func TestPullStaysOffLoopback(t *testing.T) {
	s := newTeams(t)
	other := strings.Replace(s.registry.URL, "http://127.0.0.1", "localhost", 1) + "/public:1"
	before := s.requests.Load()
	if s.start("/a", other, "", "loopback"); s.requests.Load() != before {
		t.Error("the registry got a request")
	}
	s.start("", other, "", "")
	s.start("/a", other, "", "loopback")

	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a foreign layer was requested on loopback") }))
	defer service.Close()
	foreign, err := mutate.Append(empty.Image, mutate.Addendum{
		Layer: foreignLayer{imagetest.Layer(t, imagetest.File("foreign", ""))}, URLs: []string{strings.Replace(service.URL, "127.0.0.1", "localhost", 1)},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.registry.Push("foreign:1", foreign)
	s.start("/a", "foreign:1", "", "loopback")
}

// foreignLayer is not pushed to the registry.
type foreignLayer struct{ v1.Layer }

func (foreignLayer) MediaType() (types.MediaType, error) { return types.DockerForeignLayer, nil }
