package filesystem

import (
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
)

// Finish completes the launch of a container of the type DOCKER. The containerizer calls it after all isolators.
func (r runtime) Finish(launch *container.Launch) error {
	return r.translate(launch, (*dockerrun.Options).Finish)
}

// translate performs a step of package dockerrun, if the container has the type DOCKER.
func (r runtime) translate(launch *container.Launch, step func(*dockerrun.Options, *shim.Spec, dockerrun.Image) error) error {
	id := launch.Order.GetContainerId()
	config, ok := r.images.Config(id)
	if !ok || !container.IsDocker(launch.Order) {
		return nil
	}
	options, err := dockerrun.Parse(launch.Order)
	if err != nil {
		return err
	}
	return step(options, launch.Spec, dockerrun.Image{Config: config, ReadFile: func(name string) []byte { return r.images.ReadFile(id, name) }})
}
