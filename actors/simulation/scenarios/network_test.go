package scenarios_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/router"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

type actorFunc func(actors.Context, actors.Message)

func (f actorFunc) Receive(ctx actors.Context, msg actors.Message) { f(ctx, msg) }

func stormWithNetwork(seed uint64, faults engine.Faults) (*engine.Cluster, error) {
	options := engine.Options{
		Seed: seed, Masters: 3, Agents: 4, Storm: 6 * time.Minute, Calm: 20 * time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Marathon}, Network: true, Recorders: []actors.Recorder{checks.New()},
	}
	options.Faults = faults.Possible(options)
	return engine.New(options)
}

func TestNetworkSurvivesFaults(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for seed, faults := range []engine.Faults{0, engine.AllFaults, engine.AllFaults, engine.AllFaults} {
		c, err := stormWithNetwork(uint64(seed+1), faults)
		if err = errors.Join(err, c.Run(t.Context(), nil)); err != nil {
			t.Errorf("seed %d: %v", seed+1, err)
		}
	}
}

// Each check of the network detects a deliberate bug, which changes a message before an actor receives it.
func TestNetworkChecksFindBugs(t *testing.T) {
	hosttest.Long(t)
	for want, bug := range map[string]struct { // any order: each has its own cluster
		kind   actors.Kind
		change func(actors.Message)
	}{
		"gets the address": {"agent", func(msg actors.Message) { // All agents get the same block.
			if change, ok := msg.(*wire.ChangeTable); ok {
				for _, host := range change.Change.Hosts {
					host.Block = "10.108.0.0/24"
				}
			}
		}},
		"still routes to it": {router.Kind, func(msg actors.Message) {
			if apply, ok := msg.(*local.ApplyTable); ok {
				apply.Change.RemovedEndpoints = nil
				for _, member := range apply.Change.Members {
					member.Withdrawn = false
				}
			}
		}},
		"port tables have not converged": {"agent", func(msg actors.Message) { // Ports are never closed.
			if change, ok := msg.(*wire.ChangePorts); ok {
				change.Change.Ports = slices.DeleteFunc(change.Change.Ports, func(entry *routing.GroupPorts) bool { return len(entry.Ports) == 0 })
			}
		}},
		"have not converged": {router.Kind, func(msg actors.Message) {
			if apply, ok := msg.(*local.ApplyTable); ok {
				apply.Change.RemovedMembers = nil
			}
		}},
	} {
		c, err := stormWithNetwork(1, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range c.Agents {
			h.Crash()
			h.Substitute(bug.kind, func(spec actors.Spec) actors.Spec {
				create := spec.New
				spec.New = func(config actors.Message) actors.Actor {
					actor := create(config)
					return actorFunc(func(ctx actors.Context, msg actors.Message) {
						msg = proto.Clone(msg)
						bug.change(msg)
						actor.Receive(ctx, msg)
					})
				}
				return spec
			})
			h.Restart()
		}
		if err := c.Run(t.Context(), nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("expected %q, got %v", want, err)
		}
	}
}
