package registrar

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// write is a batch of changes that is being stored.
type write struct {
	correlation uint64
	timer       actors.Timer
	changes     *overlay
	waiting     waiting
}

// waiting are requests that are answered after a write. failure is empty if the write succeeded.
type waiting interface {
	answer(ctx actors.Context, failure string)
}

var _ = image.Types(&batch{}, &recovered{})

// overlay is the registry including changes that aren't stored yet. The underlying entries don't change until then, so
// a failed write has no effect.
type overlay struct {
	entries map[string][]byte
	changed map[string][]byte // nil means deleted
	order   []string          // keys in the order of their first change
	size    int               // total size of the changes, in bytes
}

func newOverlay(entries map[string][]byte) *overlay {
	return &overlay{entries: entries, changed: map[string][]byte{}}
}

func (o *overlay) get(key string) ([]byte, bool) {
	if value, ok := o.changed[key]; ok {
		return value, value != nil
	}
	value, ok := o.entries[key]
	return value, ok
}

func (o *overlay) has(key string) bool {
	_, ok := o.get(key)
	return ok
}

// getMessage decodes the entry into msg and reports whether it exists.
func (o *overlay) getMessage(key string, msg proto.Message) bool {
	value, ok := o.get(key)
	if !ok {
		return false
	}
	if err := codec.UnmarshalWire(value, msg); err != nil {
		panic("registrar: entry " + key + " could be decoded at recovery, but can't be decoded now: " + err.Error())
	}
	return true
}

func (o *overlay) put(key string, value []byte) {
	if _, ok := o.changed[key]; !ok {
		o.order = append(o.order, key)
		o.size += len(key)
	}
	o.size += len(value) - len(o.changed[key])
	o.changed[key] = value
}

func (o *overlay) putMessage(key string, msg proto.Message) {
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(msg)
	if err != nil {
		panic("registrar: encode " + key + ": " + err.Error())
	}
	// Marshal can return nil for an empty message, but nil means deleted here.
	o.put(key, append([]byte{}, value...))
}

func (o *overlay) delete(key string) { o.put(key, nil) }

// merge applies the changes to the entries.
func (o *overlay) merge() {
	for _, key := range o.order {
		if value := o.changed[key]; value != nil {
			o.entries[key] = value
		} else {
			delete(o.entries, key)
		}
	}
}

func (r *Registrar) startWrite(ctx actors.Context, changes *overlay, who waiting) {
	msg := &local.StoreEntries{Correlation: r.nextCorrelation()}
	for _, key := range changes.order {
		if value := changes.changed[key]; value != nil {
			msg.Put = append(msg.Put, &local.Entry{Key: key, Value: value})
		} else if _, stored := changes.entries[key]; stored {
			msg.Delete = append(msg.Delete, key)
		}
	}
	r.writing = &write{
		correlation: msg.Correlation, changes: changes, waiting: who,
		timer: ctx.After(r.storeTimeout, &local.RegistryTimeoutDue{Correlation: msg.Correlation}),
	}
	ctx.Send(r.store, msg)
}

func (r *Registrar) entriesStored(ctx actors.Context, msg *local.EntriesStored) {
	if r.writing == nil || r.writing.correlation != msg.Correlation {
		return
	}
	if msg.Error != "" {
		r.storeFailed(ctx, msg.Error)
		return
	}
	finished := r.writing
	ctx.Cancel(finished.timer)
	finished.changes.merge()
	r.writing = nil
	finished.waiting.answer(ctx, "")
	r.writeWaiting(ctx)
}

// storeFailed fails the write, and notifies the master. The write may contain only changes of other actors, so the master would otherwise
// keep leading without a registry.
func (r *Registrar) storeFailed(ctx actors.Context, reason string) {
	_, isRecovery := r.writing.waiting.(*recovered)
	r.failWrite(ctx, reason)
	if !isRecovery {
		ctx.Send(r.master, &local.RegistryRecovered{Error: reason})
	}
}

// failWrite fails all pending requests. The registry must be recovered before it can be used again.
func (r *Registrar) failWrite(ctx actors.Context, reason string) {
	ctx.Log().Error().Str("reason", reason).Msg("can't store the registry")
	failed := r.writing
	ctx.Cancel(failed.timer)
	r.writing, r.failure = nil, reason
	failed.waiting.answer(ctx, reason)
	for _, op := range r.waiting {
		op.fail(ctx, reason)
	}
	r.waiting = nil
}
