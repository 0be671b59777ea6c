package marathon

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/internal/admission"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
)

// The master admits each task when it is launched. Marathon applies the same function to a draft, so that it refuses a definition
// whose tasks wouldn't start, and checks the permissions of its author.

// admitTasks reports the violations of a new definition. It returns a refusal if the author may not join a network group.
func (m *Marathon) admitTasks(p *problems, c change) *pb.Refused {
	for _, violation := range violations(c.after, c.before, m.rights()) {
		if violation.Forbidden && violation.Path == admission.GroupsPath {
			return refuse(forbidden, "%s %v", c.id, violation.Err)
		}
		p.report(placeOfViolation(c.after, violation), violation.Err)
	}
	for i, container := range c.after.GetPod().GetContainers() { // The draft of a pod has no containers.
		if err := images.CheckUse(container.GetImage().GetId(), appid.Parent(c.id)); err != nil {
			p.report(fmt.Sprintf("/containers(%d)/image/id", i), err)
		}
	}
	checkVolumeSettings(p, c, m.rights())
	return nil
}

// checkVolumeSettings requires the level deployer in the group of a volume to change the settings that affect all its users.
// Tasks don't contain them. Admission checks the volumes that a change adds.
func checkVolumeSettings(p *problems, c change, author rights.Set) {
	stored := map[string][]*pb.PersistentVolume{}
	for _, volume := range c.before.GetContainer().GetVolumes() {
		if isNamed(volume) {
			name := appid.Volume(c.id, volume.Persistent.GetName())
			stored[name] = append(stored[name], volume.Persistent)
		}
	}
	for i, volume := range c.after.GetContainer().GetVolumes() {
		if !isNamed(volume) {
			continue
		}
		disk, name := volume.Persistent, appid.Volume(c.id, volume.Persistent.GetName())
		err := author.Require(rights.Deployer, appid.Parent(name))
		if err == nil || stored[name] == nil {
			continue
		}
		unchanged := func(former *pb.PersistentVolume) bool {
			return disk.GetSize() == former.GetSize() && disk.GetShared() == former.GetShared() && proto.Equal(disk.Backup, former.Backup)
		}
		if !slices.ContainsFunc(stored[name], unchanged) {
			p.add(fmt.Sprintf("/container/volumes(%d)/persistent", i), "can't change size, shared or backup of %s: %v", name, err)
		}
	}
}

// violations returns those of the tasks of a definition. stored is the one that it replaces; it can be nil.
func violations(definition, stored *pb.App, author rights.Set) []admission.Violation {
	if author == nil && !definition.GetConfined() && !images.IsPushed(imageOf(definition)) {
		return nil
	}
	return admission.Check(admission.Request{Task: draftTask(definition), Stored: draftTask(stored), Author: author})
}

// draftTask returns the parts of a definition's tasks that don't depend on an offer. The definition can be invalid, or nil. Volumes
// and parameters have the same indexes as in the definition.
func draftTask(definition *pb.App) *mesos.TaskInfo {
	if definition == nil {
		return nil
	}
	task := &mesos.TaskInfo{Command: command(definition), Labels: scopedLabels(definition, nil, nil), Container: &mesos.ContainerInfo{}}
	if !isPod(definition) && definition.Container != nil {
		task.Container = container(definition, "", make([]int32, len(portsOf(definition))), "")
		task.Container.Volumes = draftVolumes(definition)
	}
	if docker := task.Container.Docker; docker != nil {
		docker.Parameters = docker.Parameters[1:] // The first one has the task's ID.
	}
	if network := sharedNetwork(definition); network != nil {
		task.Container.NetworkInfos = []*mesos.NetworkInfo{{Name: new(routing.Name), Groups: networkGroups(definition), Labels: labels(network.Labels)}}
	}
	if definition.GetExecutor() != "" {
		task.Executor = &mesos.ExecutorInfo{}
	}
	task.Command.Environment = &mesos.Environment{}
	for _, name := range sortedKeys(definition.Secrets) {
		task.Command.Environment.Variables = append(task.Command.Environment.Variables, &mesos.Environment_Variable{Secret: secret(definition, name)})
	}
	if definition.GetConfined() && !isPod(definition) { // validateConfined refuses pods.
		admission.Confine(task)
	}
	return task
}

func draftVolumes(definition *pb.App) (list []*mesos.Volume) {
	for _, volume := range definition.Container.Volumes {
		switch {
		case isNamed(volume):
			list = append(list, volumes.ByName(appid.Volume(definition.GetId(), volume.Persistent.GetName()), volume.GetContainerPath(), volume.GetMode() == "RO"))
		case volume.External != nil: // confine.Fields refuses it in a confined definition.
			list = append(list, &mesos.Volume{})
		default:
			list = append(list, mount(definition, volume))
		}
	}
	return list
}

var definitionPaths = strings.NewReplacer("/command/uris", "/fetch", "/container/docker/network", "/networks(0)", admission.VolumeNameSuffix, "/persistent/name",
	images.MesosPath, "/docker/image")

// placeOfViolation converts the path in a task to that in its definition.
func placeOfViolation(definition *pb.App, violation admission.Violation) string {
	for _, name := range sortedKeys(definition.Secrets) {
		if violation.Path == admission.SecretsPath && definition.Secrets[name].GetSource() == violation.Name {
			return "/secrets/" + name
		}
	}
	return definitionPaths.Replace(violation.Path)
}
