package main

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
)

// This file contains the steps of TestApplication that build and push images.

const builderAddress = "10.0.0.254:2375"

// shopSource is an absolute path, because tests that build packages change the directory.
var shopSource, _ = filepath.Abs("testdata/application/shop")

// startBuilder starts the Docker engine of all hosts, with the image python. The engine has no route to the cluster.
func (a *application) startBuilder() {
	engine := dockertest.Start(a.t)
	layer, err := tarball.LayerFromFile(filepath.Join(layers, "python.tar.gz"))
	if err != nil {
		a.t.Fatal(err)
	}
	python, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}})
	if err == nil {
		python, err = mutate.AppendLayers(python, layer)
	}
	if err != nil {
		a.t.Fatal(err)
	}
	engine.Load("python:latest", python)
	listener, err := net.Listen("tcp", builderAddress)
	if err != nil {
		a.t.Fatal(err)
	}
	proxy := reverseproxy.To(&url.URL{Scheme: "http", Host: "docker"})
	proxy.Transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", engine.Socket) }}
	server := &http.Server{Handler: proxy}
	a.t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
}

// installDocker gives eve the program docker.
func (h *host) installDocker() {
	program, err := exec.LookPath("docker")
	if err != nil {
		h.t.Fatal(err)
	}
	h.Put(program, "/home/eve/bin/docker")
	h.MustRun("echo export DOCKER_HOST=tcp://" + builderAddress + " >> /home/eve/.profile")
}

// writeSource puts a version of the program into eve's folder src.
func (h *host) writeSource(version string) {
	h.Put(shopSource, "/home/eve/src/shop")
	h.MustRun(`cd /home/eve/src; sed -i 's/^VERSION = .*/VERSION = "` + version + `"/' shop
		printf '%s\n' 'FROM python' 'COPY shop /usr/bin/' 'CMD ["shop"]' > Dockerfile`)
}

// manageImages types the commands of docs/reference/images.md.
func (a *application) manageImages() {
	const page = "images"
	h := a.hosts[0]
	run := shown(a.t, page, "troupe app run shop/web --build=. --port=8000 --domain=shop.example.com")
	h.MustRun(asUser("cd src; " + strings.Replace(run, "--domain=shop.example.com", "--cpus=0.1", 1))) // /prod has the domain.
	h.MustRun(asUser("cd src; " + shown(a.t, page, "troupe app update shop/web --build=.") + " && " + shown(a.t, page, "docker build --tag=shop/web:42 .")))
	h.enter(page, "troupe image push shop/web:42")
	h.await(page, "troupe image list", "^shop/web +42,latest .* /shop/web$")
	h.enter(page, "troupe image delete shop/web:42")
	h.MustRun("troupe app delete shop/web")
	if output := h.enter(page, "troupe image prune --keep=1 --dry-run"); !strings.Contains(output, "would delete prod/web@") {
		a.t.Errorf("the prune doesn't name the version whose migration has failed: %s", output)
	}
}

// startImageOnNewHost runs the first image on a new host, while the one that has received its push is off.
func (a *application) startImageOnNewHost(from *host) {
	added := a.addHost()
	added.MustRun(asUser(from.MustRun("troupe invite 2>/dev/null")))
	from.MustRun(`troupe apply - <<< '- {id: /prod/first, cpus: 0.1, constraints: [[hostname, IS, ` + added.address + `]], container: {docker: {image: "` + a.firstImage + `"}}}'`)
	a.awaitInstances(from, "prod/first", "run on the new host", onHosts(added))
}
