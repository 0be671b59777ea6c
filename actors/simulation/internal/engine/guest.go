package engine

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/wire"
)

// guestKind is the same kind that cmd/driver derives from this name, so that a test can replay recordings of both. A
// framework.Configured has its own kind.
const guestKind actors.Kind = "framework " + frameworkName

// Guest is a framework of the caller in a simulated cluster, and its node.
type Guest struct {
	*simulation.Node
	outcome *local.FrameworkFinished
}

// Outcome returns the framework's result; nil if it has not finished, or was restarted.
func (g *Guest) Outcome() *local.FrameworkFinished { return g.outcome }

// AddFramework implements the method of package cluster, which has its description.
func (c *Cluster) AddFramework(info *mesos.FrameworkInfo, newScheduler func() framework.Scheduler) *Guest {
	return c.addGuest(info, sdk.Program{Scheduler: newScheduler}, true)
}

// AddProgram is like AddFramework for the scheduler of a program and its children.
func (c *Cluster) AddProgram(info *mesos.FrameworkInfo, program sdk.Program) *Guest {
	return c.addGuest(info, program, false)
}

func (c *Cluster) addGuest(info *mesos.FrameworkInfo, program sdk.Program, dialsOnly bool) *Guest {
	newScheduler := program.Scheduler
	info = guestInfo(info)
	if err := codec.CheckRequired(info); err != nil {
		c.World.Fail(fmt.Errorf("incomplete FrameworkInfo: %w", err))
	}
	c.guests.byAddress.Set(address(200, len(c.frameworks), frameworkPort), &watchedGuest{name: info.GetName()})
	g := &Guest{}
	// The first scheduler determines the kind and configuration for all lives, and is used in the first one.
	first := newScheduler()
	kind, config := guestKind, ""
	if configured, ok := first.(framework.Configured); ok {
		kind, config = configured.Kind(), configured.Config()
	}
	program.Scheduler = func() framework.Scheduler {
		scheduler := first
		first = nil
		if scheduler == nil {
			scheduler = newScheduler()
		}
		return scheduler
	}
	spec := program.SchedulerSpec()
	spec.OnPanic = actors.EndProcess
	h := &FrameworkHost{ended: func(last *local.FrameworkFinished) {
		g.outcome = last
		g.End(last.GetMessage())
	}}
	c.host(h, map[actors.Kind]actors.Spec{kind: spec}, func(n *simulation.Node) actors.PID {
		if g.outcome != nil && !g.outcome.GetInterrupted() {
			return actors.PID{} // A finished framework is not restarted.
		}
		g.outcome = nil
		return n.Spawn(frameworkName, kind, frameworkConfig(n, info, config))
	})
	g.Node = h.Node
	watched := c.guests.byAddress.Get(g.Address())
	g.Join(simulation.Membership{
		Framework: func() string { return watched.id }, CanProve: func() bool { return c.Leader() != nil }, DialsOnly: dialsOnly,
	})
	g.AllowPanics(slices.Collect(maps.Keys(program.Kinds()))...)
	return g
}

// AddClient implements the method of package cluster, which has its description.
func (c *Cluster) AddClient(guest *Guest, kinds map[actors.Kind]actors.Spec) *simulation.Node {
	watched := c.guests.byAddress.Get(guest.Address())
	client := c.World.AddNode(address(210, c.guests.clients, frameworkPort), kinds)
	c.guests.clients++
	client.Join(simulation.Membership{
		Framework: func() string { return watched.lastID }, CanProve: func() bool { return true }, DialsOnly: true,
	})
	return client
}

// guestInfo returns the description with which a master would see the framework of cmd/driver.
func guestInfo(info *mesos.FrameworkInfo) *mesos.FrameworkInfo {
	info = proto.CloneOf(cmp.Or(info, &mesos.FrameworkInfo{}))
	if info.GetUser() == "" {
		info.User = new("root")
	}
	if secrets.FrameworkGroup(info) != "" {
		info.Labels.Labels = append(info.Labels.Labels, &mesos.Label{Key: new(rights.ConfinedLabel), Value: new("true")})
	}
	return info
}

// hostNamed fails the run and returns nil if the host doesn't exist.
func (c *Cluster) hostNamed(name, action string) *AgentHost {
	h := ordered.First(c.Agents, func(h *AgentHost) bool { return h.Hostname == name })
	if h == nil {
		c.World.Fail(fmt.Errorf("%s: unknown host %q; the %d hosts are named agent-0, agent-1 and so on", action, name, len(c.Agents)))
	}
	return h
}

// PowerOff turns off a host, and starts it again after the duration.
func (c *Cluster) PowerOff(host string, duration time.Duration) {
	if h := c.hostNamed(host, "power off"); h != nil {
		c.Storm.Hold(h.Node)
		h.PowerOff()
		h.Machine.Reboot()
		c.World.After(duration, func() { c.Storm.Release(h.Node) })
	}
}

// Drain drains the agent of a host, and reactivates it after the duration.
func (c *Cluster) Drain(host string, duration time.Duration) {
	h := c.hostNamed(host, "drain")
	if h == nil {
		return
	}
	id := h.agentID()
	if id == nil {
		c.World.After(time.Second, func() { c.Drain(host, duration) })
		return
	}
	if c.operators == nil {
		c.operators = c.addOperators()
	}
	c.operators.insist(&masterv1.Call{Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: &masterv1.Call_DrainAgent{AgentId: id}}, func() {
		c.World.After(duration, func() { c.Storm.reactivate(id) })
	})
}

// guestWatch follows the frameworks of the caller. It fails a run in which one can't subscribe, and adds Marathon when one asks for a volume.
type guestWatch struct {
	cluster   *Cluster
	byAddress ordered.Map[string, *watchedGuest]
	clients   int
	err       error
}

type watchedGuest struct {
	name string
	// id is empty before the first subscription of the current life. lastID stays.
	id, lastID string
	// wasSubscribed refers to all lives. Later refusals can be due to faults, and end only the framework.
	wasSubscribed bool
}

// Err implements simulation.Checker.
func (w *guestWatch) Err() error { return w.err }

// Finish implements simulation.Checker.
func (w *guestWatch) Finish(time.Time) error { return nil }

// Record implements actors.Recorder.
func (w *guestWatch) Record(life actors.Life) actors.Tape {
	if g := w.byAddress.Get(life.Self.Address); g != nil && life.Self.Name == frameworkName {
		g.id = ""
		return &guestTape{watch: w, guest: g}
	}
	return actors.Silence{}
}

// guestTape follows one life of a guest.
type guestTape struct {
	actors.Silence
	watch *guestWatch
	guest *watchedGuest
}

// Received implements actors.Tape.
func (t *guestTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	g, refusal := t.guest, ""
	switch msg := msg.(type) {
	case *schedulerv1.Event:
		g.wasSubscribed, refusal = g.wasSubscribed || msg.Subscribed != nil, msg.Error.GetMessage()
		g.id = cmp.Or(msg.Subscribed.GetFrameworkId().GetValue(), g.id)
		g.lastID = cmp.Or(g.id, g.lastID)
	case *wire.SchedulerCallRefused:
		if msg.GetType() == schedulerv1.Call_SUBSCRIBE && msg.GetStatus() != http.StatusServiceUnavailable {
			refusal = msg.GetMessage()
		}
	}
	if refusal != "" && !g.wasSubscribed && t.watch.err == nil {
		t.watch.err = fmt.Errorf("the master refuses the subscription of the framework %s: %s", g.name, refusal)
	}
}

// Sent implements actors.Tape.
func (t *guestTape) Sent(_ actors.PID, msg actors.Message) {
	published, _ := msg.(*wire.PublishReferences)
	for _, group := range published.GetGroups() {
		for _, definition := range group.GetDefinitions() {
			if c := t.watch.cluster; slices.ContainsFunc(definition.GetVolumes(), func(v *references.Volume) bool { return v.GetCreate() != nil }) {
				c.World.After(0, c.requireMarathon)
			}
		}
	}
}
