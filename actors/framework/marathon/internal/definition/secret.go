package definition

import (
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Definitions contain the text of configuration files, but only references to secrets. The agent gets their values from
// its resolver or from the masters, which decide by the task's labels.

// SecretOf returns the name of the secret that a variable refers to.
func SecretOf(value *structpb.Value) (name string, isSecret bool) {
	secret, isSecret := value.GetStructValue().GetFields()["secret"]
	return secret.GetStringValue(), isSecret
}

// Secret returns a reference to one of the app's secrets.
func Secret(definition *pb.App, name string) *mesos.Secret {
	return secrets.Reference(definition.GetSecrets()[name].GetSource())
}

// AppFiles returns one element for each volume of an app.
func AppFiles(a *pb.App) (files []secrets.File) {
	for _, volume := range a.GetContainer().GetVolumes() {
		files = append(files, appFile(volume))
	}
	return files
}

func appFile(v *pb.Volume) secrets.File {
	return secrets.File{Secret: v.Secret, Content: v.Content, Path: v.File, Permissions: v.Permissions, Owner: v.Owner}
}

func podFile(v *pb.PodVolume) secrets.File {
	return secrets.File{Secret: v.Secret, Content: v.Content, Path: v.File, Permissions: v.Permissions}
}

// MountedFiles returns one element for each volume that a container of a pod mounts.
func MountedFiles(pod *pb.Pod, container *pb.PodContainer) (files []secrets.File) {
	for _, mounted := range container.VolumeMounts {
		at := slices.IndexFunc(pod.Volumes, func(v *pb.PodVolume) bool { return v.GetName() == mounted.GetName() })
		files = append(files, podFile(pod.Volumes[at]))
	}
	return files
}
