package scenarios

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	simulationpb "github.com/troupe-project/troupe/messages/simulation"
)

// With Members, an operator updates, restarts, scales, stops and deletes an app with members, kills them, replaces their
// volumes, and restores the set. A job tries to write to the volume of one of them. memberchecks.go contains the checks.

// memberApp is the ID of the app, and the name of its volume.
const memberApp = partnerGroup + "/db"

const (
	memberOperatorKind actors.Kind = "member-operator"
	rivalKind          actors.Kind = "rival-writer"
)

// memberWorkload is the state that survives the nodes.
type memberWorkload struct {
	cluster *engine.Cluster
	dice    *actors.Dice
	// app is nil unless it was in Marathon's last list.
	app     *pb.AppStatus
	volumes []*pb.VolumeStatus
	// size is the last number of members, and updates counts the definitions.
	size, updates int32
	memberChecks
}

// Members adds Marathon with an operator of an app with members, and Chronos with a job that tries to write to one of their volumes.
var Members = Spec{
	Name: "members", Usage: "check an app with members under a random operator",
	New: newMemberWorkload, MinAgents: maxSimulatedMembers, Exclusive: true, Partners: []string{"rollouts", "volumes"},
}

// Start implements engine.Scenario.
func (w *memberWorkload) Start() {
	c := w.cluster
	w.dice, w.size = c.World.Dice("members"), 3
	addOperator(c, marathon.New(marathon.Config{Role: engine.MarathonRole, PublishReferences: true}), memberOperatorKind,
		func() actors.Actor { return memberOperator{w} })
	addOperator(c, chronos.New(chronos.Config{}), rivalKind, func() actors.Actor { return rivalWriter{} })
	c.Storm.StressSets()
	w.watch()
}

// rivalWriter adds a job that writes to the volume of member 0.
type rivalWriter struct{}

// Receive implements actors.Actor.
func (rivalWriter) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *local.Started:
		ctx.After(time.Minute, &simulationpb.WorkloadDue{})
	case *simulationpb.WorkloadDue:
		volume := &chronospb.Volume{ContainerPath: "data", Persistent: &chronospb.PersistentVolume{Name: appid.Member(memberApp, 0)}}
		ctx.Send(engine.SchedulerOf(ctx), &chronospb.PutJob{Job: &chronospb.Job{
			Name: "repair", Command: "sleep 20", Cpus: 0.1, Mem: 32, Disk: 1, Schedule: "R//PT2M",
			Container: &chronospb.Container{Type: "MESOS", Volumes: []*chronospb.Volume{volume}},
		}})
	}
}

// memberOperator sends one request at a time to one life of Marathon.
type memberOperator struct{ *memberWorkload }

// Receive implements actors.Actor.
func (o memberOperator) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *simulationpb.WorkloadDue:
		ctx.Send(engine.SchedulerOf(ctx), &pb.FindApps{})
		return
	case *pb.AppsFound:
		if o.app = statusOf(msg.Apps, memberApp); o.app != nil {
			o.size = o.app.App.GetMembers()
		}
		ctx.Send(engine.SchedulerOf(ctx), &pb.FindVolumes{})
		return
	case *pb.VolumesFound:
		o.volumes = slices.DeleteFunc(slices.Clone(msg.Volumes), func(v *pb.VolumeStatus) bool { return !strings.HasPrefix(v.Name, memberApp) })
		o.look()
		if request := o.draw(); request != nil {
			ctx.Send(engine.SchedulerOf(ctx), request)
			return
		}
	}
	ctx.After(5*time.Second, &simulationpb.WorkloadDue{})
}

// draw returns the next request; nil if there is none. After the faults, it only repairs what the operator has left behind.
func (w *memberWorkload) draw() actors.Message {
	n, app := w.dice.Intn(200), w.app.GetApp()
	isBroken := app != nil && app.HealthChecks[0].Command.GetValue() != "true"
	if i := slices.IndexFunc(w.volumes, func(v *pb.VolumeStatus) bool { return v.State == "restoring" && v.Available }); i >= 0 && n < 100 {
		if v := w.volumes[i]; !v.Restored || w.fill(v) {
			return w.disrupt(&pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: v.Id, Online: true})
		}
	}
	if app == nil && n < 20 {
		if request := w.separateVolumes(); request != nil {
			return request
		}
	}
	switch {
	case app.GetInstances() == 0 && n < 40, isBroken && n < 8:
		return w.define("true")
	case app.GetInstances() == 0 || w.cluster.Storm.Over || n < 183:
		return nil
	case n < 186:
		return w.define("true")
	case n < 188:
		return w.define("false")
	case n < 190:
		return changeOfMembers(&pb.AppChange{Kind: pb.AppChange_RESTART, App: &pb.App{}})
	case n == 190:
		return w.disrupt(changeOfMembers(&pb.AppChange{Kind: pb.AppChange_RESTART, App: &pb.App{}, Together: true}))
	case n < 193 && (w.size == 2 || w.size == 3 && n == 191):
		return scalingOfMembers(w.size + 1)
	case n < 193:
		return w.disrupt(scalingOfMembers(w.size - 1))
	case n == 193:
		return w.disrupt(scalingOfMembers(0))
	case n == 194:
		return w.disrupt(changeOfMembers(&pb.AppChange{Kind: pb.AppChange_DELETE, App: &pb.App{}}))
	case n < 198:
		return w.disrupt(&pb.KillTasks{AppId: memberApp, Host: w.cluster.Storm.AnyAgent().Hostname, Wipe: n%2 == 0})
	}
	if w.dice.Intn(3) == 0 {
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: appid.Member(memberApp, int32(w.dice.Intn(int(w.size)))), WholeSet: true, Online: true}
	}
	return w.replaceVolume()
}

// fill gives a new generation the files of a snapshot of its member, and reports whether it has them.
func (w *memberWorkload) fill(v *pb.VolumeStatus) bool {
	if w.filled[v.PersistenceId] == nil && v.Member != nil && fillVolume(w.cluster, v, []int{int(v.GetMember())}) {
		w.filled[v.PersistenceId] = []string{}
		for _, other := range w.volumes {
			if other.Member != nil && other.Id == other.Name {
				w.filled[v.PersistenceId] = append(w.filled[v.PersistenceId], other.PersistenceId)
			}
		}
	}
	for n := range int32(maxSimulatedMembers) {
		w.replaced[n] = true
	}
	return w.filled[v.PersistenceId] != nil
}

const maxSimulatedMembers = 4

// replaceVolume begins to give a member an empty volume, preferably one whose host is lost.
func (w *memberWorkload) replaceVolume() *pb.ChangeVolume {
	number := int32(w.dice.Intn(int(w.size)))
	for _, v := range w.volumes {
		if v.Member != nil && v.State == "unavailable" {
			number = v.GetMember()
		}
	}
	w.replaced[number] = true
	return &pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: appid.Member(memberApp, number), Empty: true, Online: true, Confirmed: w.dice.Intn(2) == 0}
}

// separateVolumes begins to replace a volume that is on the host of another one; nil if there is none. A restore that is placed while the
// app is deleted can choose such a host, and Marathon then refuses the app.
func (w *memberWorkload) separateVolumes() *pb.ChangeVolume {
	hosts := map[string]bool{}
	for n := range int32(maxSimulatedMembers) {
		name := appid.Member(memberApp, n)
		i := slices.IndexFunc(w.volumes, func(v *pb.VolumeStatus) bool { return v.Id == name && v.Host != "" })
		switch {
		case i < 0:
		case hosts[w.volumes[i].Host] && n < w.size:
			w.replaced[n] = true
			return &pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: name, Host: w.cluster.Storm.AnyAgent().Hostname, Empty: true, Online: true, Confirmed: true}
		default:
			hosts[w.volumes[i].Host] = true
		}
	}
	return nil
}

// define returns a request that creates, starts or updates the app, with the command of its health check.
func (w *memberWorkload) define(check string) *pb.ChangeApps {
	w.updates++
	return changeOfMembers(&pb.AppChange{Whole: true, App: &pb.App{
		Members: new(w.size), Cmd: new(fmt.Sprintf("trap 'sleep %d; exit 0' TERM; sleep infinity", 1+w.dice.Intn(9))), Cpus: new(0.5), Mem: new(64.0),
		Env:                   map[string]*structpb.Value{updateVariable: structpb.NewStringValue(strconv.Itoa(int(w.updates)))},
		MaxLaunchDelaySeconds: new(60.0), TaskKillGracePeriodSeconds: new(10.0), Networks: []*pb.Network{{Mode: new("host")}},
		HealthChecks: []*pb.HealthCheck{{Protocol: new("COMMAND"), Command: &pb.Command{Value: &check}}},
		Container:    &pb.Container{Volumes: []*pb.Volume{{ContainerPath: new("data"), Persistent: &pb.PersistentVolume{Name: new(memberApp)}}}},
	}})
}

// updateVariable tells the definitions apart.
const updateVariable = "UPDATE"

func scalingOfMembers(instances int32) *pb.ChangeApps {
	return changeOfMembers(&pb.AppChange{Kind: pb.AppChange_UPDATE, Fields: []string{"instances"}, App: &pb.App{Instances: &instances}})
}

func changeOfMembers(change *pb.AppChange) *pb.ChangeApps {
	change.App.Id = new(memberApp)
	return &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{change}}
}
