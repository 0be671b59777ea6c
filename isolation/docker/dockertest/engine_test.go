package dockertest

import (
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// The cleanup succeeds while another client removes the same containers.
func TestConcurrentRemoval(t *testing.T) {
	engine := Start(t)
	engine.Load("shell:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	for range 2 {
		created, err := engine.ContainerCreate(t.Context(), client.ContainerCreateOptions{
			Config:     &container.Config{Image: "shell:1", Cmd: []string{"sleep", "1000"}},
			HostConfig: &container.HostConfig{NetworkMode: "none"},
		})
		if err == nil {
			_, err = engine.ContainerStart(t.Context(), created.ID, client.ContainerStartOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	other := make(chan error)
	go func() { other <- engine.removeContainers() }()
	if err := engine.removeContainers(); err != nil {
		t.Error(err)
	}
	if list, err := engine.ContainerList(t.Context(), client.ContainerListOptions{All: true}); err != nil || len(list.Items) != 0 {
		t.Errorf("%d containers remain; error %v", len(list.Items), err)
	}
	if err := <-other; err != nil {
		t.Error(err)
	}
}
