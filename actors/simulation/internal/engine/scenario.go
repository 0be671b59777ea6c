package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/messages/local"
)

// Scenario is the state of a workload and its checks in one run. A scenario that is also an actors.Recorder observes all actors.
type Scenario interface {
	// Start adds the scenario's frameworks and faults to a cluster that has its masters and agents.
	Start()
	// Check performs the final checks. They can call wait to let more time pass.
	Check(wait func(time.Duration) error) error
}

// Spec describes a kind of scenario.
type Spec struct {
	// Name and Usage are those of its flag of `troupe simulate`.
	Name, Usage string
	// New is called before the cluster has a world. It is nil for a variant, which only changes the scenario that VariantOf names.
	New       func(*Cluster) Scenario
	VariantOf string
	MinAgents int
	// Exclusive means that its checks don't expect the tasks of frameworks or scenarios, except those of the scenarios in Partners.
	Exclusive bool
	Partners  []string
	// OwnChecks means that its checks replace those of package checks, whose assumptions don't hold.
	OwnChecks bool
	// EndsEarly means that Check is called when the calm begins, and waits until its checks pass. The run skips the rest of the calm
	// unless another scenario needs it.
	EndsEarly bool
	// StopsNodes means that it stops nodes by itself, which can lose tasks.
	StopsNodes bool
	// NoFramework means that it adds no framework.
	NoFramework bool
	// Excludes returns the reason why it can't have faults of a kind; "" if it can. It can be nil.
	Excludes func(Fault, Options) string
}

// Hooks let a scenario change the nodes and the faults. Each field is optional.
type Hooks struct {
	// Master and Agent add or replace kinds of actors before a node is created. AgentBoot spawns actors in each life of an agent.
	Master    func(kinds map[actors.Kind]actors.Spec, node func() *simulation.Node)
	Agent     func(h *AgentHost, kinds map[actors.Kind]actors.Spec)
	AgentBoot func(*simulation.Node)
	// PanicKind is an actor of the leading master that gets half of that master's panics.
	PanicKind actors.Kind
	// Backup returns the entries that operators restore on masters with a built-in quorum, instead of the latest ones.
	Backup func(latest []*local.Entry) []*local.Entry
	// Calm is called when all faults have ended.
	Calm func()
}

// AddHooks must be called by Spec.New.
func (c *Cluster) AddHooks(hooks Hooks) { c.hooks = append(c.hooks, hooks) }

// activeScenario is a scenario of a run.
type activeScenario struct {
	Scenario
	endsEarly bool
}

// HasScenario reports whether the options contain a scenario with this name.
func (o Options) HasScenario(name string) bool {
	return slices.ContainsFunc(o.Scenarios, func(s Spec) bool { return s.Name == name })
}

func (o Options) validateScenarios() error {
	if len(o.NamedVolumes) > 0 && (o.Agents == 0 || len(o.Scenarios) > 0) {
		return errors.New("named volumes require at least one agent, and can't be combined with scenarios")
	}
	for _, s := range o.Scenarios {
		for _, other := range o.Scenarios {
			if err := s.validateWith(other); err != nil {
				return err
			}
		}
	}
	for _, s := range o.Scenarios {
		switch {
		case s.VariantOf != "" && !o.HasScenario(s.VariantOf):
			return fmt.Errorf("--%s requires --%s", s.Name, s.VariantOf)
		case o.Agents < s.MinAgents:
			return fmt.Errorf("--%s requires --agents=%d or more", s.Name, s.MinAgents)
		case s.Exclusive && o.Frameworks > 0:
			return fmt.Errorf("--%s requires --frameworks=0", s.Name)
		case s.Exclusive && o.Network:
			return fmt.Errorf("--%s and --network can't be used together", s.Name)
		}
	}
	return nil
}

// validateWith returns an error if the checks of s don't expect the other scenario.
func (s Spec) validateWith(other Spec) error {
	if !s.Exclusive || other.Name == s.Name || other.VariantOf != "" || slices.Contains(s.Partners, other.Name) {
		return nil
	}
	allowed := "alone"
	if len(s.Partners) > 0 {
		allowed += " or with --" + strings.Join(s.Partners, " and --")
	}
	return fmt.Errorf("--%s and --%s can't be used together: --%[1]s runs only %[3]s", s.Name, other.Name, allowed)
}
