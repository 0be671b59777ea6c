package scenarios

import (
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// With Revisions, a client applies builds of a project with two apps and a job. It can die after each request, and repeats
// none. revisionchecks.go contains the checks.

const (
	projectGroup, projectWeb, projectWorker, projectJob = "/shop", "/shop/web", "/shop/worker", "shop_report"
	// failingPath is the path of a health check that never passes.
	failingPath = "/failing"

	projectClientKind actors.Kind = "project-client"
)

// revisionWorkload is the state that survives the nodes.
type revisionWorkload struct {
	cluster           *engine.Cluster
	dice              *actors.Dice
	marathon, chronos *engine.FrameworkHost
	// builds counts the applies and the changes of the job alone. direct contains the builds of the latter.
	builds int
	direct map[int]bool
	// running is the apply whose client is alive; nil if there is none.
	running *projectApply
	// byKey contains the applies that have got a key.
	byKey map[string]*projectApply
	// committed contains the builds whose commits Marathon has stored.
	committed map[int]bool
}

// projectApply is one run of `troupe apply`.
type projectApply struct {
	build                        int
	fails, hasRelease, rollsBack bool
	key                          string
	// requests counts the requests that were sent.
	requests int
}

// Revisions adds Marathon and Chronos with a client that applies a project, and dies between its requests. Servers also fail at the steps
// of revisions.
var Revisions = Spec{
	Name: "revisions", Usage: "check that the apps and jobs of a project get one version",
	New: newRevisionWorkload, MinAgents: 1, Exclusive: true, OwnChecks: true, EndsEarly: true, StopsNodes: true,
}

func newRevisionWorkload(c *engine.Cluster) engine.Scenario {
	return &revisionWorkload{
		cluster: c, marathon: &engine.FrameworkHost{}, direct: map[int]bool{}, byKey: map[string]*projectApply{}, committed: map[int]bool{},
	}
}

// Start implements engine.Scenario.
func (w *revisionWorkload) Start() {
	c := w.cluster
	w.dice = c.World.Dice("revisions")
	kinds := map[actors.Kind]actors.Spec{
		marathon.Kind:     marathon.Spec(),
		projectClientKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return projectClient{w} }},
	}
	scheduler := marathon.New(marathon.Config{Role: engine.MarathonRole, PublishReferences: true})
	c.AddService(w.marathon, kinds, engine.MarathonRole, scheduler, func(n *simulation.Node) {
		n.Spawn(marathon.Prober, projectClientKind, nil)
		n.Spawn(string(projectClientKind), projectClientKind, nil)
	})
	w.chronos = addOperator(c, chronos.New(chronos.Config{PublishReferences: true}), projectClientKind,
		func() actors.Actor { return projectClient{w} })
	c.World.After(5*time.Second, w.next)
}

// projectClient passes requests to the scheduler on its node, and performs the health checks.
type projectClient struct{ *revisionWorkload }

// Receive implements actors.Actor.
func (c projectClient) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *pb.Probe:
		result := &pb.Probed{TaskId: msg.TaskId, Check: msg.Check}
		if msg.Path == failingPath {
			result.Failure = "connection refused"
		}
		ctx.Reply(result)
	case *pb.FindRevisions, *pb.FindApps, *pb.StartOperation, *chronospb.PrepareRevision, *chronospb.PutJob:
		ctx.Send(engine.SchedulerOf(ctx), msg)
	default:
		c.proceed(msg)
	}
}

func (w *revisionWorkload) send(h *engine.FrameworkHost, request actors.Message) {
	w.cluster.World.After(time.Millisecond, func() { w.cluster.World.Send(h.PID(string(projectClientKind)), request) })
}

// next ends the last client, and starts another.
func (w *revisionWorkload) next() {
	if w.running = nil; w.cluster.Storm.Over {
		return
	}
	if w.builds++; w.dice.Intn(5) == 0 {
		w.direct[w.builds] = true
		w.send(w.chronos, &chronospb.PutJob{Job: jobOfBuild(w.builds)})
	} else {
		w.running = &projectApply{build: w.builds, fails: w.dice.Intn(3) == 0, hasRelease: w.dice.Intn(3) == 0, rollsBack: w.dice.Intn(2) == 0, requests: 1}
		w.send(w.marathon, &pb.FindRevisions{Group: projectGroup, NewKey: true})
	}
	w.cluster.World.After(w.cluster.Storm.Between(2*time.Second, 40*time.Second), w.next)
}

// proceed sends the request that follows a response.
func (w *revisionWorkload) proceed(response actors.Message) {
	a := w.running
	if a == nil {
		return
	}
	found, hasKey := response.(*pb.RevisionsFound)
	_, isPrepared := response.(*chronospb.RevisionPrepared)
	apps, hasApps := response.(*pb.AppsFound)
	switch {
	case a.requests == 1 && hasKey && w.byKey[found.Key] == nil:
		a.key, w.byKey[found.Key] = found.Key, a
		w.send(w.chronos, &chronospb.PrepareRevision{Group: projectGroup, Key: a.key, Jobs: []*chronospb.Job{jobOfBuild(a.build)}})
	case a.requests == 2 && isPrepared && w.chronos.Entries["chronos/revision"+projectGroup+"@"+a.key] != nil: // An earlier client's response doesn't count.
		w.send(w.marathon, &pb.FindApps{})
	case a.requests == 3 && hasApps:
		w.send(w.marathon, a.start(apps.Apps, w.dice.Intn(6) == 0))
	default:
		return
	}
	if a.requests++; w.dice.Intn(12) == 0 {
		w.running = nil
	}
}

func jobOfBuild(build int) *chronospb.Job {
	return &chronospb.Job{
		Name: projectJob, Description: strconv.Itoa(build), Command: "true", Schedule: "0 0 29 2 *",
		EnvironmentVariables: []*chronospb.Variable{{Name: chronospb.GroupVariable, Value: projectGroup}},
	}
}

// start returns the request that starts the revision. In a failing build, either the release or the web app fails.
func (a *projectApply) start(existing []*pb.AppStatus, force bool) *pb.StartOperation {
	jobs := []string{projectJob}
	request := &pb.StartOperation{
		Rollback: a.rollsBack, Settings: &pb.ChangeApps{Force: force},
		Revision: &pb.RevisionRequest{Group: projectGroup, Key: a.key, Apps: []string{projectWeb, projectWorker}, Jobs: jobs, ChangedJobs: jobs},
	}
	for _, id := range request.Revision.Apps {
		request.Changes = append(request.Changes, &pb.AppChange{Whole: true, Declared: true, App: &pb.App{
			Id: &id, Cmd: new("sleep infinity"), Instances: new(int32(1)), Cpus: new(0.1), Mem: new(32.0), MaxLaunchDelaySeconds: new(60.0), BackoffFactor: new(2.0),
			Env: map[string]*structpb.Value{buildVariable: structpb.NewStringValue(strconv.Itoa(a.build))}, VersionInfo: statusOf(existing, id).GetApp().GetVersionInfo(),
		}})
	}
	web := request.Changes[0].App
	web.HealthChecks = []*pb.HealthCheck{{Protocol: new("HTTP"), IntervalSeconds: new(10.0), TimeoutSeconds: new(5.0), MaxConsecutiveFailures: new(int32(0))}}
	switch {
	case a.hasRelease && a.fails:
		web.Release = &pb.Release{Cmd: new("sleep 2; exit 1")}
	case a.hasRelease:
		web.Release = &pb.Release{Cmd: new("sleep 2")}
	case a.fails:
		web.Cmd, web.HealthChecks[0].Path = new("sleep 2; exit 1"), new(failingPath)
	}
	return request
}

// stepTaken sometimes kills a server just before or after a step of a revision becomes durable.
func (w *revisionWorkload) stepTaken() {
	s := w.cluster.Storm
	if w.dice.Intn(6) > 0 {
		return
	}
	w.cluster.World.After(s.Between(100*time.Microsecond, 30*time.Millisecond), func() {
		fault, victim := engine.FrameworkFailover, []*simulation.Node{w.marathon.Node, w.chronos.Node, nil}[w.dice.Intn(3)]
		if victim == nil {
			fault, victim = engine.MasterFailover, w.cluster.Leader()
		}
		if !s.Over && victim != nil && w.cluster.Options.Faults.Has(fault) {
			s.Counts[fault]++
			s.Kill(victim, 10*time.Second)
		}
	})
}
