package docker

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/internal/pushedtest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
)

// The agent removes the images that it has pulled or loaded, with their terminated containers. It leaves those of the host's users.
func unusedImages(a *agent) {
	if _, err := a.Recover(a.t.Context(), nil); err != nil {
		a.t.Fatal(err)
	}
	registry := imagetest.Serve(a.t, nil)
	a.engine.Reach(strings.TrimPrefix(registry.URL, "http://"))
	store, masters := pushedtest.Serve(a.t)
	a.masters = image.NewMasters(masters, a.options.Log)
	busybox := imagetest.Busybox(a.t)
	ids := map[string]string{}
	build := func(name string) v1.Image {
		built := imagetest.Image(a.t, v1.Config{Env: []string{"PATH=/bin", "NAME=" + name}}, busybox)
		id, _ := built.ConfigName()
		ids[name] = id.String()
		return built
	}
	order := func(id, name, script string) *local.LaunchContainer {
		order := a.order(id, script)
		order.Container.Docker.Image, order.Container.Docker.ForcePullImage = &name, new(true)
		return order
	}
	a.run(order("replaced", registry.Push("app:latest", build("replaced")), "true"))
	job := registry.Push("app:latest", build("job"))
	a.run(order("job", job, "true"))
	pinned := build("pinned")
	digest, _ := pinned.Digest()
	a.run(order("pinned", registry.Push("app:2", pinned)+"@"+digest.String(), "true"))
	tagged := registry.Push("app:3", build("tagged"))
	a.run(order("tagged", tagged, "true"))
	if _, err := a.engine.ImageTag(a.t.Context(), client.ImageTagOptions{Source: tagged, Target: "mine:1"}); err != nil {
		a.t.Fatal(err)
	}
	for _, name := range []string{"pushed", "pushed-job"} {
		store.Push("lab/job:1", build(name))
		a.run(order(name, "troupe.internal/lab/job:1", "true"))
	}
	running := order("running", registry.Push("app:4", build("running")), "sleep 999")
	ended, err := a.launch(running)
	if err != nil {
		a.t.Fatal(err)
	}
	a.engine.Load("built:1", build("built"))

	collector := &image.Collector{Headroom: 2, FindNeeded: func(context.Context) ([]string, error) {
		return []string{job, "troupe.internal/lab/job:1"}, nil
	}}
	if err := collector.FreeSpace(a.t.Context(), a.Containerizer); err != nil {
		a.t.Error(err)
	}
	for name, want := range map[string]bool{
		"replaced": false, "pinned": false, "pushed": false, "job": true, "pushed-job": true, "tagged": true, "running": true, "built": true,
	} {
		if _, err := a.engine.ImageInspect(a.t.Context(), ids[name]); (err == nil) != want {
			a.t.Errorf("the image %s exists: %t, want %t", name, err == nil, want)
		}
	}
	a.Destroy(running.GetContainerId())
	receive(a.t, ended)
}

// A pull that finds the engine's disk full removes unused images, and the collector watches that disk.
func TestPullMakesRoom(t *testing.T) {
	hosttest.Long(t)
	hosttest.NeedRoot(t, "to mount a small disk")
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=60m"); err != nil {
		hosttest.Need(t, "the permission to mount a tmpfs")
	}
	t.Cleanup(func() { syscall.Unmount(disk, syscall.MNT_DETACH) })
	a := &agent{engine: dockertest.Start(t), work: processtest.TempDir(t), t: t}
	a.engine.Kill()
	a.engine.Open("--data-root=" + disk)
	a.open()
	a.options.Collector = &image.Collector{}
	if directory, err := a.ImageDirectory(t.Context()); directory != disk {
		t.Errorf("got the directory %q (%v), want %s", directory, err, disk)
	}
	registry := imagetest.Serve(t, nil)
	a.engine.Reach(strings.TrimPrefix(registry.URL, "http://"))
	pull := func(version, megabytes int) error {
		order, code := a.order("pull", "true"), imagetest.File("code", strings.Repeat(fmt.Sprint(version), megabytes<<20))
		order.Container.Docker.Image = new(registry.Push(fmt.Sprint("app:", version), imagetest.Image(t, v1.Config{}, imagetest.Layer(t, code))))
		return a.newContainer(order).pull()
	}
	for version := range 4 {
		if err := pull(version, 25); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
	}
	if err := pull(5, 70); !isFull(err) {
		t.Errorf("too large an image: %v", err)
	}
}
