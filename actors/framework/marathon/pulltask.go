package marathon

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file describes the tasks of pulls (pull.go).

const (
	// pullInfix separates the app's path from the unique part of a task's ID.
	pullInfix = ".pull-"
	// A pull uses at most these resources, and less on an agent that is nearly full.
	pullCPUs, pullMem = 0.01, 32
)

// pullDefinitions returns a definition for each image of an app or pod, whose task only makes an agent pull the image. The
// task runs the image's shell, so it has the app's user, networks and restrictions, but not its volumes and variables.
func pullDefinitions(of *pb.App) (list []*pb.App) {
	containers := []*pb.Container{of.GetContainer()}
	for _, member := range of.GetPod().GetContainers() {
		if image := member.Image; image != nil {
			containers = append(containers, &pb.Container{
				LinuxInfo: member.LinuxInfo, Docker: &pb.Docker{Image: image.Id, ForcePullImage: image.ForcePull, PullConfig: image.PullConfig},
			})
		}
	}
	for _, c := range containers {
		if c.GetDocker() == nil {
			continue
		}
		d := runDefinition(&pb.App{
			Id: of.Id, Version: of.Version, Role: of.Role, AcceptedResourceRoles: of.AcceptedResourceRoles, Constraints: of.Constraints,
			User: of.User, Confined: of.Confined, Networks: of.Networks, Secrets: of.Secrets,
			Executor: new("//cmd"), Labels: map[string]string{labelGPUs: "unrestricted"},
			Container: &pb.Container{Type: c.Type, Docker: c.Docker, LinuxInfo: c.LinuxInfo},
		}, "exit 0", nil)
		docker := d.Container.Docker
		docker.Parameters = slices.DeleteFunc(docker.Parameters, func(p *pb.Parameter) bool { return p.GetKey() == "entrypoint" })
		if c.GetType() == typeDocker { // The engine finds credentials in fetched files.
			d.Fetch = of.Fetch
		}
		list = append(list, d)
	}
	return list
}

func imageOf(definition *pb.App) string { return definition.GetContainer().GetDocker().GetImage() }

// launchPull launches the task of a pull if the offer is suitable.
func (m *Marathon) launchPull(s *framework.Session, p *pull, on *openOffer) {
	p.tooSmall = !m.hasRoom(p.app, on)
	if full := p.app.pulls.full; p.agent == nil && len(full) > 0 && (p.tooSmall || full[on.offer.GetAgentId().GetValue()]) {
		return
	}
	definition, room := proto.CloneOf(p.definition), m.usable(p.definition, on.room)
	definition.Cpus, definition.Mem = new(min(pullCPUs, room.CPUs().Float())), new(min(pullMem, room.Mem().Float()))
	d := &demand{purpose: forPull, app: p.app, version: definition, missing: 1}
	found, why := m.fit(s, d, on.offer, on.room, on.all)
	if why != suits || found.taken.IsEmpty() {
		return
	}
	on.room = on.room.Subtract(found.taken)
	p.enter(s, pullActive, 0)
	p.task = &instance{
		taskID: strings.Join(segments(p.app.id()), "_") + pullInfix + s.NewID(), app: p.app, state: mesos.TaskState_TASK_STAGING,
		agent: m.agentAt(on.offer.GetAgentId().GetValue(), placeOf(on.offer)),
		made:  &origin{version: p.app.current().GetVersion(), configuration: p.app.pulls.configuration},
	}
	m.pulling.Set(p.task.taskID, p)
	task := m.taskOf(d, p.task, on.offer, found.taken, nil)
	task.Name, task.Discovery = new("pull."+task.GetName()), nil // The app's name in DNS is only for its instances.
	on.tasks = append(on.tasks, task)
}
