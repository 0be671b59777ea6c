package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// BridgeNetwork is the network of Docker containers in bridge mode. It is the default name of this network in Marathon.
const BridgeNetwork = "mesos-bridge"

// IsDocker reports whether a container has the type DOCKER. It expects the defaults of `docker run`.
func IsDocker(order *local.LaunchContainer) bool {
	return order.GetContainer() != nil && order.Container.GetType() == mesos.ContainerInfo_DOCKER
}

// withoutDocker translates the settings of a container of the type DOCKER, so that it runs without a Docker engine. It
// refuses settings that only the engine supports. The type stays the same.
func withoutDocker(order *local.LaunchContainer) (*local.LaunchContainer, error) {
	if !IsDocker(order) {
		return order, nil
	}
	order = proto.CloneOf(order)
	info, docker := order.Container, order.Container.GetDocker()
	switch {
	case docker.GetImage() == "":
		return nil, errors.New("a container of the type DOCKER requires docker.image")
	case order.Command == nil || order.ContainerId.GetParent() != nil:
		return nil, errors.New("task groups can't use containers of the type DOCKER, because their tasks share a container")
	case docker.GetVolumeDriver() != "":
		return nil, fmt.Errorf("the container setting 'volume_driver' %w", dockerrun.ErrNeedsEngine)
	}
	options, err := dockerrun.Parse(order)
	if err != nil {
		return nil, err
	}
	if options.Hostname != "" && docker.GetNetwork() != mesos.ContainerInfo_DockerInfo_HOST {
		info.Hostname = &options.Hostname
	}
	options.ShareNamespaces()
	if err := options.MoveImageUser(); err != nil {
		return nil, err
	}
	image := &mesos.Image_Docker{Name: docker.Image, Config: info.GetMesos().GetImage().GetDocker().GetConfig()}
	info.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
		Type: mesos.Image_DOCKER.Enum(), Docker: image, Cached: new(!docker.GetForcePullImage()),
	}}
	return order, addDockerNetwork(order)
}

// ownVolumesAsImageUser gives the persistent volumes to a user of the image, like to a user of the host.
func (ct *container) ownVolumesAsImageUser() error {
	if !IsDocker(ct.order) || ct.spec.UID == 0 {
		return nil
	}
	links, err := ct.containerizer.persistentLinks(ct.order.GetResources())
	for _, link := range links {
		if err == nil && !(link.shared && ct.containerizer.inUse(link, ct)) {
			err = os.Chown(link.target, int(ct.spec.UID), int(ct.spec.GID))
		}
	}
	return err
}

// stop sends the stop signal of a container of the type DOCKER, which replaces SIGTERM.
func (r *running) stop() error {
	if r.docker.StopsFirstOnly {
		return errors.Join(r.setStage(shim.FirstSignaled), signalProcess(r.FirstPID, r.FirstStart, r.docker.StopSignal))
	}
	return errors.Join(r.setStage(shim.AllSignaled), r.signalAll(r.docker.StopSignal, syscall.SIGCONT))
}

// HoldsPort reports whether a port of the host is among the resources of a container, or among the named ports that its
// agent has admitted.
func HoldsPort(order *local.LaunchContainer, port uint32) bool {
	named, _ := routing.HostPorts(order.GetLabels())
	return slices.ContainsFunc(named, func(p routing.HostPort) bool { return uint32(p.Number) == port }) || slices.ContainsFunc(resources.New(order.GetResources()...).Ports(), func(r resources.Range) bool {
		return r.Begin <= uint64(port) && uint64(port) <= r.End
	})
}

func addDockerNetwork(order *local.LaunchContainer) error {
	info, docker := order.GetContainer(), order.GetContainer().GetDocker()
	switch docker.GetNetwork() {
	case mesos.ContainerInfo_DockerInfo_HOST:
		if len(docker.GetPortMappings()) > 0 {
			return errors.New("port_mappings require the network BRIDGE or USER, not HOST")
		}
		info.NetworkInfos = nil
		return nil
	case mesos.ContainerInfo_DockerInfo_BRIDGE:
		info.NetworkInfos = []*mesos.NetworkInfo{{Name: new(BridgeNetwork)}}
	case mesos.ContainerInfo_DockerInfo_USER:
		if len(info.GetNetworkInfos()) != 1 || info.GetNetworkInfos()[0].GetName() == "" {
			return errors.New("network USER requires exactly one network_infos with the name of a network")
		}
	default:
		return fmt.Errorf("the container network %s %w", docker.GetNetwork(), dockerrun.ErrNeedsEngine)
	}
	for _, mapping := range docker.GetPortMappings() {
		if !HoldsPort(order, mapping.GetHostPort()) {
			return fmt.Errorf("port_mappings: host_port %d is not among the ports of the task's resources", mapping.GetHostPort())
		}
		info.NetworkInfos[0].PortMappings = append(info.NetworkInfos[0].PortMappings, &mesos.NetworkInfo_PortMapping{
			HostPort: mapping.HostPort, ContainerPort: mapping.ContainerPort, Protocol: mapping.Protocol,
		})
	}
	return nil
}

// dockerRecord returns the settings of a running container of the type DOCKER, otherwise nil.
func (ct *container) dockerRecord() *dockerrun.Record {
	ct.containerizer.mu.Lock()
	defer ct.containerizer.mu.Unlock()
	if ct.running == nil {
		return nil
	}
	return ct.running.docker
}

// ImageCheck returns the HEALTHCHECK of a running container's image with its command, or nil if there is none.
func (c *Containerizer) ImageCheck(_ context.Context, id *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error) {
	ct, err := c.find(id)
	if err != nil {
		return nil, nil, err
	}
	record := ct.dockerRecord()
	if record == nil || record.HealthCheck == nil {
		return nil, nil, nil
	}
	program := record.HealthCheck.Program
	return record.HealthCheck, &mesos.CommandInfo{Shell: new(false), Value: &program[0], Arguments: program}, nil
}
