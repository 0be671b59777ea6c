package apps

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/simulation"
)

// A second client deploys apps with releases, canaries and images, runs one-off commands, and moves the instances of all apps.
// It is a deployer of its group, so its apps are confined; an admin sends the moves.
// Marathon undoes its changes by itself, so it has no wishes; releases.go checks the launched tasks instead.

const (
	teamGroup = "/team/"
	// teamWeb has a release and sometimes canaries. teamAPI depends on teamSchema, which consists only of its release.
	teamWeb, teamAPI, teamSchema = teamGroup + "web", teamGroup + "api", teamGroup + "schema"
	// buildVariable contains a number that is unique for each configuration.
	buildVariable = "BUILD"
	// releasePrefix begins the commands of releases.
	releasePrefix = "echo release; "

	teamKind  actors.Kind = "team"
	teamPause             = 12 * time.Second
)

// team sends requests to one life of the scheduler, without waiting for the responses.
type team struct {
	*Client
	scheduler actors.PID
}

// Receive implements actors.Actor.
func (t *team) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		t.scheduler = actors.PID{Name: SchedulerName, Address: ctx.Self().Address}
		ctx.After(teamPause, &simulation.WorkloadDue{})
	case *simulation.WorkloadDue:
		switch request := t.draw(); request.(type) {
		case nil:
		case *pb.MoveInstances, *pb.Rebalance:
			ctx.Send(t.scheduler, request)
		default:
			ctx.Send(t.scheduler, sentBy("team", map[string]rights.Level{path.Clean(teamGroup): rights.Deployer}, request))
		}
		ctx.After(time.Duration(t.TeamDice.Float64()*2*float64(teamPause)), msg)
	case *pb.AppsChanged:
		for _, status := range msg.Apps {
			t.releases.versions = append(t.releases.versions, &pb.App{Id: status.App.Id, Version: status.App.Version})
		}
	case *pb.Refused:
		if !slices.Contains([]int32{notFound, conflict, unavailable}, msg.Status) {
			t.fail("apps", "a request about releases, canaries or moves was rejected: %v %v", msg, msg.Details)
		}
	}
}

// draw returns the next request, or nil. At rest, it only promotes canaries.
func (t *team) draw() actors.Message {
	dice := t.TeamDice
	id, force, n := []string{teamWeb, teamAPI}[dice.Intn(2)], dice.Intn(3) > 0, dice.Intn(16)
	change := func(changes ...*pb.AppChange) actors.Message { return &pb.ChangeApps{Changes: changes, Force: force} }
	at := slices.IndexFunc(t.sight.deployments, func(d *pb.Deployment) bool { return slices.Contains(d.AffectedApps, id) })
	switch versions := t.releases.versions; {
	case at >= 0 && (t.resting || n < 2):
		return &pb.PromoteDeployment{Id: t.sight.deployments[at].GetId(), Force: force}
	case t.resting:
		return nil
	case at >= 0 && n < 4:
		return &pb.CancelDeployment{Id: t.sight.deployments[at].GetId(), Force: force}
	case n == 4:
		return change(&pb.AppChange{App: &pb.App{Id: &id, Instances: new(int32(dice.Intn(4)))}, Fields: []string{"instances"}, Kind: pb.AppChange_UPDATE})
	case n == 5:
		return change(&pb.AppChange{App: &pb.App{Id: &id}, Kind: []pb.AppChange_Kind{pb.AppChange_RESTART, pb.AppChange_DELETE}[dice.Intn(4)/3]})
	case n == 6 && len(versions) > 0:
		recent := versions[max(0, len(versions)-10):]
		return change(&pb.AppChange{App: recent[dice.Intn(len(recent))], Fields: []string{"version"}, Kind: pb.AppChange_UPDATE})
	case n == 7:
		return &pb.StartRun{AppId: id, Cmd: fmt.Sprintf("sleep %d", dice.Intn(120)), Detached: force}
	case n == 8 || n == 9:
		agents := slices.Collect(t.Agents)
		return &pb.MoveInstances{AgentIds: []string{agents[dice.Intn(len(agents))]}}
	case n == 10:
		return &pb.Rebalance{Id: "/"}
	case id == teamAPI:
		return change(t.define(teamSchema), t.define(teamAPI))
	}
	return change(t.define(teamWeb))
}

// define returns a new configuration.
func (t *team) define(id string) *pb.AppChange {
	dice := t.TeamDice
	t.releases.builds++
	a := &pb.App{
		Id: &id, Cmd: new("sleep infinity"), Instances: new(int32(1 + dice.Intn(3))), Cpus: new(0.05), Mem: new(16.0), TaskKillGracePeriodSeconds: new(30.0),
		Env:       map[string]*structpb.Value{buildVariable: structpb.NewStringValue(fmt.Sprint(t.releases.builds))},
		Container: &pb.Container{Type: new("DOCKER"), Docker: &pb.Docker{Image: new("slow:0s")}}, Networks: []*pb.Network{{Mode: new("container/bridge")}},
	}
	// A deployer can't roll back to an assigned service port that an app of another group has got since.
	a.Container.PortMappings = []*pb.PortMapping{{ContainerPort: new(int32(80)), ServicePort: new(int32(19000 + slices.Index([]string{teamWeb, teamAPI, teamSchema}, id)))}}
	ending := []string{"sleep 2", "sleep 20", "sleep 5", "sleep 10; exit 1", "trap '' TERM; sleep infinity"}[dice.Intn(5)]
	release := &pb.Release{Cmd: new(releasePrefix + ending), TimeoutSeconds: new(60.0)}
	switch id {
	case teamSchema:
		a.Cmd, a.Instances, a.Release, release.Cmd = release.Cmd, new(int32(0)), release, nil
	case teamAPI:
		a.Dependencies = []string{teamSchema}
		t.releases.requested(t.releases.builds)
	default:
		a.Release = release
	}
	if id != teamSchema && dice.Intn(2) == 0 {
		a.UpgradeStrategy = &pb.UpgradeStrategy{Canary: &pb.Canary{Instances: new(int32(1 + dice.Intn(2)))}}
		if dice.Intn(2) == 0 {
			a.UpgradeStrategy.Canary.PromoteAfterSeconds = new(20.0)
		}
	}
	if build := t.releases.builds; id != teamSchema && build%2 == 0 { // The update has to pull the image before it stops an instance.
		a.Container.Docker.Image = new(fmt.Sprintf("slow:%ds", build%7))
		a.UpgradeStrategy = cmp.Or(a.UpgradeStrategy, &pb.UpgradeStrategy{MinimumHealthCapacity: new(0.0), MaximumOverCapacity: new(0.0)})
	}
	return &pb.AppChange{App: a, Whole: true}
}

func isTeams(app string) bool { return strings.HasPrefix(app, teamGroup) }
