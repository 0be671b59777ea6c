package scenarios

import (
	"net/http"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/alerter"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	chronospb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	simulationpb "github.com/troupe-project/troupe/messages/simulation"
)

// With Alerts, apps, jobs, agents and frameworks have incidents that begin and end at random. This file contains the
// incidents, alerthosts.go their effects on hosts, alerter.go the actors of a master's term, and alertchecks.go the checks.

// subject is something that can have a problem.
type subject struct {
	// key is the key of its problem, which webhooks get as a label.
	key string
	// group is the group of an app; otherwise empty.
	group string
	// isBroken reports whether the problem certainly exists. It uses only the simulated hosts and acknowledged requests.
	isBroken func() bool
	// observers returns the agents and frameworks that a master needs to find the problem. It is nil if the master needs none.
	observers func() []string
	// begin starts an incident; nil if the subject has none of its own.
	begin func()
	// grace is how long after the last launch the subject's problem is only a notice.
	grace time.Duration
	// until is the end of its last incident.
	until time.Time

	// brokenSince is the start of the problem; zero unless isBroken. observable is the part of the time since then that counts toward
	// announceTime.
	brokenSince time.Time
	observable  time.Duration
	// diskFailed is the last time at which the disk of its program's agent had I/O errors. An agent reports an exit only after storing it.
	diskFailed time.Time
}

// alertWorkload is the state that survives the nodes.
type alertWorkload struct {
	cluster   *engine.Cluster
	dice      *actors.Dice
	newLister NewLister
	subjects  []*subject
	programs  []*program
	monitors  []*monitor
	// processes contains all launches of programs, by the ID of the task and by the ID of the container.
	processes map[string]*process
	marathon  *engine.FrameworkHost
	alertChecks
}

const appGroup = "/shop"

// stallTime is how long the deployment of a usable app can make no progress before this is a problem.
const stallTime = 5 * time.Minute

// Alerts adds the alerter, and Marathon and Chronos with problems that begin and end at random.
func Alerts(newLister NewLister) Spec {
	return Spec{
		Name: "alerts", Usage: "check notifications about problems that begin and end at random",
		New:       func(c *engine.Cluster) engine.Scenario { return newAlertWorkload(c, newLister) },
		MinAgents: 1, Exclusive: true, OwnChecks: true, StopsNodes: true, Excludes: excludedByAlerts,
	}
}

func excludedByAlerts(f engine.Fault, o engine.Options) (reason string) {
	switch {
	case f == engine.Operators:
		return "the checks of alerts don't know planned work"
	case f == engine.Outage && o.Quorum:
		return "a restored backup lacks the latest alerts"
	}
	return ""
}

func newAlertWorkload(c *engine.Cluster, newLister NewLister) *alertWorkload {
	w := &alertWorkload{cluster: c, newLister: newLister, processes: map[string]*process{}, alertChecks: newAlertChecks()}
	c.AddHooks(engine.Hooks{Master: w.addAlerter, Agent: w.addDefects, PanicKind: alerter.Kind})
	return w
}

// Start adds Marathon, Chronos and the subjects.
func (w *alertWorkload) Start() {
	c := w.cluster
	w.dice = c.World.Dice("alerts")
	web := w.addApp("web", exits, nil)
	web.begin = nil
	apps := []*definition{
		web.definition,
		w.addApp("crashing", exits, nil).definition,
		w.addApp("replaced", failsChecks, withHealthCheck(3)).definition,
		w.addApp("unhealthy", failsChecks, withHealthCheck(0)).definition,
		w.addApp("flapping", flaps, withHealthCheck(0)).definition,
		w.addUnfitApp("large", 0, func(a *pb.App) { a.Cpus = new(2.0 * engine.CPUsOfAgent) }),
		w.addUnfitApp("spread", stallTime, func(a *pb.App) {
			a.Instances = new(int32(len(c.Agents) + 1))
			a.Constraints = []*structpb.ListValue{{Values: []*structpb.Value{structpb.NewStringValue("hostname"), structpb.NewStringValue("UNIQUE")}}}
		}),
	}
	jobs := []*definition{w.addJob("backup"), w.addUnfitJob("report")}
	w.marathon = w.addService(marathon.New(marathon.Config{Role: engine.MarathonRole}), apps, func() {
		if w.dice.Intn(3) > 0 { // The app dies while nothing replaces its tasks.
			c.World.After(c.Storm.Between(time.Second, 2*time.Minute), func() { w.beginIncident(web.subject) })
		}
	})
	w.addService(chronos.New(chronos.Config{}), jobs, func() {})
	for _, h := range c.Agents {
		w.addHost(h)
	}
	w.nextIncident()
	w.watch()
}

// add adds a subject. By default, an incident only sets the subject's field until.
func (w *alertWorkload) add(key string) *subject {
	s := &subject{key: key}
	s.begin = func() { w.beginIncident(s) }
	w.subjects = append(w.subjects, s)
	return s
}

// The limits of the duration of an incident.
const (
	shortestIncident = time.Minute
	longestIncident  = 25 * time.Minute
)

func (w *alertWorkload) beginIncident(s *subject) {
	s.until = w.cluster.World.Now().Add(w.cluster.Storm.Between(shortestIncident, longestIncident))
}

func (w *alertWorkload) hasIncident(s *subject) bool {
	return !w.cluster.Storm.Over && w.cluster.World.Now().Before(s.until)
}

func (w *alertWorkload) nextIncident() {
	w.cluster.World.After(w.cluster.Storm.Between(30*time.Second, 4*time.Minute), func() {
		if w.cluster.Storm.Over {
			return
		}
		if s := w.subjects[w.dice.Intn(len(w.subjects))]; s.begin != nil && !w.hasIncident(s) {
			s.begin()
		}
		w.nextIncident()
	})
}

// watchInterval is the time between two comparisons of the subjects with the alerts.
const watchInterval = time.Second

func (w *alertWorkload) watch() {
	w.affectHosts()
	w.checkAnnounced()
	w.cluster.World.After(watchInterval, w.watch)
}

// addNode adds the subject for the absence of an agent or framework, which masters know by this name.
func (w *alertWorkload) addNode(key, name string, n *simulation.Node, stop func()) {
	s, storm := w.add(key), w.cluster.Storm
	s.isBroken = func() bool { return w.registered[name] && (!n.Running() || n.Frozen()) }
	s.begin = func() {
		storm.Hold(n)
		stop()
		storm.During(shortestIncident, longestIncident, func() { storm.Release(n) })
	}
}

// addService adds Marathon or Chronos with its definitions. stopped is called when an incident has stopped the service.
func (w *alertWorkload) addService(scheduler framework.Configured, all []*definition, stopped func()) *engine.FrameworkHost {
	h := addOperator(w.cluster, scheduler, "client", func() actors.Actor { return &definer{all: all} })
	name := string(scheduler.Kind())
	w.addNode(name+": framework_gone", name, h.Node, func() {
		h.Crash()
		stopped()
	})
	return h
}

// withHealthCheck adds a health check that replaces a task after this number of failures; 0: never.
func withHealthCheck(failures int32) func(*pb.App) {
	return func(a *pb.App) {
		a.PortDefinitions = []*pb.PortDefinition{{}}
		a.HealthChecks = []*pb.HealthCheck{{
			Protocol: new("MESOS_HTTP"), IntervalSeconds: new(10.0), TimeoutSeconds: new(5.0), GracePeriodSeconds: new(30.0), MaxConsecutiveFailures: &failures,
		}}
	}
}

func (w *alertWorkload) defineApp(name string, change func(*pb.App)) (*subject, *definition) {
	id := appGroup + "/" + name
	s := w.add("marathon: app " + id)
	s.group = appGroup
	return s, &definition{request: func(exists bool) actors.Message {
		app := &pb.App{Id: &id, Cmd: new("sleep infinity"), Instances: new(int32(1)), Cpus: new(0.5), Mem: new(32.0)}
		if !exists {
			return deleteApp(app)
		}
		if change != nil {
			change(app)
		}
		return &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{{Whole: true, App: app}}}
	}}
}

// addApp adds an app with one instance, which has a defect during incidents.
func (w *alertWorkload) addApp(name string, defect defect, change func(*pb.App)) *program {
	s, d := w.defineApp(name, change)
	p := w.addProgram(name, s, d, defect)
	s.isBroken = func() bool {
		return d.exists() && (!p.runs || w.hasIncident(s) && (defect == failsChecks || p.flapped >= manyFlaps))
	}
	s.observers = func() []string {
		// Without Marathon, a master only knows that an app should run from its tasks, and from Marathon's last report.
		if !p.runs && !w.marathon.Running() && (p.outlived == w.marathon.Lives() || w.term().hasCriticalReport(s)) {
			return []string{p.host}
		}
		return []string{string(marathon.Kind), p.host}
	}
	return p
}

// addUnfitApp adds an app that only exists during incidents, and for which the cluster has no room.
func (w *alertWorkload) addUnfitApp(name string, grace time.Duration, change func(*pb.App)) *definition {
	s, d := w.defineApp(name, change)
	s.grace = grace
	w.addProgram(name, s, d, noDefect)
	return w.unfit(s, d, marathon.Kind)
}

func (w *alertWorkload) unfit(s *subject, d *definition, observer actors.Kind) *definition {
	d.isWanted, s.isBroken = func() bool { return w.hasIncident(s) }, d.exists
	s.observers = func() []string { return []string{string(observer)} }
	return d
}

func (w *alertWorkload) defineJob(name string, cpus float64) (*subject, *definition) {
	return w.add("chronos: job " + name), &definition{request: func(exists bool) actors.Message {
		if !exists {
			return &chronospb.DeleteJob{Name: name}
		}
		return &chronospb.PutJob{Job: &chronospb.Job{Name: name, Command: "sleep 5", Cpus: cpus, Mem: 32, Disk: 1, Schedule: "R//PT1M", Retries: new(int32(0))}}
	}}
}

// addJob adds a job whose runs fail during incidents. It is broken until a run starts that can succeed.
func (w *alertWorkload) addJob(name string) *definition {
	s, d := w.defineJob(name, 0.1)
	p := w.addProgram(name, s, d, exits)
	s.isBroken = func() bool { return p.lastFails }
	s.observers = func() []string { return []string{string(chronos.Kind), p.host} }
	return d
}

func (w *alertWorkload) addUnfitJob(name string) *definition {
	s, d := w.defineJob(name, 2*engine.CPUsOfAgent)
	return w.unfit(s, d, chronos.Kind)
}

// definition is an app or job.
type definition struct {
	// request returns the request that creates or deletes it.
	request  func(exists bool) actors.Message
	isWanted func() bool
	// created means that the last request was a creation, not a deletion. inDoubt means that this request wasn't acknowledged.
	created, inDoubt bool
}

// exists reports whether the definition is certainly stored.
func (d *definition) exists() bool { return d.created && !d.inDoubt }

// definer creates and deletes definitions in one life of Marathon or Chronos, one at a time.
type definer struct {
	all     []*definition
	pending *definition
}

// Receive implements actors.Actor.
func (c *definer) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
	case *simulationpb.WorkloadDue:
		for _, d := range c.all {
			if wanted := d.isWanted(); d.inDoubt || d.created != wanted {
				c.pending, d.created, d.inDoubt = d, wanted, true
				ctx.Send(engine.SchedulerOf(ctx), d.request(wanted))
				return
			}
		}
	case interface{ GetStatus() int32 }: // a refusal
		c.pending.inDoubt = c.pending.created || msg.GetStatus() != http.StatusNotFound
	default:
		c.pending.inDoubt = false
	}
	ctx.After(2*time.Second, &simulationpb.WorkloadDue{})
}
