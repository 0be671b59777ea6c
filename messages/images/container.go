package images

import (
	"fmt"
	"iter"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// In returns the pushed images of a container, after their paths in its JSON. The container can be nil.
func In(container *mesos.ContainerInfo) iter.Seq2[string, string] {
	return matching(container, IsPushed)
}

// AllIn is like In, and includes the images of other registries.
func AllIn(container *mesos.ContainerInfo) iter.Seq2[string, string] {
	return matching(container, func(image string) bool { return image != "" })
}

func matching(container *mesos.ContainerInfo, matches func(image string) bool) iter.Seq2[string, string] {
	return func(yield func(path, image string) bool) {
		docker, own := container.GetDocker().GetImage(), container.GetMesos().GetImage().GetDocker().GetName()
		if matches(docker) && !yield("/docker/image", docker) || matches(own) && own != docker && !yield(MesosPath, own) {
			return
		}
		for i, volume := range container.GetVolumes() {
			if image := volume.GetImage().GetDocker().GetName(); matches(image) && !yield(fmt.Sprintf("/volumes(%d)/image", i), image) {
				return
			}
		}
	}
}

// MesosPath is the path of the image in a container of the type MESOS.
const MesosPath = "/mesos/image"
