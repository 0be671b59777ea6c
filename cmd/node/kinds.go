package node

import (
	"errors"
	"fmt"
	"strings"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/internal/specs"
	"github.com/troupe-project/troupe/messages/local"
)

// Kinds returns the actors of masters and agents, to run them outside a node, as in a replay.
func Kinds() map[actors.Kind]actors.Spec { return specs.All() }

// injection replaces parts of a node. Its zero value does nothing; only tests of this package can create another value.
type injection struct {
	spec    func(kind actors.Kind, spec actors.Spec) actors.Spec
	adapter func(name string, impl actors.Adapter) actors.Adapter
}

func (i injection) register(runtime *live.Node, kinds map[actors.Kind]actors.Spec) {
	for kind, spec := range kinds {
		if i.spec != nil {
			spec = i.spec(kind, spec)
		}
		runtime.Register(kind, spec)
	}
}

// endHandler is called when an actor or adapter ends that its owner requires. See docs/frameworks/architecture.md for the
// consequences.
type endHandler func(reason error)

func (k endHandler) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	if ended, ok := msg.(*local.ActorTerminated); ok {
		k(stopReason(ended))
	}
}

func stopReason(ended *local.ActorTerminated) error {
	text := fmt.Sprintf("the actor %s has stopped; see the log for the reason", ended.Pid)
	if ended.Reason != "" {
		text += ": " + ended.Reason
	}
	return errors.New(text)
}

// alarm is an endHandler for panics only: adapters also end when they are closed.
type alarm func(reason error)

func (a alarm) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if ended, ok := msg.(*local.ActorTerminated); ok && ended.Crashed {
		endHandler(a).Receive(messenger, from, msg)
	}
}

// open starts an adapter, and an alarm for its panics: otherwise, callers would wait for its responses permanently.
func open(runtime *live.Node, inject injection, name string, adapter actors.Adapter, panicked alarm) (messenger, watch actors.Messenger, err error) {
	if inject.adapter != nil {
		adapter = inject.adapter(name, adapter)
	}
	if messenger, err = runtime.Open(name, adapter); err != nil {
		return nil, nil, fmt.Errorf("start %s: %w", name, err)
	}
	if watch, err = runtime.Open("keeper-of-"+name, panicked); err != nil {
		messenger.Close()
		return nil, nil, fmt.Errorf("start %s: %w", name, err)
	}
	watch.Watch(messenger.Self())
	return messenger, watch, nil
}

// Recording configures where the turns of a node's actors are recorded; without Dir, there is no recording.
type Recording = driver.Recording

// record starts the configured recording, which ends after the last actor.
func (n *Node) record(recording Recording, api API, log zerolog.Logger) (actors.Recorder, error) {
	recorder, end, err := recording.Begin(n.traceOptions(api, log))
	if err != nil {
		return nil, fmt.Errorf("flag --trace: %w", err)
	}
	n.atStop(end)
	return recorder, nil
}

func (n *Node) traceOptions(api API, log zerolog.Logger) trace.Options {
	return trace.Options{
		Build: strings.TrimSpace(api.Build.Version + " " + api.Build.GitSHA), Node: n.Address(), Flags: api.Flags,
		Count: func(name string, by int64) { n.runtime.Count(name, by) },
		Log:   log,
	}
}
