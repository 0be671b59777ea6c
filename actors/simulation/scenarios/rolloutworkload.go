package scenarios

import (
	"net/http"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	pb "github.com/troupe-project/troupe/messages/marathon"
	simulationpb "github.com/troupe-project/troupe/messages/simulation"
)

// With Rollouts, an operator updates one app, mostly with failing builds, and sometimes with the default rollback. The app is scaled at
// any time, its instances are killed and moved, and all hosts reboot. Marathon often fails when it stores a step. rolloutchecks.go
// contains the checks.

const (
	rolledApp                       = partnerGroup + "/app"
	rolloutOperatorKind actors.Kind = "rollout-operator"
)

// A shape is a way in which the instances of an app are replaced. Each run has one.
type shape int

const (
	startsFirst shape = iota
	withCanary
	stopsFirst
	onEveryAgent
	onOwnVolumes
	onNamedVolume
	withMembers
	shapeCount
)

// rolloutWorkload is the state that survives the nodes.
type rolloutWorkload struct {
	cluster  *engine.Cluster
	dice     *actors.Dice
	marathon *engine.FrameworkHost
	shape    shape
	builds   []build
	// app is Marathon's last response; nil until the app exists.
	app *pb.AppStatus
	rolloutChecks
}

// Rollouts adds Marathon with an operator whose updates of an app fail. Marathon also fails at their steps.
var Rollouts = Spec{
	Name: "rollouts", Usage: "check that failed updates leave an app its stable version",
	New: newRolloutWorkload, MinAgents: 3, Exclusive: true, Partners: []string{"members", "volumes"},
	OwnChecks: true, EndsEarly: true, StopsNodes: true,
}

func newRolloutWorkload(c *engine.Cluster) engine.Scenario {
	checks := rolloutChecks{tasks: map[string]int{}, volumes: map[string]int{}, agentIDs: map[string]string{}, killed: map[string]bool{}}
	return &rolloutWorkload{cluster: c, rolloutChecks: checks}
}

// Start implements engine.Scenario.
func (w *rolloutWorkload) Start() {
	w.dice = w.cluster.World.Dice("rollouts")
	w.shape = shape(w.dice.Intn(int(shapeCount)))
	w.marathon = addOperator(w.cluster, marathon.New(marathon.Config{Role: engine.MarathonRole, PublishReferences: true}), rolloutOperatorKind,
		func() actors.Actor { return &rolloutOperator{rolloutWorkload: w} })
}

// rolloutOperator sends one request at a time to one life of Marathon.
type rolloutOperator struct {
	*rolloutWorkload
	// isListing means that it awaits the list of operations, and not the response to a change.
	isListing bool
}

// Receive implements actors.Actor.
func (o *rolloutOperator) Receive(ctx actors.Context, msg actors.Message) {
	var request actors.Message
	switch msg := msg.(type) {
	case *simulationpb.WorkloadDue:
		request = &pb.FindOperations{}
	case *pb.OperationsFound:
		if o.checkResults(msg.Operations); o.isListing {
			request = &pb.FindApps{Id: rolledApp}
		}
	case *pb.AppsFound:
		o.app = msg.Apps[0]
		request = o.draw()
	case *pb.Refused:
		if msg.Status == http.StatusNotFound {
			o.app = nil
			request = o.apply(goodBuild)
		}
	}
	if _, o.isListing = request.(*pb.FindOperations); request != nil {
		ctx.Send(engine.SchedulerOf(ctx), request)
	} else {
		ctx.After(4*time.Second, &simulationpb.WorkloadDue{})
	}
}

// draw returns the next request; nil if there is none.
func (w *rolloutWorkload) draw() actors.Message {
	n, rollout, tasks := w.dice.Intn(40), w.app.Rollout, w.app.Tasks
	size, isCounted := w.app.App.GetInstances(), w.shape < onNamedVolume && w.shape != onEveryAgent
	isComplete := len(w.app.Deployments) == 0 && rollout.Ready > 0 && rollout.Ready == size
	switch {
	case len(rollout.Canaries) > 0:
		return &pb.PromoteDeployment{Id: w.app.Deployments[0], Force: true}
	case w.cluster.Storm.Over:
	case isComplete && isCounted && size == 1:
		return scale(3, false)
	case isComplete:
		return w.apply([]build{goodBuild, crashingBuild, crashingBuild, hangingBuild, hangingBuild}[n%5])
	case n >= 36 && isCounted && size > 1 && rollout.Phase == pb.RolloutRecord_PROGRESSING:
		return w.scaleDown()
	case rollout.Reason == pb.RolloutRecord_SCALED_DOWN && n%8 == 0:
		return w.apply(goodBuild)
	case !w.builds[buildOf(w.app.App)].fails():
	case n < 2:
		w.rebootAll()
	case n < 5 && len(tasks) > 0:
		return w.kill(tasks[w.dice.Intn(len(tasks))], false)
	case n < 7 && len(tasks) > 0:
		return &pb.MoveInstances{AgentIds: []string{tasks[w.dice.Intn(len(tasks))].GetSlaveId()}}
	case rollout.Phase != pb.RolloutRecord_FAILED:
	case n == 7:
		return w.apply(goodBuild)
	case n < 11 && isCounted:
		return scale(int32(1+w.dice.Intn(4)), false)
	}
	return nil
}

// scale returns the request of `troupe app scale`.
func scale(instances int32, force bool) *pb.StartOperation {
	change := &pb.AppChange{Kind: pb.AppChange_UPDATE, Fields: []string{"id", "instances"}, App: &pb.App{Id: new(rolledApp), Instances: &instances}}
	return &pb.StartOperation{Kind: pb.StartOperation_CHANGE, Changes: []*pb.AppChange{change}, Settings: &pb.ChangeApps{Force: force}}
}

// scaleDown returns a request that reduces the size during an update, sometimes by killing an instance of the target.
func (w *rolloutWorkload) scaleDown() actors.Message {
	task := ordered.First(w.app.Tasks, func(task *pb.Task) bool { return task.GetVersion() == w.app.App.GetVersion() })
	if task != nil && w.dice.Intn(2) == 0 {
		return w.kill(task, true)
	}
	return scale(int32(1+w.dice.Intn(int(w.app.App.GetInstances())-1)), true)
}

func (w *rolloutWorkload) kill(task *pb.Task, scales bool) *pb.KillTasks {
	w.killed[task.GetId()] = true
	return &pb.KillTasks{TaskIds: []string{task.GetId()}, Scale: scales, Force: scales}
}

// buildOf returns the index of a definition in rolloutWorkload.builds.
func buildOf(app *pb.App) int {
	n, _ := strconv.Atoi(buildNumber(app))
	return n
}

// apply returns the request of `troupe apply` for a new configuration.
func (w *rolloutWorkload) apply(b build) *pb.StartOperation {
	check := &pb.HealthCheck{
		Protocol: new("COMMAND"), Command: &pb.Command{Value: new(strconv.FormatBool(!b.fails()))},
		DelaySeconds: new(1.0), IntervalSeconds: new(30.0), MaxConsecutiveFailures: new(int32(0)),
	}
	app := &pb.App{
		Id: new(rolledApp), Cmd: new("sleep infinity"), Instances: new(int32(3)), Cpus: new(0.1), Mem: new(32.0), HealthChecks: []*pb.HealthCheck{check},
		Env:           map[string]*structpb.Value{buildVariable: structpb.NewStringValue(strconv.Itoa(len(w.builds)))},
		BackoffFactor: new(3.0), MaxLaunchDelaySeconds: new(60.0), VersionInfo: w.app.GetApp().GetVersionInfo(),
	}
	if w.builds = append(w.builds, b); b == crashingBuild {
		app.Cmd = new("sleep 2; exit 1")
	}
	oneByOne := &pb.UpgradeStrategy{MinimumHealthCapacity: new(0.5), MaximumOverCapacity: new(0.0)}
	mount := func(volume *pb.PersistentVolume) *pb.Container {
		return &pb.Container{Volumes: []*pb.Volume{{ContainerPath: new("data"), Persistent: volume}}}
	}
	switch w.shape {
	case startsFirst: // Each agent has room for two instances, so retries compete with the stable version.
		app.Cpus = new(engine.CPUsOfAgent * 0.35)
	case withCanary:
		app.UpgradeStrategy = &pb.UpgradeStrategy{MinimumHealthCapacity: new(1.0), MaximumOverCapacity: new(0.0), Canary: &pb.Canary{}}
	case stopsFirst:
		app.UpgradeStrategy = oneByOne
	case onEveryAgent:
		app.Instances, app.EveryAgent = nil, new(true)
	case onOwnVolumes:
		app.UpgradeStrategy, app.Container = oneByOne, mount(&pb.PersistentVolume{Size: new(int64(10))})
	case onNamedVolume:
		app.Instances, app.Container = new(int32(1)), mount(&pb.PersistentVolume{Name: new("data")})
	case withMembers:
		app.Instances, app.Members, app.Container = nil, new(int32(3)), mount(&pb.PersistentVolume{Name: new("data")})
		app.Networks = []*pb.Network{{Mode: new("host")}}
	}
	return &pb.StartOperation{
		Changes: []*pb.AppChange{{App: app, Whole: true, Declared: true}}, Timeout: durationpb.New(20 * time.Second),
		RollbackIfHarmless: w.dice.Intn(3) == 0,
	}
}

// rebootAll cuts the power of all agents.
func (w *rolloutWorkload) rebootAll() {
	w.inject(engine.Crash, func(s *engine.Storm) {
		for _, h := range w.cluster.Agents {
			s.Hold(h.Node)
			h.PowerOff()
			h.Machine.Reboot()
			s.During(time.Second, 30*time.Second, func() { s.Release(h.Node) })
		}
	})
}

// stepTaken kills Marathon at every other step of a rollout, just before or after the step is durable.
func (w *rolloutWorkload) stepTaken() {
	if w.dice.Intn(2) == 0 {
		w.inject(engine.FrameworkFailover, func(s *engine.Storm) { s.Kill(w.marathon.Node, 2*time.Second) })
	}
}

// inject starts a fault in a moment, if the run has faults of its kind.
func (w *rolloutWorkload) inject(fault engine.Fault, strike func(*engine.Storm)) {
	s := w.cluster.Storm
	w.cluster.World.After(s.Between(time.Millisecond, time.Second), func() {
		if !s.Over && w.cluster.Options.Faults.Has(fault) {
			s.Counts[fault]++
			strike(s)
		}
	})
}
