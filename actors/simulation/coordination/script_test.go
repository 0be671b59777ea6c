package coordination

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/simulation"
)

// The scripts in testdata simulate the environment of one actor. Commands:
//
//	service                starts the service; after a restart, it has the same durable state
//	contender, detector, store
//	fault KEY=VALUE …      stalls=DURATION, fail=SHARE, of the service
//	from NAME              delivers the messages in the body, one per line, from NAME at 10.0.0.9
//	wait D                 advances the clock
//
// The session timeout is 9s.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := &world{service: New(9 * time.Second)}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			effects, err := w.command(d)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			return effects.Where(func(e actortest.Effect) bool {
				return !slices.Contains([]actortest.EffectKind{actortest.TimerSet, actortest.TimerCancelled, actortest.Counted}, e.Kind)
			}).String()
		})
	})
}

type world struct {
	service *Service
	actor   *actortest.Runtime
}

const (
	servicePID = "coordination@10.0.0.1:2181"
	timeout    = int64(9 * time.Second)
)

func (w *world) command(d *datadriven.TestData) (actortest.Effects, error) {
	switch d.Cmd {
	case "service":
		return w.start(Name, w.service.Kinds()[Kind], nil), nil
	case "contender":
		return w.start("contender", MasterKinds()[ContenderKind], &simulation.ContenderConfig{
			CoordinationPid: servicePID, SessionTimeoutNanos: timeout, Registrar: &local.RegistrarConfig{},
			Allocator: &local.AllocatorConfig{}, Master: &local.MasterConfig{Info: &mesos.MasterInfo{Pid: new("master@10.0.0.2:5050")}},
		}), nil
	case "detector":
		return w.start("detector", ObeyingKinds(func(uint64) {})[DetectorKind], &simulation.DetectorConfig{
			CoordinationPid: servicePID, SessionTimeoutNanos: timeout, ListenerPids: []string{"agent(1)@10.0.0.2:5051"}}), nil
	case "store":
		return w.start("registry-store", MasterKinds()[StoreKind], &simulation.RegistryStoreConfig{
			CoordinationPid: servicePID, Epoch: 7}), nil
	case "fault":
		return nil, w.fault(d)
	case "wait":
		passes, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			return nil, err
		}
		return w.actor.Advance(passes), nil
	case "from":
		var effects actortest.Effects
		for line := range strings.Lines(d.Input) {
			msg, err := actortest.ParseMessage(line)
			if err != nil {
				return nil, err
			}
			effects = append(effects, w.actor.Receive(actors.PID{Name: d.CmdArgs[0].Key, Address: "10.0.0.9:1"}, msg)...)
		}
		return effects, nil
	}
	return nil, fmt.Errorf("unknown command %q", d.Cmd)
}

func (w *world) start(name string, spec actors.Spec, config actors.Message) actortest.Effects {
	w.actor = actortest.New(actors.PID{Name: name, Address: "10.0.0.2:5050"}, spec.New(config))
	return w.actor.Start()
}

func (w *world) fault(d *datadriven.TestData) error {
	for _, arg := range d.CmdArgs {
		var err error
		switch arg.Key {
		case "stalls":
			w.service.Faults.Stalls, err = time.ParseDuration(arg.Vals[0])
		case "fail":
			_, err = fmt.Sscan(arg.Vals[0], &w.service.Faults.StoresFail)
		default:
			err = fmt.Errorf("unknown fault %q", arg.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
