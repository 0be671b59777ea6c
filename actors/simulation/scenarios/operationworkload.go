package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	simulationpb "github.com/troupe-project/troupe/messages/simulation"
)

// With Operations, an operator starts operations of Marathon, and never intervenes to complete them. This file contains the
// operator and the faults between the steps of operations. operationchecks.go contains the checks.

const (
	// renameGroup has one app with a named volume, which is renamed.
	renameGroup = "/shop"
	// stackGroup contains the apps in stack, which are stopped, started and restarted.
	stackGroup = "/stack"
	// updateGroup has an app with a named volume and one without, which are updated with rollbacks.
	updateGroup = "/blog"
	updatedDB   = updateGroup + "/db"
	updatedWeb  = updateGroup + "/web"
)

var (
	operatedGroups = []string{renameGroup, stackGroup, updateGroup}
	// stack contains apps that each depend on the previous one. Their order is not alphabetical in either direction.
	stack = []string{stackGroup + "/db", stackGroup + "/api", stackGroup + "/web"}
)

// A build is the behavior of one configuration of an app.
type build int

const (
	goodBuild     build = iota
	slowBuild           // It becomes healthy after slowStart, like a database that upgrades its files.
	crashingBuild       // It exits before it is healthy.
	hangingBuild        // It runs, but never becomes healthy.
)

func (b build) fails() bool { return b == crashingBuild || b == hangingBuild }

const (
	progressTimeout = 2 * time.Minute
	slowStart       = progressTimeout + time.Minute
	// buildVariable is the environment variable with the index of a configuration in operationWorkload.builds.
	buildVariable = "BUILD"
)

// operationWorkload is the state that survives the nodes.
type operationWorkload struct {
	cluster  *engine.Cluster
	dice     *actors.Dice
	marathon *engine.FrameworkHost
	builds   []build
	// apps is Marathon's last list.
	apps     []*pb.AppStatus
	listedAt time.Time
	// open contains the operations that may be in progress, oldest first.
	open []*startedOperation
	// known contains the IDs of all operations so far. created contains the groups that have had apps.
	known, created map[string]bool
	tasks          map[string]*launchedTask
	// hadDefect means that a host has been unable to launch tasks, so Marathon may take a good build for a failing one.
	hadDefect bool
}

// startedOperation is an operation as the operator knows it.
type startedOperation struct {
	request *pb.StartOperation
	group   string
	// id is empty until Marathon has acknowledged or listed the operation.
	id string
	// before contains the apps of the group at the time of the request.
	before []*pb.AppStatus
	// overlaps means that an earlier change of the group was incomplete at the request. superseded means that a later change was
	// requested.
	overlaps, superseded bool
	// mayCrash and mayStall mean that a fault could make a good build crash or stall. Stopped nodes don't count as such faults.
	mayCrash, mayStall bool
	// interrupted is a task that Marathon has killed since the last list, while it was starting on a volume.
	interrupted string
}

const (
	appOperatorKind actors.Kind = "app-operator"
	buildProberKind actors.Kind = "build-prober"
)

// Operations adds Marathon with an operator that renames apps, stops, starts and restarts a group, and updates apps with rollbacks.
// Marathon, masters and hosts also fail between the steps.
var Operations = Spec{
	Name: "operations", Usage: "check renames, rollbacks, and stops and starts of groups",
	New: newOperationWorkload, MinAgents: 1, Exclusive: true, StopsNodes: true,
}

func newOperationWorkload(c *engine.Cluster) engine.Scenario {
	return &operationWorkload{
		cluster: c, marathon: &engine.FrameworkHost{}, known: map[string]bool{}, created: map[string]bool{},
		tasks: map[string]*launchedTask{},
	}
}

// Start implements engine.Scenario.
func (w *operationWorkload) Start() {
	w.dice = w.cluster.World.Dice("operations")
	kinds := map[actors.Kind]actors.Spec{
		marathon.Kind:   marathon.Spec(),
		appOperatorKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return &appOperator{operationWorkload: w} }},
		buildProberKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return buildProber{w} }},
	}
	scheduler := marathon.New(marathon.Config{Role: engine.MarathonRole})
	w.cluster.AddService(w.marathon, kinds, engine.MarathonRole, scheduler, func(n *simulation.Node) {
		n.Spawn(marathon.Prober, buildProberKind, nil)
		n.Spawn(string(appOperatorKind), appOperatorKind, nil)
	})
	w.watch()
}

// buildProber performs the health checks.
type buildProber struct{ *operationWorkload }

// Receive implements actors.Actor.
func (p buildProber) Receive(ctx actors.Context, msg actors.Message) {
	if probe, ok := msg.(*pb.Probe); ok {
		result := &pb.Probed{TaskId: probe.TaskId, Check: probe.Check}
		if !p.runs(probe.TaskId) || !p.hasStarted(p.tasks[probe.TaskId]) {
			result.Failure = "connection refused"
		}
		ctx.Reply(result)
	}
}

// appOperator sends one request at a time to one life of Marathon.
type appOperator struct {
	*operationWorkload
	// listed is Marathon's list of operations. It is read before the apps, so the apps show the result of each operation that has ended.
	listed []*pb.Operation
	// sent is the operation whose response is awaited.
	sent *startedOperation
}

// Receive implements actors.Actor.
func (o *appOperator) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
	case *simulationpb.WorkloadDue:
		ctx.Send(engine.SchedulerOf(ctx), &pb.FindOperations{})
		return
	case *pb.OperationsFound:
		if o.sent == nil {
			o.listed = msg.Operations
			ctx.Send(engine.SchedulerOf(ctx), &pb.FindApps{})
			return
		}
		o.identify(o.sent, msg.Operations)
	case *pb.AppsFound:
		o.look(o.listed, msg.Apps)
		if o.sent = o.draw(); o.sent != nil {
			ctx.Send(engine.SchedulerOf(ctx), o.sent.request)
			return
		}
	case *pb.Refused:
		o.checkRefusal(o.sent, msg)
	default:
		return
	}
	o.sent = nil
	pause := 4 * time.Second
	if o.cluster.Storm.Over {
		pause = 30 * time.Second
	}
	ctx.After(pause, &simulationpb.WorkloadDue{})
}

// appsOf returns the listed apps of a group.
func (w *operationWorkload) appsOf(group string) []*pb.AppStatus {
	return slices.DeleteFunc(slices.Clone(w.apps), func(status *pb.AppStatus) bool { return appid.Parent(status.App.GetId()) != group })
}

// statusOf returns the app with an ID; nil if there is none.
func statusOf(apps []*pb.AppStatus, id string) *pb.AppStatus {
	if i := slices.IndexFunc(apps, func(status *pb.AppStatus) bool { return status.App.GetId() == id }); i >= 0 {
		return apps[i]
	}
	return nil
}

func (w *operationWorkload) isBusy(group string) bool {
	return slices.ContainsFunc(w.open, func(op *startedOperation) bool { return op.group == group })
}

// draw adds the next operation to the open ones, and returns it; nil if there is none.
func (w *operationWorkload) draw() *startedOperation {
	group := operatedGroups[w.dice.Intn(len(operatedGroups))]
	op := &startedOperation{group: group, before: w.appsOf(group)}
	isBusy := w.isBusy(group)
	op.overlaps = isBusy || slices.ContainsFunc(op.before, func(status *pb.AppStatus) bool { return len(status.Deployments) > 0 })
	switch {
	case w.cluster.Storm.Over:
		return nil
	case op.overlaps && group == stackGroup && w.dice.Intn(8) == 0:
		op.request = &pb.StartOperation{Kind: pb.StartOperation_STOP + pb.StartOperation_Kind(w.dice.Intn(2)), Group: group, Settings: &pb.ChangeApps{Force: true}}
	case op.overlaps || w.dice.Intn(3) == 0:
		return nil
	case len(op.before) == 0:
		op.request = w.create(group)
	case group == renameGroup:
		op.request = w.rename(op.before[0].App.GetId())
	case group == updateGroup:
		op.request = w.update()
	case op.before[0].App.GetInstances() == 0:
		op.request = &pb.StartOperation{Kind: pb.StartOperation_START, Group: group}
	default:
		op.request = &pb.StartOperation{Kind: []pb.StartOperation_Kind{pb.StartOperation_STOP, pb.StartOperation_RESTART}[w.dice.Intn(2)], Group: group}
	}
	for _, earlier := range w.open {
		earlier.superseded = earlier.superseded || earlier.group == group
	}
	w.open = append(w.open, op)
	return op
}

// create returns the first request for a group.
func (w *operationWorkload) create(group string) *pb.StartOperation {
	ids := map[string][]string{renameGroup: {renameGroup + "/db"}, stackGroup: stack, updateGroup: {updatedDB, updatedWeb}}[group]
	request := &pb.StartOperation{Kind: pb.StartOperation_APPLY}
	for _, id := range ids {
		request.Changes = append(request.Changes, w.define(id, goodBuild))
	}
	return request
}

// rename returns the request of `troupe apply --prune` for a file in which an app has another ID.
func (w *operationWorkload) rename(former string) *pb.StartOperation {
	successor := renameGroup + "/db"
	if former == successor {
		successor = renameGroup + "/pg"
	}
	request := &pb.StartOperation{Kind: pb.StartOperation_APPLY, Remove: []string{former}}
	b := []build{goodBuild, goodBuild, crashingBuild}[w.dice.Intn(3)]
	request.Changes, request.Rollback = []*pb.AppChange{w.define(successor, b)}, b.fails() || w.dice.Intn(2) == 0
	return request
}

// update returns the request of `troupe apply --rollback` or `troupe app update --rollback`.
func (w *operationWorkload) update() *pb.StartOperation {
	id, builds := updatedWeb, []build{goodBuild, goodBuild, crashingBuild, hangingBuild}
	if w.dice.Intn(2) == 0 {
		id, builds = updatedDB, []build{goodBuild, goodBuild, crashingBuild, slowBuild}
	}
	if w.hadDefect && statusOf(w.apps, id).GetHealthy() == 0 { // There may be no version to return to.
		builds = []build{goodBuild}
	}
	request := &pb.StartOperation{
		Kind: pb.StartOperation_APPLY, Changes: []*pb.AppChange{w.define(id, builds[w.dice.Intn(len(builds))])},
		Rollback: true, Timeout: durationpb.New(progressTimeout),
	}
	if w.dice.Intn(2) == 0 {
		request.Kind, request.Changes[0].Declared = pb.StartOperation_CHANGE, false
	}
	return request
}

func hasVolume(id string) bool { return id == updatedDB || appid.Parent(id) == renameGroup }

// instancesOf returns the number of instances of an app that isn't stopped.
func instancesOf(id string) int32 {
	if hasVolume(id) || id == stack[0] {
		return 1
	}
	return 2
}

// define returns a new configuration of an app.
func (w *operationWorkload) define(id string, b build) *pb.AppChange {
	app := &pb.App{
		Id: &id, Cmd: new("trap 'sleep 3; exit 0' TERM; sleep infinity"), Instances: new(instancesOf(id)), Cpus: new(0.1), Mem: new(32.0),
		Env:                   map[string]*structpb.Value{buildVariable: structpb.NewStringValue(fmt.Sprint(len(w.builds)))},
		MaxLaunchDelaySeconds: new(30.0), TaskKillGracePeriodSeconds: new(10.0),
	}
	w.builds = append(w.builds, b)
	app.VersionInfo = statusOf(w.apps, id).GetApp().GetVersionInfo()
	if b == crashingBuild {
		app.Cmd = new("sleep 2; exit 1")
	}
	if hasVolume(id) {
		app.Container = &pb.Container{Volumes: []*pb.Volume{{ContainerPath: new("data"), Persistent: &pb.PersistentVolume{Name: new("data")}}}}
	}
	if i := slices.Index(stack, id); i > 0 {
		app.Dependencies = []string{stack[i-1]}
	} else if i < 0 {
		app.HealthChecks = []*pb.HealthCheck{{Protocol: new("HTTP"), IntervalSeconds: new(15.0), TimeoutSeconds: new(5.0), MaxConsecutiveFailures: new(int32(0))}}
	}
	return &pb.AppChange{App: app, Whole: true, Declared: true}
}

// stepsPerFault is the average number of Marathon's writes between two faults of stepTaken.
const stepsPerFault = 30

// stepTaken sometimes injects a fault just before or after a write of Marathon becomes durable. The storm alone rarely hits these
// moments.
func (w *operationWorkload) stepTaken() {
	s, faults := w.cluster.Storm, w.cluster.Options.Faults
	if s.Over || len(w.open) == 0 || w.dice.Intn(stepsPerFault) > 0 {
		return
	}
	fault := []engine.Fault{
		engine.FrameworkFailover, engine.FrameworkFailover, engine.FrameworkFailover, engine.FrameworkFailover,
		engine.MasterFailover, engine.MasterFailover, engine.Crash,
	}[w.dice.Intn(7)]
	w.cluster.World.After(s.Between(100*time.Microsecond, time.Second), func() {
		if s.Over || !faults.Has(fault) {
			return
		}
		s.Counts[fault]++
		switch leader := w.cluster.Leader(); {
		case fault == engine.FrameworkFailover:
			s.Kill(w.marathon.Node, 10*time.Second)
		case fault == engine.MasterFailover && leader != nil:
			s.Kill(leader, 10*time.Second)
		case fault == engine.Crash:
			w.loseHost()
		}
	})
}

// loseHost powers off the host of an instance in updateGroup, often for longer than progressTimeout.
func (w *operationWorkload) loseHost() {
	s, h := w.cluster.Storm, w.cluster.Storm.AnyAgent()
	if !slices.ContainsFunc(slices.Collect(h.Machine.Tasks), func(id string) bool { return strings.HasPrefix(id, updateGroup[1:]+"_") }) {
		return
	}
	s.Hold(h.Node)
	h.PowerOff()
	h.Machine.Reboot()
	s.During(progressTimeout/2, 3*progressTimeout, func() { s.Release(h.Node) })
}
