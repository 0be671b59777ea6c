package docker

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// The registry requires authentication, and the tag of the image moves to new versions.
func pulls(a *agent) {
	registry := imagetest.Serve(a.t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if user, password, _ := r.BasicAuth(); user != "ann" || password != "pass:word" {
				w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
				http.Error(w, `{"errors":[{"code":"UNAUTHORIZED","message":"who are you?"}]}`, http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	address := strings.TrimPrefix(registry.URL, "http://")
	a.engine.Reach(address)
	busybox := imagetest.Busybox(a.t)
	push := func(version string) string {
		return registry.PushAs("ann", "pass:word", "app:latest",
			imagetest.Image(a.t, v1.Config{Env: []string{"PATH=/bin", "VERSION=" + version}}, busybox))
	}
	name := push("1")
	known := fmt.Sprintf(`{"%s":{"auth":"%s"}}`, address, base64.StdEncoding.EncodeToString([]byte("ann:pass:word")))

	order := a.order("stranger", "true")
	order.Container.Docker.Image = &name
	if _, err := a.launch(order); err == nil || !strings.Contains(err.Error(), "pull image '"+name+"'") {
		a.t.Errorf("without credentials: %v", err)
	}
	run := func(id, file, content, want string, force bool) {
		order := a.order(id, "echo $VERSION")
		order.Container.Docker.Image, order.Container.Docker.ForcePullImage = &name, &force
		if file != "" {
			path := filepath.Join(order.GetSandbox(), file) // like a downloaded URI of the task
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				a.t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				a.t.Fatal(err)
			}
		}
		a.expect(order, want+"\n")
	}
	pulled := 0
	a.Containerizer.options.Pulled = func(time.Duration) { pulled++ }
	run("first", ".dockercfg", known, "1", false)
	push("2")
	run("old", "", "", "1", false)
	run("new", ".docker/config.json", `{"auths":`+known+`}`, "2", true)
	push("3")
	a.Containerizer.options.Credentials = `{"auths":` + known + `}`
	run("agent", "", "", "3", true)
	push("4")
	always := a.order("always", "echo $VERSION")
	always.Container.Docker.Image, always.Container.Docker.Parameters = &name, []*mesos.Parameter{{Key: new("pull"), Value: new("always")}}
	a.expect(always, "4\n")
	if pulled != 4 {
		a.t.Errorf("reported %d successful pulls, want 4", pulled)
	}
	foreign := a.order("foreign", "true")
	foreign.Container.Docker.Image, foreign.Container.Docker.Parameters = &name, []*mesos.Parameter{{Key: new("platform"), Value: new("linux/s390x")}}
	if _, err := a.launch(foreign); err == nil || !strings.Contains(err.Error(), "s390x") {
		a.t.Errorf("image for another platform: %v", err)
	}
}

// The engine would start the image, and its program would fail.
func foreignImage(a *agent) {
	foreign := imagetest.Image(a.t, v1.Config{}, imagetest.Busybox(a.t))
	config, err := foreign.ConfigFile()
	if err == nil {
		config.Architecture = "sparc64"
		foreign, err = mutate.ConfigFile(foreign, config)
	}
	if err != nil {
		a.t.Fatal(err)
	}
	a.engine.Load("foreign:1", foreign)
	order := a.order("sparc", "true")
	order.Container.Docker.Image = new("foreign:1")
	if _, err := a.launch(order); err == nil || !strings.Contains(err.Error(), "is for linux/sparc64, but this host is linux/") {
		a.t.Errorf("error %v", err)
	}
}
