package apps

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/simulation"
)

// Client represents all clients of a Marathon instance, and knows the expected apps. It is a simulation.Checker.
type Client struct {
	// Clock returns the true time, which never jumps. Tasks iterates over the IDs of all tasks that are actually
	// running, and Agents over the current agent IDs.
	Clock         func() time.Time
	Tasks, Agents func(yield func(id string) bool)
	// Dice determine the requests.
	Dice *actors.Dice
	// TeamDice determine the requests about releases, canaries and moves.
	TeamDice *actors.Dice
	// Network puts the apps on the network "troupe".
	Network bool
	// VolumeDice determine the requests about the named volume.
	VolumeDice *actors.Dice

	possible    []wishes          // the possible expected states; several while a request is unanswered
	past        map[string][]past // by app: earlier versions
	deployments map[string]wishes // earlier versions of the apps in each deployment
	asked       *request          // the unanswered request
	disowned    map[string]bool   // tasks of deleted apps
	resting     bool
	sight       sight
	promises    promises
	releases    releases
	generations generations
	problems    problems
	backends    []string // of routedID, as the load balancer has applied them
	err         error
}

// NewClient returns a client without apps.
func NewClient() *Client {
	return &Client{
		possible: []wishes{{}}, past: map[string][]past{}, deployments: map[string]wishes{}, disowned: map[string]bool{},
		generations: generations{mounted: map[string]int32{}, kept: map[string]bool{}},
		problems:    problems{masters: map[string]*masterTape{}, unreported: map[string]time.Time{}},
		releases:    releases{tasks: map[string]release{}, released: map[int]bool{}},
	}
}

// Rest stops all changes. The last requested state must then be reached.
func (c *Client) Rest() { c.resting, c.problems.restedAt = true, c.Clock() }

// Err implements simulation.Checker.
func (c *Client) Err() error { return c.err }

func (c *Client) fail(checker, format string, args ...any) {
	if c.err == nil {
		c.err = &checks.Violation{Checker: checker, Time: c.Clock(), What: fmt.Sprintf(format, args...)}
	}
}

// The kinds of actors that run on the scheduler's node.
const (
	callerKind actors.Kind = "caller"
	proberKind actors.Kind = "prober"
	meterKind  actors.Kind = "meter"
)

// Kinds returns the client's actors, for the scheduler's node.
func (c *Client) Kinds() map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{
		callerKind:   {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return &caller{Client: c} }},
		keeperKind:   {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return &keeper{Client: c} }},
		teamKind:     {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return &team{Client: c} }},
		outsiderKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return &outsider{Client: c} }},
		balancerKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return balancer{c} }},
		meterKind:    {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return meter{c} }},
		proberKind:   {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return prober{c} }},
	}
}

// Spawner is implemented by nodes.
type Spawner interface {
	Spawn(name string, kind actors.Kind, config actors.Message) actors.PID
}

// Spawn starts these actors for one life of the scheduler, whose actor must have the name SchedulerName.
func (c *Client) Spawn(node Spawner) {
	node.Spawn(marathon.Prober, proberKind, nil)
	node.Spawn(marathon.Meter, meterKind, nil)
	node.Spawn("caller", callerKind, nil)
	node.Spawn("team", teamKind, nil)
	node.Spawn("volume-keeper", keeperKind, nil)
	node.Spawn("outsider", outsiderKind, nil)
	node.Spawn("balancer", balancerKind, nil)
}

// caller sends requests to one life of the scheduler, one at a time.
type caller struct {
	*Client
	scheduler actors.PID
	next      sight // results since the start of the current check
	asking    bool  // a change is being requested
}

// pause is the average time between two requests.
const pause = 4 * time.Second

// Receive implements actors.Actor.
func (c *caller) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		c.scheduler = actors.PID{Name: SchedulerName, Address: ctx.Self().Address}
		ctx.Send(c.scheduler, &pb.Listen{})
		c.later(ctx)
	case *simulation.WorkloadDue:
		c.next = sight{}
		ctx.Send(c.scheduler, &pb.FindApps{})
	case *pb.AppsFound:
		if c.next.apps == nil {
			c.next.apps = append([]*pb.AppStatus{}, msg.Apps...)
			ctx.Send(c.scheduler, &pb.FindApps{Pods: true})
			return
		}
		c.next.apps = append(c.next.apps, msg.Apps...)
		ctx.Send(c.scheduler, &pb.FindDeployments{})
	case *pb.DeploymentsFound:
		c.next.deployments = msg.Deployments
		ctx.Send(c.scheduler, &pb.FindQueue{})
	case *pb.QueueFound:
		c.next.queue, c.next.at = msg.Items, c.Clock()
		c.look(c.next)
		c.ask(ctx)
	case *pb.AppsChanged:
		c.granted(msg)
		c.later(ctx)
	case *pb.TasksKilled, *pb.DelayReset:
		c.granted(&pb.AppsChanged{})
		c.later(ctx)
	case *pb.Refused:
		if c.asking {
			c.refused(msg)
		}
		c.later(ctx)
	}
}

// SchedulerName is the name of the scheduler's actor.
const SchedulerName = "framework"

func (c *caller) later(ctx actors.Context) {
	c.asking = false
	ctx.After(time.Duration(c.Dice.Float64()*2*float64(pause)), &simulation.WorkloadDue{})
}

// ask sends the next request after checking the current state.
func (c *caller) ask(ctx actors.Context) {
	if c.resting || c.err != nil {
		c.later(ctx)
		return
	}
	c.asked, c.asking = c.draw(), true
	c.disown(c.asked)
	ctx.Send(c.scheduler, c.asked.message)
}

// prober is the adapter that performs health checks.
type prober struct{ *Client }

// Receive implements actors.Actor.
func (p prober) Receive(ctx actors.Context, msg actors.Message) {
	asked, ok := msg.(*pb.Probe)
	if !ok {
		return
	}
	answer := &pb.Probed{TaskId: asked.TaskId, Check: asked.Check, Readiness: len(asked.ReadyStatuses) > 0, RoutedPort: asked.RoutedPort}
	switch {
	case !p.runs(asked.TaskId):
		answer.Failure, answer.Refused = "connection refused", true
	case !asked.RoutedPort && p.hasOutage(appOf(asked.TaskId), 0):
		answer.Failure = "503 Service Unavailable"
	}
	ctx.Reply(answer)
}

// appOf returns the app of a task. The task ID begins with the app's ID, which never contains _ here. The result is
// empty for tasks that don't belong to Marathon.
func appOf(task string) string {
	path, _, ours := strings.Cut(task, ".instance-")
	if !ours {
		return ""
	}
	return "/" + strings.ReplaceAll(path, "_", "/")
}

// disown records the running tasks of apps that a request may delete, and tasks that it wipes. If they are unreachable,
// Marathon doesn't wait for their end: a new app with the same name is independent, and wiping a task means that it has
// ended.
func (c *Client) disown(asked *request) {
	kill, _ := asked.message.(*pb.KillTasks)
	for task := range c.Tasks {
		_, stays := asked.after[0][appOf(task)]
		if !stays && instanceOf(task) != "" || kill.GetWipe() && (kill.GetAppId() == appOf(task) || slices.Contains(kill.GetTaskIds(), task)) {
			c.disowned[task] = true
		}
	}
}

// SaidGone records that a task was reported as gone: by an operator because its machine is down, or by the master
// because a kill has overtaken the launch. It may then be replaced elsewhere. The master must not report this for
// running tasks.
func (c *Client) SaidGone(task string) { c.disowned[task] = true }

func (c *Client) runs(task string) bool { return slices.Contains(slices.Collect(c.Tasks), task) }

// Look must be called regularly. It checks that apps with a single instance never have two running, on any agents.
func (c *Client) Look() {
	c.lookAtReleases()
	running := map[string]string{}
	for task := range c.Tasks {
		app := appOf(task)
		if c.disowned[task] {
			continue
		}
		if other, twice := running[app]; twice && roleOf(app).single {
			first, second := min(task, other), max(task, other)
			c.fail("single", "%s allows one instance, but both %s and %s are running", app, first, second)
		}
		running[app] = task
	}
}
