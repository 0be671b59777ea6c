package task

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
)

// Violations returns those of the tasks of a definition. stored is the one that it replaces; it can be nil.
func Violations(def, stored *pb.App, author rights.Set) []admission.Violation {
	mountsImage := slices.ContainsFunc(def.GetContainer().GetVolumes(), func(v *pb.Volume) bool { return v.Image != nil })
	hasOwnedInputs := mountsImage || images.IsPushed(definition.ImageOf(def)) || len(def.GetSecrets()) > 0
	if author == nil && !def.GetConfined() && !hasOwnedInputs {
		return nil
	}
	return admission.Check(admission.Request{Task: draftTask(def), Stored: draftTask(stored), Author: author})
}

// draftTask returns the parts of a definition's tasks that don't depend on an offer. The definition can be invalid, or nil. Volumes
// and parameters have the same indexes as in the definition.
func draftTask(def *pb.App) *mesos.TaskInfo {
	if def == nil {
		return nil
	}
	task := &mesos.TaskInfo{Command: command(def), Labels: scopedLabels(def, nil, nil), Container: &mesos.ContainerInfo{}}
	task.TaskId = &mesos.TaskID{Value: new(strings.Join(definition.Segments(def.GetId()), "_") + ".instance-")}
	if !definition.IsPod(def) && def.Container != nil {
		task.Container = container(def, "", make([]int32, len(definition.PortsOf(def))), "")
		task.Container.Volumes = draftVolumes(def)
	}
	if docker := task.Container.Docker; docker != nil {
		docker.Parameters = docker.Parameters[1:] // The first one has the task's ID.
	}
	if network := definition.SharedNetwork(def); network != nil {
		task.Container.NetworkInfos = []*mesos.NetworkInfo{{Name: new(routing.Name), Groups: definition.NetworkGroups(def), Labels: Labels(network.Labels)}}
	}
	if def.GetExecutor() != "" {
		task.Executor = &mesos.ExecutorInfo{}
	}
	task.Command.Environment = &mesos.Environment{}
	for _, name := range values.SortedKeys(def.Secrets) {
		task.Command.Environment.Variables = append(task.Command.Environment.Variables, &mesos.Environment_Variable{Secret: definition.Secret(def, name)})
	}
	if def.GetConfined() && !definition.IsPod(def) { // validateConfined refuses pods.
		admission.Confine(task)
	}
	return task
}

func draftVolumes(def *pb.App) (list []*mesos.Volume) {
	for _, volume := range def.Container.Volumes {
		switch {
		case definition.IsNamed(volume):
			list = append(list, volumes.ByName(appid.Volume(def.GetId(), volume.Persistent.GetName()), volume.GetContainerPath(), volume.GetMode() == "RO"))
		case volume.External != nil: // confine.Fields refuses it in a confined definition.
			list = append(list, &mesos.Volume{})
		default:
			list = append(list, mount(def, volume))
		}
	}
	return list
}

var definitionPaths = strings.NewReplacer("/command/uris", "/fetch", "/container/docker/network", "/networks(0)", admission.VolumeNameSuffix, "/persistent/name",
	images.MesosPath, "/docker/image")

// PlaceOfViolation converts the path in a task to that in its definition.
func PlaceOfViolation(definition *pb.App, violation admission.Violation) string {
	for _, name := range values.SortedKeys(definition.Secrets) {
		if violation.Path == admission.SecretsPath && definition.Secrets[name].GetSource() == violation.Name {
			return "/secrets/" + name
		}
	}
	return definitionPaths.Replace(violation.Path)
}
