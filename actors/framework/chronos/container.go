package chronos

import (
	"cmp"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/images"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

const typeDocker = "DOCKER"

// completeContainer adds default values to the definition of a container, and returns an error if it is invalid.
func completeContainer(job *pb.Job) *pb.Refused {
	of := job.Container
	if of == nil {
		return nil
	}
	wrong := ""
	choose := func(name string, value *string, choices ...string) {
		if *value == "" {
			*value = choices[0]
		}
		if *value = strings.ToUpper(*value); !slices.Contains(choices, *value) && wrong == "" {
			wrong = name + " is '" + *value + "'; expected " + strings.Join(choices, " or ")
		}
	}
	choose("type", &of.Type, typeDocker, "MESOS")
	choose("network", &of.Network, "HOST", "BRIDGE", "USER")
	for _, volume := range of.Volumes {
		choose("mode of a volume", &volume.Mode, "RW", "RO")
		if volume.ContainerPath == "" && wrong == "" {
			wrong = "a volume has no containerPath"
		}
		if wrong == "" {
			wrong = cmp.Or(checkImageVolume(volume), checkNamedVolume(job, volume))
		}
	}
	if of.Image == "" && of.Type == typeDocker && wrong == "" {
		wrong = "no image is specified"
	}
	for _, network := range of.NetworkInfos {
		for _, mapping := range network.PortMappings {
			if (mapping.HostPort < 0 || mapping.HostPort > 65535 || mapping.ContainerPort < 1 || mapping.ContainerPort > 65535) && wrong == "" {
				wrong = "port numbers must be between 1 and 65535"
			}
		}
	}
	if wrong != "" {
		return refuse("container of job '%s': %s", job.Name, wrong)
	}
	return nil
}

// checkImageVolume returns the mistake in a volume with an image; empty if there is none.
func checkImageVolume(v *pb.Volume) string {
	if v.Image == nil {
		return ""
	}
	if v.HostPath != "" || v.External != nil || v.Persistent != nil || v.Secret != nil || v.Content != nil {
		return "the volume at " + v.ContainerPath + " can't have both an image and another source"
	}
	if err := images.CheckMount(*v.Image, v.Mode); err != nil {
		return "the volume at " + v.ContainerPath + ": " + err.Error()
	}
	return ""
}

// container describes the container of a job; nil if the agent's default container is sufficient.
func container(job *pb.Job) *mesos.ContainerInfo {
	of := job.Container
	if of == nil {
		return nil
	}
	info := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	for _, volume := range of.Volumes {
		if volume.Persistent == nil { // See mountVolumes.
			info.Volumes = append(info.Volumes, mount(volume))
		}
	}
	if of.NetworkName != "" {
		info.NetworkInfos = append(info.NetworkInfos, &mesos.NetworkInfo{Name: &of.NetworkName})
	}
	for _, network := range of.NetworkInfos {
		info.NetworkInfos = append(info.NetworkInfos, networkInfo(network))
	}
	if of.Type == typeDocker {
		info.Type = mesos.ContainerInfo_DOCKER.Enum()
		info.Docker = &mesos.ContainerInfo_DockerInfo{
			Image: &of.Image, ForcePullImage: &of.ForcePullImage, Parameters: parameters(of.Parameters),
			Network: mesos.ContainerInfo_DockerInfo_Network(mesos.ContainerInfo_DockerInfo_Network_value[of.Network]).Enum(),
		}
	}
	if of.Image != "" && (of.Type != typeDocker || of.PullConfig != nil) { // DockerInfo has no field for credentials.
		image := &mesos.Image_Docker{Name: &of.Image}
		if of.PullConfig != nil {
			image.Config = secrets.Reference(of.PullConfig.Secret)
		}
		info.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: image, Cached: new(!of.ForcePullImage)}}
	}
	return info
}

func mount(of *pb.Volume) *mesos.Volume {
	volume := &mesos.Volume{ContainerPath: &of.ContainerPath, Mode: mesos.Volume_Mode(mesos.Volume_Mode_value[of.Mode]).Enum()}
	if of.HostPath != "" {
		volume.HostPath = &of.HostPath
	}
	switch {
	case of.Image != nil:
		volume.Image = &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: of.Image}}
	case of.Content != nil:
		volume.Mode, volume.Source = mesos.Volume_RO.Enum(), secrets.Content(*of.Content)
	case of.Secret != nil:
		volume.Mode, volume.Source = mesos.Volume_RO.Enum(), &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: secrets.Reference(*of.Secret)}
	}
	if external := of.External; external != nil {
		volume.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(), DockerVolume: &mesos.Volume_Source_DockerVolume{
			Driver: &external.Provider, Name: &external.Name, DriverOptions: &mesos.Parameters{Parameter: parameters(external.Options)},
		}}
	}
	return volume
}

func networkInfo(of *pb.NetworkInfo) *mesos.NetworkInfo {
	info := &mesos.NetworkInfo{Name: &of.Name}
	if len(of.Labels) > 0 {
		info.Labels = &mesos.Labels{}
	}
	for _, label := range of.Labels {
		if !secrets.IsReserved(label.Key) { // Jobs from earlier versions can contain such labels.
			info.Labels.Labels = append(info.Labels.Labels, &mesos.Label{Key: &label.Key, Value: &label.Value})
		}
	}
	for _, mapping := range of.PortMappings {
		port := &mesos.NetworkInfo_PortMapping{HostPort: new(uint32(mapping.HostPort)), ContainerPort: new(uint32(mapping.ContainerPort))}
		if mapping.Protocol != "" {
			port.Protocol = &mapping.Protocol
		}
		info.PortMappings = append(info.PortMappings, port)
	}
	return info
}

func parameters(of []*pb.Parameter) []*mesos.Parameter {
	var list []*mesos.Parameter
	for _, parameter := range of {
		list = append(list, &mesos.Parameter{Key: &parameter.Key, Value: &parameter.Value})
	}
	return list
}
