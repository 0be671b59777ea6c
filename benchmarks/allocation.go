package main

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/allocator"
	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/resources"
)

// allocation is the allocator actor by itself, with the agents of Mesos' own benchmark: of 24 CPUs and 1,001 ports, 16 and 16
// are in use.
type allocation struct {
	agents, frameworks int
	quotas             bool // each framework has its own role with a quota
	actor              actors.Actor
	context            allocationContext
	added              []*local.AddAgent
	declinable         []*local.FrameworkAllocation
}

// allocationContext implements the methods of actors.Context that the allocator uses.
type allocationContext struct {
	actors.Context
	now  time.Time
	due  bool // an allocation was requested
	sent []*local.FrameworkAllocation
}

var silent = zerolog.Nop()

func (c *allocationContext) Self() actors.PID {
	return actors.PID{Name: "allocator", Address: "10.0.0.1:5050"}
}
func (c *allocationContext) Sender() actors.PID   { return actors.PID{} }
func (c *allocationContext) Now() time.Time       { return c.now }
func (c *allocationContext) NewID() string        { return "00000000-0000-4000-8000-000000000001" }
func (c *allocationContext) Cancel(actors.Timer)  {}
func (c *allocationContext) Count(string, int64)  {}
func (c *allocationContext) Log() *zerolog.Logger { return &silent }
func (c *allocationContext) Send(_ actors.PID, msg actors.Message) {
	if allocated, ok := msg.(*local.ResourcesAllocated); ok {
		c.sent = append(c.sent, allocated.GetAllocations()...)
	}
}
func (c *allocationContext) After(_ time.Duration, msg actors.Message) actors.Timer {
	if due, ok := msg.(*local.AllocationDue); ok && !due.GetInterval() {
		c.due = true
	}
	return 0
}

func measureAllocation(ctx context.Context, e *environment) (measured []report.Measurement) {
	defer debug.SetGCPercent(debug.SetGCPercent(garbagePercent)) // A master collects garbage as rarely.
	for _, row := range []struct {
		name    string
		goal    float64 // milliseconds
		cluster allocation
		prepare func(*allocation)
		work    func(*allocation) int
	}{
		{"all offered", 10, allocation{agents: e.agents, frameworks: 500}, (*allocation).decline, (*allocation).cycle},
		{"all offered", 100, allocation{agents: 10 * e.agents, frameworks: 1000}, (*allocation).decline, (*allocation).cycle},
		{"all offered, a quota per framework", 10, allocation{agents: 3000, frameworks: 3000, quotas: true}, (*allocation).decline, (*allocation).cycle},
		{"no changes", 1, allocation{agents: e.agents, frameworks: 500}, func(*allocation) {}, (*allocation).cycle},
		{"agents added and offered", 50, allocation{agents: e.agents, frameworks: 500}, (*allocation).reset, (*allocation).addAgents},
	} {
		check(ctx.Err())
		c := row.cluster
		c.reset()
		c.addAgents()
		runtime.GC() // otherwise, the previous cluster would be collected while this one is measured
		var times []time.Duration
		offers := 0
		for i := range 16 {
			row.prepare(&c)
			took := timed(func() { offers = row.work(&c) })
			if i > 0 { // The first cycle is a warm-up.
				times = append(times, took)
			}
		}
		m := report.Median(fmt.Sprintf("%s: %d agents, %d frameworks", row.name, c.agents, c.frameworks), "ms", report.Milliseconds(times))
		m.Note = fmt.Sprintf("%d offers; %s", offers, m.Note)
		measured = append(measured, m.Within(row.goal))
	}
	return measured
}

// reset starts an allocator with all frameworks and no agents, and prepares the messages for addAgents.
func (a *allocation) reset() {
	a.context, a.added, a.declinable = allocationContext{now: time.Unix(1_800_000_000, 0)}, nil, nil
	a.actor = allocator.New(&local.AllocatorConfig{MasterPid: "master@10.0.0.1:5050", FilterGpuResources: true})
	a.tell(&local.Started{})
	for i := range a.frameworks {
		a.tell(&local.AddFramework{Active: true, Framework: &mesos.FrameworkInfo{
			Id: frameworkID(i), Roles: []string{a.role(i)},
			Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
		}})
		if a.quotas {
			a.tell(&local.UpdateQuotas{Quotas: []*quotav1.QuotaConfig{{
				Role:       new(a.role(i)),
				Guarantees: map[string]*mesos.Value_Scalar{"cpus": {Value: new(20.0)}, "mem": {Value: new(3000.0)}},
				Limits:     map[string]*mesos.Value_Scalar{"cpus": {Value: new(24.0)}, "mem": {Value: new(4096.0)}},
			}}})
		}
	}
	a.settle()
	total := must(resources.Parse("cpus:24;mem:4096;disk:4096;ports:[31000-32000]", "*")).Protos()
	ports := "31000-31000"
	for port := 31002; port <= 31030; port += 2 {
		ports += fmt.Sprintf(",%d-%[1]d", port)
	}
	used := must(resources.Parse("cpus:16;mem:2014;disk:1024;ports:["+ports+"]", "*"))
	for i := range a.agents {
		framework := i % a.frameworks
		a.added = append(a.added, &local.AddAgent{
			Agent: &mesos.AgentInfo{
				Id:       &mesos.AgentID{Value: new(fmt.Sprintf("6f3f1f0e-6a3c-4f6e-9e63-0d6f6f9f1f4a-S%d", i))},
				Hostname: new(fmt.Sprintf("host-%d", i)),
			},
			Capabilities: []*mesos.AgentInfo_Capability{{Type: mesos.AgentInfo_Capability_MULTI_ROLE.Enum()}},
			Total:        total, Active: true, Number: uint32(i),
			Used: []*local.FrameworkResources{{FrameworkId: frameworkID(framework), Resources: used.Allocate(a.role(framework)).Protos()}},
		})
	}
}

func (a *allocation) role(framework int) string {
	if a.quotas {
		return fmt.Sprintf("role-%d", framework)
	}
	return "*"
}

func frameworkID(i int) *mesos.FrameworkID {
	return &mesos.FrameworkID{Value: new(fmt.Sprintf("6f3f1f0e-6a3c-4f6e-9e63-0d6f6f9f1f4a-%04d", i))}
}

// addAgents adds all agents and returns the number of offers.
func (a *allocation) addAgents() int {
	for _, msg := range a.added {
		a.tell(msg)
	}
	return a.settle()
}

// settle runs the requested allocation and returns the number of offers.
func (a *allocation) settle() int {
	if a.context.due {
		a.context.due = false
		a.tell(&local.AllocationDue{})
	}
	return a.offers()
}

// cycle runs the periodic allocation and returns the number of offers.
func (a *allocation) cycle() int {
	a.context.now = a.context.now.Add(time.Second)
	a.tell(&local.AllocationDue{Interval: true})
	return a.offers()
}

func (a *allocation) offers() (n int) {
	for _, allocated := range a.context.sent {
		n += len(allocated.GetAllotment().GetAgents())
	}
	a.declinable, a.context.sent = append(a.declinable, a.context.sent...), nil
	return n
}

// decline returns all offers without a filter.
func (a *allocation) decline() {
	for _, allocated := range a.declinable {
		a.tell(&local.RecoverOffers{FrameworkId: allocated.GetFrameworkId(), Allotment: allocated.GetAllotment(), Filters: &mesos.Filters{RefuseSeconds: new(0.0)}})
	}
	a.declinable = nil
}

func (a *allocation) tell(msg actors.Message) { a.actor.Receive(&a.context, msg) }
