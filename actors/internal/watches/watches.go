// Package watches manages the watches of an actor. All runtimes use it, so notifications have the same meaning in each
// of them.
package watches

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// NoSuchActor is the reason in notifications about an actor that never existed, or that ended before it was watched.
const NoSuchActor = "no such actor"

// Targets contains the watched actors and adapters by their complete addresses. The value is the address used for the
// watch, which the notification must contain; nil if it is the same. This saves memory for a master that watches all
// agents.
type Targets map[actors.PID]*actors.PID

// Add adds a target with the address used for the watch.
func (w *Targets) Add(target, asked actors.PID) {
	if *w == nil {
		*w = Targets{}
	}
	if asked == target {
		(*w)[target] = nil
		return
	}
	other := asked // only this variable is allocated on the heap
	(*w)[target] = &other
}

// Accept returns every message that isn't a notification. It returns a notification once, if the actor is waiting for
// it, with the address known to the watcher; otherwise nil.
func (w Targets) Accept(msg actors.Message) actors.Message {
	switch msg := msg.(type) {
	case *local.ActorTerminated:
		asked, ok := w.take(msg.Pid)
		if !ok {
			return nil
		}
		if asked == msg.Pid {
			return msg
		}
		renamed := proto.CloneOf(msg)
		renamed.Pid = asked
		return renamed
	case *local.NodeDisconnected:
		asked, ok := w.take(msg.Pid)
		if !ok {
			return nil
		}
		return &local.NodeDisconnected{Pid: asked, Reason: msg.Reason}
	}
	return msg
}

func (w Targets) take(text string) (asked string, ok bool) {
	pid, err := actors.ParsePID(text)
	if err != nil {
		return "", false
	}
	was, ok := w[pid]
	delete(w, pid)
	if was == nil {
		was = &pid
	}
	return was.Text(), ok
}
