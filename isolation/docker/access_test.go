package docker

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A confined container gets a private image of the engine only with its own password, and a registry on loopback only
// if the agent has configured it.
func confinedImages(a *agent) {
	var down atomic.Bool
	var requests atomic.Int32
	serve := func(private bool) (address, image string) {
		registry := imagetest.Serve(a.t, func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				if _, password, _ := r.BasicAuth(); down.Load() {
					w.WriteHeader(http.StatusNotImplemented)
				} else if private && password != "right" {
					w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
					w.WriteHeader(http.StatusUnauthorized)
				} else {
					next.ServeHTTP(w, r)
				}
			})
		})
		address = strings.TrimPrefix(registry.URL, "http://")
		a.engine.Reach(address)
		return address, registry.PushAs("ann", "right", "app:1", imagetest.Image(a.t, v1.Config{}, imagetest.Layer(a.t, imagetest.File("from", address))))
	}
	privateRegistry, private := serve(true)
	publicRegistry, public := serve(false)
	group := "/shop"
	order := func(image, password string) *local.LaunchContainer {
		order := a.order("confined", "true")
		order.Container.Docker.Image, order.Labels = &image, &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
		order.Labels.Labels = append(order.Labels.Labels, &mesos.Label{Key: new(secrets.GroupLabel), Value: new(group)})
		if password != "" {
			config := fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`, privateRegistry, base64.StdEncoding.EncodeToString([]byte("ann:"+password)))
			order.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Docker: &mesos.Image_Docker{Config: &mesos.Secret{Value: &mesos.Secret_Value{Data: config}}}}}
		}
		return order
	}
	pull := func(image, password, want string) {
		a.t.Helper()
		if err := a.newContainer(order(image, password)).pull(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			a.t.Errorf("%s with the password %q: got %v, want %q", image, password, err, want)
		}
	}
	before := requests.Load()
	if pull(public, "", "loopback"); requests.Load() != before {
		a.t.Error("the registry got a request")
	}
	a.options.Registries = []string{privateRegistry, publicRegistry}
	pull(private, "right", "")
	pull(public, "", "")
	pull(private, "", "needs its own password")
	pull(private, "expired", "") // The group has pulled the image with its former login.
	group = "/blog"
	pull(private, "wrong", "needs its own password")
	group = "/shop"
	stored, err := a.newContainer(order(private, "")).inspectImage()
	if err != nil {
		a.t.Fatal(err)
	}
	pull(strings.TrimPrefix(stored.ID, "sha256:")[:12], "", "not by ID")
	down.Store(true)
	pull(private, "right", "")
	pull(public, "", "")
	pull(private, "", "must confirm once")

	// An earlier version has pulled the images, and one of them is running.
	os.RemoveAll(a.ledger.Dir)
	if err := a.InheritImage(order(public, "")); err != nil {
		a.t.Fatal(err)
	}
	pull(public, "", "")
	pull(private, "right", "must confirm once")
	down.Store(false)
	pull(private, "right", "")
	if decided, err := a.CheckImage(a.t.Context(), order(private, "")); !decided || err == nil {
		a.t.Errorf("got %v, %v for a running container without a password", decided, err)
	}
}
