package definition

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// ForRun returns the definition of a run's task. It lacks everything with which an instance serves requests, and
// the volumes that belong to one instance.
func ForRun(of *pb.App, cmd string, args []string) *pb.App {
	d := proto.CloneOf(of)
	if cmd != "" || len(args) > 0 {
		d.Cmd, d.Args = values.TextOf(cmd), args
	}
	d.Instances, d.EveryAgent, d.Autoscale, d.Release, d.Tty = new(int32(1)), nil, nil, nil, nil
	if d.Env["TROUPE_STDIN"].GetStringValue() == "open" && !of.RunsItself() { // The command would never read the end of its input.
		delete(d.Env, "TROUPE_STDIN")
	}
	d.Members, d.MemberPolicy, d.Primary = nil, nil, nil
	d.PortDefinitions, d.HealthChecks, d.ReadinessChecks, d.Check = nil, nil, nil, nil
	if c := d.Container; c != nil {
		c.PortMappings = nil
		c.Volumes = slices.DeleteFunc(c.Volumes, func(volume *pb.Volume) bool {
			return slices.ContainsFunc(of.Container.Volumes, func(own *pb.Volume) bool {
				path := own.GetContainerPath()
				return belongsToInstance(of, own) && (volume.GetContainerPath() == path || volume.GetHostPath() == path)
			})
		})
		if c.Docker != nil {
			c.Docker.Parameters = slices.DeleteFunc(c.Docker.Parameters, func(p *pb.Parameter) bool { return p.GetKey() == "publish" })
		}
	}
	return d
}

// ForCommand is ForRun for a one-off command. Its arguments follow the whole entrypoint, and a shell command
// replaces the entrypoint. If the app has a shell command itself, its entrypoint is the shell, and stays.
func ForCommand(of *pb.App, cmd string, args []string) *pb.App {
	if len(args) > 0 {
		kept, _ := strconv.ParseUint(of.GetLabels()[pb.EntrypointArgsLabel], 10, 8)
		args = slices.Concat(of.Args[:min(int(kept), len(of.Args))], args)
	}
	d := ForRun(of, cmd, args)
	if docker := d.GetContainer().GetDocker(); docker != nil && cmd != "" && of.GetCmd() == "" {
		docker.Parameters = slices.DeleteFunc(docker.Parameters, func(p *pb.Parameter) bool { return p.GetKey() == "entrypoint" })
	}
	return d
}

// belongsToInstance reports whether no other task can use a volume while an instance does.
func belongsToInstance(a *pb.App, volume *pb.Volume) bool {
	return IsUnnamed(volume) || IsExclusive(volume) || IsNamed(volume) && HasMembers(a)
}

// ForPulls returns a definition for each image of an app or pod, whose task only makes an agent pull the image. The
// task runs the image's shell, so it has the app's user, networks and restrictions, but not its volumes and variables.
func ForPulls(of *pb.App) (list []*pb.App) {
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
		d := ForRun(&pb.App{
			Id: of.Id, Version: of.Version, Role: of.Role, AcceptedResourceRoles: of.AcceptedResourceRoles, Constraints: of.Constraints,
			User: of.User, Confined: of.Confined, Networks: of.Networks, Secrets: of.Secrets,
			Executor: new("//cmd"), Labels: map[string]string{LabelGPUs: "unrestricted"},
			Container: &pb.Container{Type: c.Type, Docker: c.Docker, LinuxInfo: c.LinuxInfo},
		}, "exit 0", nil)
		docker := d.Container.Docker
		docker.Parameters = slices.DeleteFunc(docker.Parameters, func(p *pb.Parameter) bool { return p.GetKey() == "entrypoint" })
		if c.GetType() == TypeDocker { // The engine finds credentials in fetched files.
			d.Fetch = of.Fetch
		}
		list = append(list, d)
	}
	return list
}
