package engine

import (
	"fmt"
	"maps"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/internal/workload"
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

// FrameworkHost is a framework and its node.
type FrameworkHost struct {
	*simulation.Node
	// workload contains the framework's goals; nil for Marathon, Chronos and frameworks of the caller, which have none
	// here.
	workload *workload.Workload
	Entries  coordination.Entries // contents of its store
	// disk contains the faults of the storage for entries.
	disk *coordination.Faults
	// ended is called when the framework has finished.
	ended func(*local.FrameworkFinished)
	// service is the kind of a scheduler that is part of Troupe; otherwise empty. clients spawn its clients in each life.
	service actors.Kind
	clients []func(*simulation.Node)
}

// storing returns the frameworks whose schedulers store data.
func (c *Cluster) storing() []*FrameworkHost {
	var storing []*FrameworkHost
	for _, h := range c.frameworks {
		if h.workload == nil {
			storing = append(storing, h)
		}
	}
	return storing
}

func (c *Cluster) addFramework(i int) {
	name := fmt.Sprintf("framework-%d", i)
	c.AddWorkload(workload.Draw(c.World.Dice(name), name, Roles, workloadSize))
}

// AddWorkload adds a framework with these goals.
func (c *Cluster) AddWorkload(w *workload.Workload) {
	w.GoBy(c.World.Now)
	h := &FrameworkHost{workload: w}
	// A framework that was removed by the master starts again as a new one.
	h.ended = func(last *local.FrameworkFinished) {
		if !strings.Contains(last.GetMessage(), "failed over") {
			clear(h.Entries)
			w.Removed()
		}
		h.End(last.GetMessage())
	}
	c.host(h, w.Kinds(), func(n *simulation.Node) actors.PID {
		return n.Spawn(frameworkName, workload.Kind, w.Config(n.Spawn("store", storeKind, nil), n.Spawn("report", reportKind, nil)))
	})
}

// AddService adds a framework that is part of Troupe. Clients on the same node send requests to it.
func (c *Cluster) AddService(
	h *FrameworkHost, kinds map[actors.Kind]actors.Spec, role string, scheduler framework.Configured, spawnClients func(n *simulation.Node),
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
	h.service, h.clients = scheduler.Kind(), []func(*simulation.Node){spawnClients}
	kinds[versionsKind] = actors.Spec{New: func(actors.Message) actors.Actor { return versions{c} }}
	c.host(h, kinds, func(n *simulation.Node) actors.PID {
		n.Spawn("versions", versionsKind, nil)
		for _, spawn := range h.clients {
			spawn(n)
		}
		return n.Spawn(frameworkName, scheduler.Kind(), frameworkConfig(n, info, scheduler.Config()))
	})
}

// FindService returns the host of the service with this kind of scheduler; nil if there is none.
func (c *Cluster) FindService(kind actors.Kind) *FrameworkHost {
	return ordered.First(c.frameworks, func(h *FrameworkHost) bool { return h.service == kind })
}

// AddClient adds a client to the current and all later lives of a service. The client is named after its kind.
func (h *FrameworkHost) AddClient(kind actors.Kind, spec actors.Spec) {
	spawn := func(n *simulation.Node) { n.Spawn(string(kind), kind, nil) }
	h.AddKind(kind, spec)
	h.clients = append(h.clients, spawn)
	spawn(h.Node)
}

// NewCoordinatedHost returns a host for a service that stores its state in the coordination service, and shares its faults.
func (c *Cluster) NewCoordinatedHost() *FrameworkHost {
	return &FrameworkHost{disk: &c.coordination.Faults}
}

// SchedulerOf returns the scheduler on the node of a client.
func SchedulerOf(ctx actors.Context) actors.PID {
	return actors.PID{Name: frameworkName, Address: ctx.Self().Address}
}

// versions tells a service that all nodes have this build, so that it applies the gates of features as in production.
type versions struct{ cluster *Cluster }

// Receive implements actors.Actor.
func (v versions) Receive(ctx actors.Context, _ actors.Message) {
	ctx.Send(SchedulerOf(ctx), v.cluster.versions())
}

func (c *Cluster) versions() *local.ClusterVersions {
	all := &local.ClusterVersions{UsualVersion: version.Reported(), UsualAgents: uint32(len(c.Agents))}
	for _, master := range c.Masters {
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
func (c *Cluster) host(h *FrameworkHost, kinds map[actors.Kind]actors.Spec, spawn func(n *simulation.Node) actors.PID) {
	h.Entries = coordination.Entries{}
	if h.disk == nil {
		h.disk = &coordination.Faults{}
	}
	maps.Copy(kinds, coordination.ObeyingKinds(func(epoch uint64) { h.Obey(epoch) }))
	kinds[storeKind] = actors.Spec{New: func(actors.Message) actors.Actor { return &store{host: h} }}
	kinds[reportKind] = actors.Spec{New: func(actors.Message) actors.Actor { return report{h} }}
	h.Node = c.World.AddNode(address(200, len(c.frameworks), frameworkPort), kinds)
	c.frameworks = append(c.frameworks, h)
	c.keep(h.Node)
	h.Boot(func(n *simulation.Node) {
		if self := spawn(n); !self.IsZero() {
			n.Spawn("detector", coordination.DetectorKind, c.detectorConfig(self))
		}
	})
}

// report receives the result of a framework.
type report struct{ host *FrameworkHost }

// Receive implements actors.Actor.
func (r report) Receive(_ actors.Context, msg actors.Message) {
	if finished, ok := msg.(*local.FrameworkFinished); ok {
		r.host.ended(finished)
	}
}

// Tasks iterates over the IDs of the running tasks on all machines.
func (c *Cluster) Tasks(yield func(id string) bool) {
	for _, host := range c.Agents {
		for id := range host.Machine.Tasks {
			if !yield(id) {
				return
			}
		}
	}
}
