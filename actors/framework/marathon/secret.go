package marathon

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Definitions contain the text of configuration files, but only references to secrets. The agent gets their values from
// its resolver or from the masters, which decide by the task's labels.

// secretOf returns the name of the secret that a variable refers to.
func secretOf(value *structpb.Value) (name string, isSecret bool) {
	secret, isSecret := value.GetStructValue().GetFields()["secret"]
	return secret.GetStringValue(), isSecret
}

// secret returns a reference to one of the app's secrets.
func secret(definition *pb.App, name string) *mesos.Secret {
	return secrets.Reference(definition.GetSecrets()[name].GetSource())
}

// scopedLabels returns the labels for a task or an executor of a definition. files are the volumes of its container.
func scopedLabels(definition *pb.App, own map[string]string, files []secrets.File) *mesos.Labels {
	scope := secrets.Scope{Group: appid.Parent(definition.GetId()), Files: files}
	for _, name := range sortedKeys(definition.GetSecrets()) {
		scope.Sources = append(scope.Sources, definition.Secrets[name].GetSource())
	}
	return scope.AddTo(labels(own))
}

// appFiles returns one element for each volume of an app.
func appFiles(a *pb.App) (files []secrets.File) {
	for _, volume := range a.GetContainer().GetVolumes() {
		files = append(files, appFile(volume))
	}
	return files
}

func appFile(v *pb.Volume) secrets.File {
	return secrets.File{Secret: v.Secret, Content: v.Content, Path: v.File, Permissions: v.Permissions}
}

func podFile(v *pb.PodVolume) secrets.File {
	return secrets.File{Secret: v.Secret, Content: v.Content, Path: v.File, Permissions: v.Permissions}
}

// mountedFiles returns one element for each volume that a container of a pod mounts.
func mountedFiles(pod *pb.Pod, container *pb.PodContainer) (files []secrets.File) {
	for _, mounted := range container.VolumeMounts {
		at := slices.IndexFunc(pod.Volumes, func(v *pb.PodVolume) bool { return v.GetName() == mounted.GetName() })
		files = append(files, podFile(pod.Volumes[at]))
	}
	return files
}

// validateFiles checks the configuration files of an app or pod.
func validateFiles(p *problems, a *pb.App) {
	at, files := "/container/volumes", appFiles(a)
	if isPod(a) {
		at, files = "/volumes", nil
		for _, volume := range a.Pod.Volumes {
			files = append(files, podFile(volume))
		}
	}
	secrets.CheckFiles(files, func(index int, field string, err error) { p.add(fmt.Sprintf("%s(%d)/%s", at, index, field), "%v", err) })
}
