// Package journal stores the changes of a turn as a single change and delays their consequences until it is durable. A
// scheduler therefore never answers a client or launches a task based on state that could be lost in a crash.
package journal

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Journal is part of a scheduler's state. The zero value is ready to use.
type Journal struct {
	changes    ordered.Map[string, entry]
	follows    []consequence // of the current turn
	references referenceTable
	lastChange uint64
}

// Source creates the message to store. It is called once at the end of the turn, not for each change.
type Source interface{ Whole() proto.Message }

// entry is the value to store for a key at the end of the turn: a message, the message of a source, or nothing to
// delete the key.
type entry struct {
	message proto.Message
	source  Source `image:"-"` // Always empty between turns.
}

// consequence is a message to send or an offer to accept.
type consequence struct {
	to      actors.PID
	message actors.Message
	offer   *mesos.Offer
	accept  []*mesos.Offer_Operation
}

// Keep stores a message under a key.
func (j *Journal) Keep(key string, value proto.Message) { j.changes.Set(key, entry{message: value}) }

// KeepSource stores the message of a source under a key.
func (j *Journal) KeepSource(key string, source Source) { j.changes.Set(key, entry{source: source}) }

// Forget deletes a key.
func (j *Journal) Forget(key string) { j.changes.Set(key, entry{}) }

// Answer replies to the sender of the current message.
func (j *Journal) Answer(s *framework.Session, answer actors.Message) { j.Send(s.Sender(), answer) }

// Send sends a message.
func (j *Journal) Send(to actors.PID, message actors.Message) {
	j.follows = append(j.follows, consequence{to: to, message: message})
}

// Accept accepts an offer.
func (j *Journal) Accept(offer *mesos.Offer, operations []*mesos.Offer_Operation) {
	j.follows = append(j.follows, consequence{offer: offer, accept: operations})
}

// Write ends a turn. If nothing has changed, all consequences take effect immediately.
func (j *Journal) Write(s *framework.Session) {
	j.references.publish(s)
	if j.changes.Len() > 0 {
		var put []*local.Entry
		var remove []string
		for key, last := range j.changes.All() {
			j.changes.Delete(key)
			value := last.message
			if last.source != nil {
				value = last.source.Whole()
			}
			if value == nil {
				remove = append(remove, key)
				continue
			}
			encoded, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(value)
			if err != nil {
				panic(fmt.Errorf("journal: %s can't be encoded: %w", key, err)) // The API rejects strings that are not valid UTF-8.
			}
			put = append(put, &local.Entry{Key: key, Value: encoded})
		}
		j.lastChange = s.Store(put, remove)
	}
	for _, follows := range j.follows {
		follows.apply(s)
	}
	j.follows = nil
}

// LastChange returns the number of the last change that Write has sent to the store.
func (j *Journal) LastChange() uint64 { return j.lastChange }

func (c consequence) apply(s *framework.Session) {
	if c.offer != nil {
		s.Accept([]*mesos.Offer{c.offer}, 0, c.accept...)
		return
	}
	s.Send(c.to, c.message)
}

// KeepJSON stores a value as JSON, as it is at the end of the turn. The value must be encodable.
func (j *Journal) KeepJSON(key string, value any) { j.KeepSource(key, inJSON{value}) }

type inJSON struct{ value any }

// Whole implements Source.
func (v inJSON) Whole() proto.Message {
	text, err := json.Marshal(v.value)
	if err != nil {
		panic(fmt.Errorf("journal: can't encode %T as JSON: %w", v.value, err))
	}
	return wrapperspb.Bytes(text)
}

// Read decodes a message stored by Keep.
func Read(entry *local.Entry, into proto.Message) error {
	if err := codec.UnmarshalWire(entry.GetValue(), into); err != nil {
		return fmt.Errorf("can't decode the stored value of %s: %w", entry.GetKey(), err)
	}
	return nil
}

// ReadJSON decodes a value stored by KeepJSON.
func ReadJSON(entry *local.Entry, into any) error {
	text := &wrapperspb.BytesValue{}
	err := codec.UnmarshalWire(entry.GetValue(), text)
	if err == nil {
		err = json.Unmarshal(text.GetValue(), into)
	}
	if err != nil {
		return fmt.Errorf("can't decode the stored value of %s: %w", entry.GetKey(), err)
	}
	return nil
}
