package main

import (
	"fmt"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// wiki is a Compose project next to the application, whose deployments leave much behind. Its 30 services share a configuration
// file of 29 KB. One of them runs on the first host, and gets a new image of 20 MB with each deployment.
type wiki struct {
	*application
	push        func(name string, image v1.Image)
	base        v1.Layer
	deployments int
}

const (
	// rememberedVersions is the number of versions that Marathon keeps of an app.
	rememberedVersions = 50
	// deploymentsPerFile is the number of deployments with the same configuration file.
	deploymentsPerFile = 5
)

// deploy deploys the next n versions, and checks that the last one runs with its image and its file.
func (w *wiki) deploy(n int) {
	h := w.hosts[0]
	var build, edition string
	for range n {
		build, edition = fmt.Sprint(w.deployments), fmt.Sprint(w.deployments/deploymentsPerFile)
		w.deployments++
		w.push("wiki:"+build, w.newImage(build))
		h.MustRun(fmt.Sprintf(`set -e; mkdir -p wiki; cd wiki
			{ echo %s; seq -f 'location /page%%g { proxy_pass http://backend; }' 600; } > site.conf
			echo '%s' > compose.yaml; troupe apply compose.yaml`, edition, wikiProject(build, h)))
	}
	got := h.MustRun("troupe exec wiki/web -- sh -c 'cat /build /etc/site.conf' | sed -n 1,2p")
	if want := build + "\n" + edition; strings.TrimSpace(got) != want {
		w.t.Errorf("the wiki has the build and the file %q, want %q", got, want)
	}
}

func (w *wiki) newImage(build string) v1.Image {
	code := imagetest.Layer(w.t, imagetest.File("build", build+"\n"), imagetest.File("code", strings.Repeat("x", 20<<20)))
	compressed, err := tarball.LayerFromOpener(code.Uncompressed) // The registry keeps all images in memory.
	if err != nil {
		w.t.Fatal(err)
	}
	return imagetest.Image(w.t, v1.Config{Env: []string{"PATH=/bin"}}, w.base, compressed)
}

func wikiProject(build string, h *host) string {
	common := fmt.Sprintf(`environment: [BUILD=%s], volumes: ["./site.conf:/etc/site.conf:ro"]`, build)
	services := fmt.Sprintf(`web: {image: "wiki:%s", %s, command: sleep 100000, stop_signal: SIGKILL,
		healthcheck: {test: "true", start_period: 10m, start_interval: 1s, interval: 10m},
		deploy: {placement: {constraints: [node.hostname == %s]}}}`, build, common, h.address)
	for n := 1; n < 30; n++ {
		services += fmt.Sprintf(", worker%d: {image: redis, scale: 0, %s}", n, common)
	}
	return "{name: wiki, services: {" + services + "}}"
}
