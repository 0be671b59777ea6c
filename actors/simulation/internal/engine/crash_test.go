package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/internal/workload"
)

// lasting contains the traits of a framework whose tasks should survive failures.
var lasting = workload.Traits{Roles: []string{"work"}, FailoverTimeout: 24 * time.Hour, Checkpoint: true, PartitionAware: true, KillingState: true}

// company returns a cluster with a batch framework, one with task groups and a service, and without random faults.
func company(t *testing.T, seed uint64, masters int) *Cluster {
	t.Helper()
	c, err := New(Options{Seed: seed, Masters: masters, Agents: 3, Storm: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	dice := c.World.Dice("workloads")
	for _, w := range []*workload.Workload{
		workload.NewBatch(dice, "batch", lasting, 50, 1), workload.NewBatch(dice, "groups", lasting, 20, 3),
		workload.NewService(dice, "service", lasting, 10),
	} {
		c.AddWorkload(w)
	}
	return c
}

func (c *Cluster) let(t *testing.T, d time.Duration) {
	t.Helper()
	if err := c.World.RunFor(d); err != nil {
		t.Fatal(err)
	}
}

// wantNothing fails the test if a framework has unreached goals.
func (c *Cluster) wantNothing(t *testing.T) {
	t.Helper()
	for _, w := range c.Workloads() {
		if missing := w.Missing(); len(missing) > 0 {
			t.Errorf("after %v:\n%s", c.World.Elapsed(), strings.Join(missing, "\n"))
		}
	}
}

// Without faults, all goals are reached, and each job runs once.
func TestHourWithoutFaults(t *testing.T) {
	c := company(t, 1, 1)
	c.let(t, time.Hour)
	c.wantNothing(t)
	for _, w := range c.Workloads() {
		if len(w.Ledger.Entries()) < 10 || w.Ledger.Lives > 0 {
			t.Errorf("%v launched %d tasks in %d additional runs", w, len(w.Ledger.Entries()), w.Ledger.Lives)
		}
	}
}

// Crashed nodes return, and lost work is repeated.
func TestCrashes(t *testing.T) {
	restart := func(c *Cluster, n *simulation.Node, after time.Duration) { c.World.After(after, n.Restart) }
	for _, test := range []struct {
		name  string
		crash func(c *Cluster)
	}{
		{"agent", func(c *Cluster) { c.Agents[0].Crash(); restart(c, c.Agents[0].Node, 20*time.Second) }},
		{"power of an agent", func(c *Cluster) {
			c.Agents[1].PowerOff()
			c.Agents[1].Machine.Reboot()
			restart(c, c.Agents[1].Node, time.Minute)
		}},
		{"agent that is given up", func(c *Cluster) { c.Agents[0].Crash(); restart(c, c.Agents[0].Node, 3*time.Minute) }},
		{"master", func(c *Cluster) { c.Masters[0].Crash(); restart(c, c.Masters[0], 20*time.Second) }},
		{"framework", func(c *Cluster) { c.frameworks[0].Crash(); restart(c, c.frameworks[0].Node, 20*time.Second) }},
		{"coordination", func(c *Cluster) { c.service.Crash(); restart(c, c.service, 5*time.Second) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := company(t, 2, 2)
			for _, a := range c.Agents {
				a.Machine.Faults.Tears = true
			}
			for i := range 6 {
				c.World.After(time.Duration(1+7*i)*time.Minute, func() { test.crash(c) })
			}
			c.let(t, 3*time.Hour)
			c.wantNothing(t)
		})
	}
}

// A leader that is separated from all other nodes is replaced, ends its term, and becomes a standby master again.
func TestPartitionedLeader(t *testing.T) {
	c := company(t, 3, 3)
	c.let(t, time.Minute)
	deposed := c.Leader()
	_, epoch := c.coordination.Leader()
	if deposed == nil || deposed.Actor("master") == nil {
		t.Fatal("no master leads")
	}
	links := deposed.Links()
	for _, l := range links {
		l.Part()
	}
	c.let(t, 12*time.Second)
	if deposed.Actor("master") == nil || c.Leader() == deposed {
		t.Error("want two masters that consider themselves the leader for a while")
	}
	c.let(t, 48*time.Second)
	if _, later := c.coordination.Leader(); c.Leader() == deposed || later <= epoch {
		t.Errorf("%s leads in epoch %d, after %s in %d", c.Leader().Address(), later, deposed.Address(), epoch)
	}
	if deposed.Actor("master") != nil {
		t.Error("the deposed master still acts as leader")
	}
	heal(links)
	c.let(t, 2*time.Hour)
	c.wantNothing(t)
	c.Leader().Crash()
	c.let(t, time.Minute)
	if c.Leader().Actor("master") == nil {
		t.Error("there is no standby master")
	}
}
