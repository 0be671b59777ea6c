package cluster

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/workload"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/version"
)

const (
	frameworkName = "framework"
	frameworkPort = 8080

	storeKind    actors.Kind = "store"
	reportKind   actors.Kind = "report"
	versionsKind actors.Kind = "versions"
)

// workloadSize limits the number of simultaneous tasks per framework, so that the cluster usually has room for all of
// them.
const workloadSize = 20

// frameworkHost is a framework and its node.
type frameworkHost struct {
	*simulation.Node
	// workload contains the framework's goals; nil for Marathon, Chronos and frameworks of the caller, which have none
	// here.
	workload *workload.Workload
	entries  coordination.Entries // contents of its store
	// disk contains the faults of the storage for entries.
	disk *coordination.Faults
	// ended is called when the framework has finished.
	ended func(*local.FrameworkFinished)
}

// storing returns the frameworks whose schedulers store data.
func (c *Cluster) storing() []*frameworkHost {
	var storing []*frameworkHost
	for _, h := range c.frameworks {
		if h.workload == nil {
			storing = append(storing, h)
		}
	}
	return storing
}

func (c *Cluster) addFramework(i int) *frameworkHost {
	name := fmt.Sprintf("framework-%d", i)
	return c.addWorkload(i, workload.Draw(c.World.Dice(name), name, roles, workloadSize))
}

func (c *Cluster) addWorkload(i int, w *workload.Workload) *frameworkHost {
	w.GoBy(c.World.Now)
	h := &frameworkHost{workload: w}
	// A framework that was removed by the master starts again as a new one.
	h.ended = func(last *local.FrameworkFinished) {
		if !strings.Contains(last.GetMessage(), "failed over") {
			clear(h.entries)
			w.Removed()
		}
		h.End(last.GetMessage())
	}
	c.host(i, h, w.Kinds(), func(n *simulation.Node) actors.PID {
		return n.Spawn(frameworkName, workload.Kind, w.Config(n.Spawn("store", storeKind, nil), n.Spawn("report", reportKind, nil)))
	})
	return h
}

// addOperatedService adds Marathon or Chronos. Each life of its node also gets a new client of the given kind.
func (c *Cluster) addOperatedService(h *frameworkHost, scheduler framework.Configured, clientKind actors.Kind, newClient func() actors.Actor) {
	role := "*"
	if scheduler.Kind() == marathon.Kind {
		role = marathonRole
	}
	kinds := map[actors.Kind]actors.Spec{
		marathon.Kind: marathon.Spec(), chronos.Kind: chronos.Spec(),
		clientKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return newClient() }},
	}
	c.addService(h, kinds, role, scheduler, func(n *simulation.Node) { n.Spawn(string(clientKind), clientKind, nil) })
}

// addService adds a framework that is part of Troupe. Clients on the same node send requests to it.
func (c *Cluster) addService(
	h *frameworkHost, kinds map[actors.Kind]actors.Spec, role string, scheduler framework.Configured, spawnClients func(n *simulation.Node),
) {
	h.ended = func(last *local.FrameworkFinished) { h.End(last.GetMessage()) }
	info := &mesos.FrameworkInfo{
		User: new("root"), Name: new(string(scheduler.Kind())), Roles: []string{role}, FailoverTimeout: new(604800.0), Checkpoint: new(true),
		Capabilities: []*mesos.FrameworkInfo_Capability{
			{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()},
			{Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()},
			{Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()},
		},
	}
	c.hasMarathon = c.hasMarathon || scheduler.Kind() == marathon.Kind
	kinds[versionsKind] = actors.Spec{New: func(actors.Message) actors.Actor { return versions{c} }}
	c.host(len(c.frameworks), h, kinds, func(n *simulation.Node) actors.PID {
		n.Spawn("versions", versionsKind, nil)
		spawnClients(n)
		return n.Spawn(frameworkName, scheduler.Kind(), frameworkConfig(n, info, scheduler.Config()))
	})
	c.frameworks = append(c.frameworks, h)
}

// versions tells a service that all nodes have this build, so that it applies the gates of features as in production.
type versions struct{ cluster *Cluster }

// Receive implements actors.Actor.
func (v versions) Receive(ctx actors.Context, _ actors.Message) {
	ctx.Send(schedulerOf(ctx), v.cluster.versions())
}

func (c *Cluster) versions() *local.ClusterVersions {
	all := &local.ClusterVersions{UsualVersion: version.Reported(), UsualAgents: uint32(len(c.agents))}
	for _, master := range c.masters {
		all.Servers = append(all.Servers, &local.ServerVersion{Name: "master", Address: master.Address(), Version: version.Reported()})
	}
	return all
}

// frameworkConfig returns the configuration for one life of a framework, and spawns the actors that it refers to.
func frameworkConfig(n *simulation.Node, info *mesos.FrameworkInfo, scheduler string) *local.FrameworkConfig {
	return &local.FrameworkConfig{
		Info: info, StorePid: n.Spawn("store", storeKind, nil).Text(), ReportPid: n.Spawn("report", reportKind, nil).Text(),
		SchedulerConfig: scheduler,
	}
}

// host adds a node for a framework. Each life of the node begins with spawn, followed by a detector that notifies the
// framework of the leading master.
func (c *Cluster) host(i int, h *frameworkHost, kinds map[actors.Kind]actors.Spec, spawn func(n *simulation.Node) actors.PID) {
	h.entries = coordination.Entries{}
	if h.disk == nil {
		h.disk = &coordination.Faults{}
	}
	maps.Copy(kinds, coordination.ObeyingKinds(func(epoch uint64) { h.Obey(epoch) }))
	kinds[storeKind] = actors.Spec{New: func(actors.Message) actors.Actor { return &store{host: h} }}
	kinds[reportKind] = actors.Spec{New: func(actors.Message) actors.Actor { return report{h} }}
	h.Node = c.World.AddNode(address(200, i, frameworkPort), kinds)
	c.keep(h.Node)
	h.Boot(func(n *simulation.Node) {
		if self := spawn(n); !self.IsZero() {
			n.Spawn("detector", coordination.DetectorKind, c.detectorConfig(self))
		}
	})
}

// report receives the result of a framework.
type report struct{ host *frameworkHost }

// Receive implements actors.Actor.
func (r report) Receive(_ actors.Context, msg actors.Message) {
	if finished, ok := msg.(*local.FrameworkFinished); ok {
		r.host.ended(finished)
	}
}

// addChronos adds Chronos to the cluster, with clients that request jobs. Each life of its node represents the leading
// instance.
func (c *Cluster) addChronos() {
	c.jobs.Clock, c.jobs.Dice = c.World.Now, c.World.Dice("jobs")
	kinds := c.jobs.Kinds()
	kinds[chronos.Kind] = chronos.Spec()
	h := &frameworkHost{disk: &c.coordination.Faults} // Its instances store their state in the coordination service.
	c.addService(h, kinds, "*", chronos.New(chronos.Config{}), func(n *simulation.Node) { c.jobs.Spawn(n) })
	c.watchTroubles()
}

// watchTroubles notifies the checker of Chronos once a second while there is a fault.
func (c *Cluster) watchTroubles() {
	if c.storm.troubled() {
		c.jobs.Trouble()
	}
	c.World.After(time.Second, c.watchTroubles)
}

// marathonRole is Marathon's role, for which it reserves volumes.
const marathonRole = "services"

// addMarathon adds Marathon to the cluster, with clients that request apps.
func (c *Cluster) addMarathon() {
	c.apps.Clock, c.apps.Tasks, c.apps.Agents, c.apps.Dice = c.World.Now, c.tasks, c.agentIDs, c.World.Dice("apps")
	c.apps.TeamDice = c.World.Dice("team")
	c.apps.VolumeDice = c.World.Dice("volumes")
	kinds := c.apps.Kinds()
	kinds[marathon.Kind] = marathon.Spec()
	c.addService(&frameworkHost{}, kinds, marathonRole, marathon.New(marathon.Config{Role: marathonRole, PullBeforeUpdate: true}), func(n *simulation.Node) { c.apps.Spawn(n) })
	c.watchApps()
}

// watchApps compares the apps with the running tasks once a second.
func (c *Cluster) watchApps() {
	for _, host := range c.agents {
		if host.saidDown {
			for id := range host.machine.Tasks {
				c.apps.SaidGone(id)
			}
		}
	}
	c.apps.Look()
	leader := ""
	if node := c.Leader(); node != nil && node.Running() {
		leader = node.Address()
	}
	c.apps.LookAtProblems(leader)
	c.World.After(time.Second, c.watchApps)
}

func (c *Cluster) agentIDs(yield func(id string) bool) {
	for _, host := range c.agents {
		if !yield(host.machine.AgentID()) {
			return
		}
	}
}

// tasks iterates over the IDs of the running tasks on all machines.
func (c *Cluster) tasks(yield func(id string) bool) {
	for _, host := range c.agents {
		for id := range host.machine.Tasks {
			if !yield(id) {
				return
			}
		}
	}
}
