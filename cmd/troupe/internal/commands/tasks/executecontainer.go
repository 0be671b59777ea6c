package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// container describes the container according to the flags; nil if none is required.
func (f *executeFlags) container() (*mesos.ContainerInfo, error) {
	if *f.image != "" {
		return f.imageContainer()
	}
	switch *f.containerizer {
	case "mesos":
		return f.mesosContainer(), nil
	case "docker":
		return f.dockerContainer()
	}
	return nil, fmt.Errorf("flag --containerizer=%s: expected mesos or docker", *f.containerizer)
}

// notWithImage are the flags that --image replaces, or that its container doesn't support.
var notWithImage = []string{"containerizer", "docker_image", "appc_image", "rlimits", "effective_capabilities", "bounding_capabilities"}

// imageContainer describes a container like that of `troupe app run --image`.
func (f *executeFlags) imageContainer() (*mesos.ContainerInfo, error) {
	networks := cli.SplitList(cmp.Or(*f.networks, routing.Name))
	if len(networks) != 1 {
		return nil, errors.New("flag --networks: a task with --image can join only one network")
	}
	return &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_DOCKER.Enum(), Volumes: f.volumes, TtyInfo: f.terminal(), NetworkInfos: []*mesos.NetworkInfo{{Name: &networks[0]}},
		Docker: &mesos.ContainerInfo_DockerInfo{Image: f.image, Network: mesos.ContainerInfo_DockerInfo_USER.Enum()},
	}, nil
}

// useBridgeWithoutNetwork moves the tasks of --image to the bridge if the cluster certainly lacks the network.
func (f *executeFlags) useBridgeWithoutNetwork(ctx context.Context, tasks []*mesos.TaskInfo) {
	if !errors.Is(preflight.CheckNetwork(ctx, f.marathon), preflight.ErrNoNetwork) {
		return
	}
	for _, task := range tasks {
		task.Container.NetworkInfos, task.Container.Docker.Network = nil, mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	}
}

// terminal returns nil without --tty.
func (f *executeFlags) terminal() *mesos.TTYInfo {
	switch {
	case !*f.tty:
		return nil
	case *f.interactive:
		return &mesos.TTYInfo{WindowSize: sizeOfScreen()}
	}
	return &mesos.TTYInfo{}
}

func (f *executeFlags) mesosContainer() *mesos.ContainerInfo {
	info := &mesos.ContainerInfo{Volumes: f.volumes, RlimitInfo: f.rlimits, TtyInfo: f.terminal()}
	switch {
	case *f.dockerImage != "":
		info.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
			Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: f.dockerImage},
		}}
	case *f.appcImage != "":
		info.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
			Type: mesos.Image_APPC.Enum(), Appc: &mesos.Image_Appc{Name: f.appcImage},
		}}
	}
	for _, network := range cli.SplitList(*f.networks) {
		info.NetworkInfos = append(info.NetworkInfos, &mesos.NetworkInfo{Name: &network})
	}
	if f.effectiveCapabilities != nil || f.boundingCapabilities != nil {
		info.LinuxInfo = &mesos.LinuxInfo{EffectiveCapabilities: f.effectiveCapabilities, BoundingCapabilities: f.boundingCapabilities}
	}
	if proto.Size(info) == 0 {
		return nil
	}
	info.Type = mesos.ContainerInfo_MESOS.Enum()
	return info
}

func (f *executeFlags) dockerContainer() (*mesos.ContainerInfo, error) {
	networks := cli.SplitList(*f.networks)
	switch {
	case *f.dockerImage == "":
		return nil, fmt.Errorf("flag --containerizer=docker requires --docker_image")
	case *f.tty:
		return nil, fmt.Errorf("flag --tty: the docker containerizer doesn't support terminals")
	case len(networks) > 1:
		return nil, fmt.Errorf("flag --networks: the docker containerizer supports only one network")
	}
	info := &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: f.dockerImage}, Volumes: f.volumes,
	}
	for _, network := range networks {
		info.Docker.Network = mesos.ContainerInfo_DockerInfo_USER.Enum()
		info.NetworkInfos = []*mesos.NetworkInfo{{Name: &network}}
	}
	return info, nil
}

func parseVolumes(list string) ([]*mesos.Volume, error) {
	if list == "" {
		return nil, nil
	}
	// A list is not a message, so decode it as a field of one.
	parsed := &mesos.ContainerInfo{}
	err := codec.UnmarshalJSON([]byte(`{"type":"MESOS","volumes":`+list+`}`), parsed)
	return parsed.Volumes, err
}
