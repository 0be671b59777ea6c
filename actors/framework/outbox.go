package framework

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/typed"
)

// outbox holds the outgoing messages of a framework: calls, answers and others. They are sent at the end of the turn
// or, if the scheduler has stored something, when that change is durable. Other nodes therefore never depend on state
// that could be lost in a crash, and no task is launched based on it. Later messages stay in order behind them: they
// may depend on the same change, and a kill must not overtake its launch.
type outbox struct {
	letters []letter // oldest first
	// durable is the number of the scheduler's last durable change.
	durable uint64
}

type letter struct {
	to      actors.PID
	message actors.Message
	// change must be durable before the message is sent; 0 if the turn is not over or nothing was ever stored.
	change uint64
}

// send puts a message into the outbox. Messages to the framework itself are sent immediately.
func (f *Framework) send(ctx actors.Context, to actors.PID, msg actors.Message) {
	if to == ctx.Self() {
		ctx.Send(to, msg)
		return
	}
	f.outbox.letters = append(f.outbox.letters, letter{to: to, message: msg})
}

// endTurn sends all messages that don't have to wait.
func (o *outbox) endTurn(ctx actors.Context, changes uint64, references *publisher) {
	for i := len(o.letters) - 1; i >= 0 && o.letters[i].change == 0; i-- {
		o.letters[i].change = changes
	}
	left := 0
	for left < len(o.letters) && o.letters[left].change <= o.durable && !references.delaysChange(o.letters[left].change) {
		ctx.Send(o.letters[left].to, o.letters[left].message)
		left++
	}
	clear(o.letters[:left]) // Release the memory of large task descriptions.
	if left == len(o.letters) {
		o.letters = o.letters[:0]
	} else {
		o.letters = o.letters[left:]
	}
}

// Stop stops an actor of this node after its current message. It drops the messages to that actor that Send still holds,
// so that they don't reach a successor with the same name.
func (s *Session) Stop(pid actors.PID) {
	s.framework.outbox.withdraw(pid)
	s.Context.Stop(pid)
}

// withdraw removes all messages to a receiver.
func (o *outbox) withdraw(to actors.PID) {
	o.letters = slices.DeleteFunc(o.letters, func(l letter) bool { return l.to == to })
}

// giveUp removes the messages that wait for a change, since no further change will become durable.
func (o *outbox) giveUp(changes uint64) {
	o.letters = slices.DeleteFunc(o.letters, func(l letter) bool { return l.change > 0 })
	o.durable = changes
}

// Restoring is implemented by schedulers whose state must survive a restart. The state is stored with the framework's ID
// in the store given by FrameworkConfig.store_pid. Without a store, it exists only as long as the framework.
type Restoring interface {
	// Restored delivers the stored entries, sorted by key, before the framework subscribes. An error ends the
	// framework; its tasks keep running.
	Restored(s *Session, entries []*local.Entry) error
}

// Storing is a Restoring that is also notified when its changes are durable.
type Storing interface {
	Restoring
	// Stored reports that this change and all earlier ones are durable. If a change can't be stored, the scheduler is
	// not notified: the framework ends, its tasks keep running, and the next run starts with the state stored so far.
	Stored(s *Session, change uint64)
}

// Store changes the stored entries atomically and returns the number of the change, which Stored will receive. The key
// "framework_id" is reserved. Encode messages with typed.Pack: the bytes of proto.Marshal can differ in a replay.
//
// Actions that depend on the change can be called in the same turn, before or after Store: the framework delays
// launches, answers and acknowledgments until the change is durable. It also delays the messages of later turns, which
// may depend on the change. If nothing is being stored, nothing is delayed.
func (s *Session) Store(put []*local.Entry, remove []string) (change uint64) {
	f := s.framework
	f.changes++
	f.store(s.Context, &local.StoreEntries{Correlation: f.changes, Put: put, Delete: remove})
	return f.changes
}

// StoreMessage is like Store for one message, which typed.Unpack decodes in Restored. It panics if typed.Pack can't encode
// the message, so that nothing that depends on the change is sent.
func (s *Session) StoreMessage(key string, msg actors.Message) (change uint64) {
	value, err := typed.Pack(msg)
	if err != nil {
		panic(fmt.Errorf("store %s: %w", key, err))
	}
	return s.Store([]*local.Entry{{Key: key, Value: value}}, nil)
}

func (f *Framework) write(ctx actors.Context, request *local.StoreEntries) {
	if f.config.StorePid == "" {
		ctx.Send(ctx.Self(), &local.EntriesStored{Correlation: request.Correlation})
	} else {
		ctx.Send(parsePID(f.config.StorePid), request)
	}
}

// restore passes the stored entries to the scheduler, and starts it.
func (f *Framework) restore(ctx actors.Context, entries []*local.Entry) {
	if scheduler, ok := f.scheduler.(Restoring); ok {
		if err := scheduler.Restored(f.session(ctx), entries); err != nil {
			f.end(ctx, "can't use the framework's stored state: "+err.Error())
		}
	}
	if scheduler, ok := f.scheduler.(Starting); ok && !f.ended && f.outcome == nil {
		scheduler.Started(f.session(ctx))
	}
}

// schedulerStored handles the result of a change by the scheduler. Changes of the framework's ID have no number.
func (f *Framework) schedulerStored(ctx actors.Context, msg *local.EntriesStored) {
	if f.ended {
		return
	}
	if msg.Error != "" {
		f.stopWithStoreError(ctx, "can't store the framework's state: "+msg.Error)
		return
	}
	s := f.session(ctx)
	f.outbox.durable = msg.Correlation
	if scheduler, ok := f.scheduler.(Storing); ok {
		scheduler.Stored(s, msg.Correlation)
	}
}

// storing reports whether a change by the scheduler is not durable yet.
func (f *Framework) storing() bool {
	return f.outbox.durable < f.changes
}
