package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	simulationpb "github.com/troupe-project/troupe/messages/simulation"
)

// With Volumes, apps and a job append numbered rows to named volumes, while an operator sends the requests of the manual's
// commands in any order. This file contains the operator, volumefaults.go the faults of disks, and volumechecks.go the checks.

// partnerGroup contains the apps and volumes of Members and Rollouts. If they share Marathon with Volumes, its operator and its faults
// leave this group alone.
const partnerGroup = "/shop"

// unnamedGroup contains apps whose volumes have no name. Their IDs are never reused, so a deletion refers to known volumes.
const unnamedGroup = "/cache"

// volumeWorkload is the state that survives the nodes.
type volumeWorkload struct {
	cluster  *engine.Cluster
	dice     *actors.Dice
	marathon *engine.FrameworkHost
	// hasPartners means that Members or Rollouts share Marathon.
	hasPartners bool
	// groups each have the volume "data", and an app that writes to it. names contains the names of these volumes.
	groups, names []string
	// listed is Marathon's last list of the scenario's volumes, and apps that of its apps.
	listed   []*pb.VolumeStatus
	apps     []*pb.AppStatus
	listedAt time.Time
	// troubled contains the time since which each current volume has had a problem.
	troubled map[string]time.Time
	// pruning contains the volumes that `troupe volume prune` has listed and not yet deleted.
	pruning     []*pb.VolumeStatus
	unnamedApps int
	volumeFaults
	volumeChecks
	volumeSnapshots
	volumeMoves
}

const (
	dataOperatorKind actors.Kind = "data-operator"
	jobOperatorKind  actors.Kind = "job-operator"
)

// Volumes adds Marathon and Chronos with writers on named volumes, a random operator, and faults of disks.
var Volumes = Spec{
	Name: "volumes", Usage: "check named volumes with a random operator and faults of disks",
	New: newVolumeWorkload, MinAgents: 1, Exclusive: true, Partners: []string{"members", "rollouts"}, OwnChecks: true, StopsNodes: true,
}

func newVolumeWorkload(c *engine.Cluster) engine.Scenario {
	w := &volumeWorkload{cluster: c, groups: []string{"/shop", "/blog"}, troubled: map[string]time.Time{}}
	if w.hasPartners = c.Options.HasScenario("members") || c.Options.HasScenario("rollouts"); w.hasPartners {
		w.groups[0] = "/wiki"
	}
	for _, group := range w.groups {
		w.names = append(w.names, group+"/data")
	}
	w.volumeChecks = newVolumeChecks(w.names)
	w.saved, w.unchosen = map[string][][]int{}, map[string]bool{}
	w.volumeMoves = volumeMoves{map[string]bool{}, map[string]bool{}, map[string]bool{}}
	return w
}

// Start implements engine.Scenario.
func (w *volumeWorkload) Start() {
	c := w.cluster
	w.dice = c.World.Dice("volumes")
	w.marathon = addOperator(c, marathon.New(marathon.Config{Role: engine.MarathonRole, PublishReferences: w.hasPartners}), dataOperatorKind,
		func() actors.Actor { return &dataOperator{volumeWorkload: w} })
	addOperator(c, chronos.New(chronos.Config{}), jobOperatorKind, func() actors.Actor { return jobOperator{w} })
	w.watch()
	w.nextFault()
}

// belongsToPartner reports whether a name or a persistence ID is that of another scenario's volume.
func (w *volumeWorkload) belongsToPartner(id string) bool {
	return w.hasPartners && strings.HasPrefix(nameOf(strings.TrimPrefix(id, "/")), partnerGroup+"/")
}

// resting reports whether the faults have ended. The operator then only repairs.
func (w *volumeWorkload) resting() bool { return w.cluster.Storm.Over }

// jobOperator adds and deletes a job that writes to the first volume.
type jobOperator struct{ *volumeWorkload }

// Receive implements actors.Actor.
func (o jobOperator) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *local.Started:
	case *simulationpb.WorkloadDue:
		ctx.Send(engine.SchedulerOf(ctx), o.drawJob())
	default:
		return
	}
	ctx.After(o.cluster.Storm.Between(10*time.Second, 5*time.Minute), &simulationpb.WorkloadDue{})
}

func (o jobOperator) drawJob() actors.Message {
	if o.resting() || o.dice.Intn(3) == 0 {
		return &chronospb.DeleteJob{Name: "dump"}
	}
	return &chronospb.PutJob{Job: &chronospb.Job{
		Name: "dump", Command: "sleep 8", Cpus: 0.1, Mem: 32, Disk: 1, Schedule: "R//PT1M",
		Container: &chronospb.Container{Type: "MESOS", Volumes: []*chronospb.Volume{
			{ContainerPath: "data", Persistent: &chronospb.PersistentVolume{Name: o.names[0]}},
		}},
	}}
}

// dataOperator sends one request at a time to one life of Marathon.
type dataOperator struct {
	*volumeWorkload
	// undo tells the checks that the last request was refused.
	undo func()
	// online is the last request if it belongs to the restore of a snapshot.
	online *pb.ChangeVolume
	// isMoving means that the last request was a move, whose response lists only some volumes.
	isMoving bool
}

// Receive implements actors.Actor.
func (o *dataOperator) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *simulationpb.WorkloadDue:
		o.undo, o.online, o.isMoving = nil, nil, false
		ctx.Send(engine.SchedulerOf(ctx), &pb.FindApps{})
		return
	case *pb.AppsFound:
		o.apps = msg.Apps
		ctx.Send(engine.SchedulerOf(ctx), &pb.FindVolumes{})
		return
	case *pb.VolumesFound:
		if o.isMoving {
			break
		}
		o.look(msg.Volumes)
		if request := o.draw(); request != nil {
			o.undo = o.permit(request)
			change, _ := request.(*pb.ChangeVolume)
			if o.isMoving = change.GetKind() == pb.ChangeVolume_MOVE; change.GetOnline() {
				o.online = change
			}
			ctx.Send(engine.SchedulerOf(ctx), request)
			return
		}
	case *pb.VolumeStatus:
		if o.online != nil && !o.restoreAnswered(o.online, msg) {
			o.undo()
		}
	case *pb.Refused:
		if o.undo != nil {
			o.undo()
		}
		if o.online != nil {
			o.restoration = nil
		}
	}
	ctx.After(2*time.Second, &simulationpb.WorkloadDue{})
}

// look records Marathon's list.
func (w *volumeWorkload) look(listed []*pb.VolumeStatus) {
	now := w.cluster.World.Now()
	listed = slices.DeleteFunc(slices.Clone(listed), func(v *pb.VolumeStatus) bool {
		return w.belongsToPartner(v.Name) || w.belongsToPartner(v.PersistenceId)
	})
	w.observe(listed, now.Sub(w.listedAt) > 5*time.Second)
	w.listed, w.listedAt = listed, now
	for _, group := range w.groups {
		if name := group + "/data"; w.find(name).GetProblem() == "" {
			delete(w.troubled, name)
		} else if w.troubled[name].IsZero() {
			w.troubled[name] = now
		}
	}
}

// find returns the listed volume with an ID; nil if there is none.
func (w *volumeWorkload) find(id string) *pb.VolumeStatus {
	if i := slices.IndexFunc(w.listed, func(v *pb.VolumeStatus) bool { return v.Id == id }); i >= 0 {
		return w.listed[i]
	}
	return nil
}

// anyVolume returns a random listed volume that matches; nil if there is none.
func (w *volumeWorkload) anyVolume(matches func(*pb.VolumeStatus) bool) *pb.VolumeStatus {
	found := slices.DeleteFunc(slices.Clone(w.listed), func(v *pb.VolumeStatus) bool { return !matches(v) })
	if len(found) == 0 {
		return nil
	}
	return found[w.dice.Intn(len(found))]
}

// appOf returns the app of a group; nil if it has none.
func (w *volumeWorkload) appOf(group string) *pb.App {
	for _, status := range w.apps {
		if strings.HasPrefix(status.App.GetId(), group+"/") {
			return status.App
		}
	}
	return nil
}

// adviceAfter is how long the operator waits before following the advice in a problem.
const adviceAfter = 3 * time.Minute

// draw returns the next request; nil if there is none.
func (w *volumeWorkload) draw() actors.Message {
	if w.cluster.Options.HasScenario(Snapshots.Name) {
		if request := w.drawSnapshot(); request != nil {
			return request
		}
	}
	group := w.groups[w.dice.Intn(len(w.groups))]
	name, app := group+"/data", w.appOf(group)
	filled := w.anyVolume(func(v *pb.VolumeStatus) bool {
		return v.Name == name && v.State == "restoring" && v.Available && !v.Restored
	})
	since, isTroubled := w.troubled[name]
	switch n := w.dice.Intn(120); {
	case len(w.pruning) > 0:
		return w.pruneNext()
	case isTroubled && w.cluster.World.Now().Sub(since) > adviceAfter && n < 30:
		return w.advised(name, filled)
	case app == nil && (w.resting() || n < 40), w.resting() && app.GetInstances() == 0:
		return w.define(group, app, 1)
	case w.resting():
	case n == 119 && w.dice.Intn(2) == 0:
		w.prune()
	case n > 110:
		return w.drawUnnamed()
	case n < 2 || app.GetInstances() == 0 && n < 14:
		return w.define(group, app, 1)
	case n < 4:
		return w.define(group, app, 0)
	case n == 4 && app != nil: // The next definition may have the other name.
		return deleteApp(app)
	case n == 5 || app.GetInstances() == 0 && n < 24:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: name, Empty: true, Host: w.cluster.Storm.AnyAgent().Hostname}
	case n < 60 && filled != nil:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: filled.Id}
	case n == 62:
		return w.drawMove(name, w.dice.Intn(2) == 0)
	case n == 60 || n == 61 || app.GetInstances() == 0 && n < 30:
		if v := w.anyVolume(func(v *pb.VolumeStatus) bool { return v.Name == name }); v != nil && n%2 == 0 {
			return &pb.ChangeVolume{Kind: pb.ChangeVolume_DELETE, Id: v.Id}
		} else if v != nil {
			return use(v)
		}
	}
	return nil
}

// drawUnnamed returns a request about volumes without a name; nil if there is none.
func (w *volumeWorkload) drawUnnamed() actors.Message {
	app, orphan := w.appOf(unnamedGroup), w.anyVolume(func(v *pb.VolumeStatus) bool { return v.State == "orphaned" })
	id := app.GetId()
	switch n := w.dice.Intn(12); {
	case app == nil:
		w.unnamedApps++
		id = fmt.Sprintf("%s/db%d", unnamedGroup, w.unnamedApps)
	case n == 0:
		return deleteApp(app)
	case n == 1 && orphan != nil:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_DELETE, Id: orphan.Id}
	case n < 6 && orphan != nil:
		return use(orphan)
	case n < 9:
		return nil
	}
	return w.putWriter(id, int32(w.dice.Intn(3)), &pb.Volume{ContainerPath: new("/data"), Persistent: &pb.PersistentVolume{Size: new(int64(32))}})
}

// prune lists the volumes that `troupe volume prune` deletes.
func (w *volumeWorkload) prune() {
	w.pruning = slices.DeleteFunc(slices.Clone(w.listed), func(v *pb.VolumeStatus) bool {
		current := w.find(v.Name)
		return v.State != "orphaned" && (v.State != "replaced" && v.State != "abandoned" || current != nil && current.State != "ready")
	})
}

// pruneNext returns the next request of `troupe volume prune`; nil if its volume has changed, or the command is interrupted.
func (w *volumeWorkload) pruneNext() actors.Message {
	v, now := w.pruning[0], w.find(w.pruning[0].Id)
	if w.pruning = w.pruning[1:]; w.dice.Intn(8) == 0 {
		w.pruning = nil
	} else if now.GetState() == v.State && now.PersistenceId == v.PersistenceId {
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_DELETE, Id: v.Id}
	}
	return nil
}

func deleteApp(app *pb.App) *pb.ChangeApps {
	return &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{{Kind: pb.AppChange_DELETE, App: &pb.App{Id: app.Id}}}}
}

func use(v *pb.VolumeStatus) *pb.ChangeVolume {
	return &pb.ChangeVolume{Kind: pb.ChangeVolume_USE, Id: v.Name, Host: v.AgentId, Generation: v.Generation}
}

// advised returns a request that the problem of a volume names; nil if it names none.
func (w *volumeWorkload) advised(name string, filled *pb.VolumeStatus) actors.Message {
	problem := w.find(name).GetProblem()
	other := w.anyVolume(func(v *pb.VolumeStatus) bool { return v.Name == name && v.Available && v.State != "deleting" })
	switch restores := strings.Contains(problem, "troupe volume restore"); {
	case other != nil && strings.Contains(problem, "troupe volume use") && (!restores || w.dice.Intn(2) == 0):
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_USE, Id: other.Id, Host: other.AgentId, Generation: other.Generation}
	case restores && filled != nil:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: filled.Id}
	case restores:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: name, Empty: true, Host: w.cluster.Storm.AnyAgent().Hostname}
	case strings.Contains(problem, "troupe volume create"):
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_CREATE, Id: name, Host: w.cluster.Storm.AnyAgent().Hostname}
	}
	return nil
}

// define returns a request that creates, scales or updates the app of a group.
func (w *volumeWorkload) define(group string, app *pb.App, instances int32) *pb.ChangeApps {
	id := group + []string{"/db", "/pg"}[w.dice.Intn(2)]
	if app != nil {
		id = app.GetId()
	}
	return w.putWriter(id, instances, &pb.Volume{ContainerPath: new("data"), Persistent: &pb.PersistentVolume{Name: new("data")}})
}

func (w *volumeWorkload) putWriter(id string, instances int32, volume *pb.Volume) *pb.ChangeApps {
	return &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{{Whole: true, App: &pb.App{
		Id: &id, Cmd: new("trap 'sleep 3; exit 0' TERM; sleep infinity"), Instances: &instances, Cpus: new(0.5), Mem: new(float64(32 + 32*w.dice.Intn(2))),
		MaxLaunchDelaySeconds: new(60.0),
		Container:             &pb.Container{Volumes: []*pb.Volume{volume}},
	}}}}
}
