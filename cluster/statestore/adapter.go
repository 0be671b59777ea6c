package statestore

import (
	"fmt"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// Store stores entries by key.
type Store interface {
	// Fetch returns every entry, sorted by key.
	Fetch() ([]*local.Entry, error)
	// Store applies all changes or none, and returns after they are durable.
	Store(put []*local.Entry, delete []string) error
}

// Adapter runs the blocking operations of a store for actors. Changes that arrive during a write are combined in the
// next one, so a thousand changes per second need only a few dozen writes. Each change gets its own response, in order.
type Adapter struct {
	store   Store
	pending []pending
	size    int // total size of their values
	// failed is the reason of a failed write since the last fetch. Later changes depend on the failed one, so they are
	// rejected, too.
	failed string
}

// pending is a change that has not been written yet.
type pending struct {
	from   actors.PID
	change *local.StoreEntries
}

// largestWrite limits the size of combined changes, because ZooKeeper limits the size of requests.
const largestWrite = MaxChange / 2

// NewAdapter returns an adapter for a store.
func NewAdapter(store Store) *Adapter { return &Adapter{store: store} }

// Receive implements actors.Adapter.
func (a *Adapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.FetchEntries:
		a.write(messenger)
		answer := &local.EntriesFetched{Correlation: msg.Correlation}
		entries, err := a.store.Fetch()
		if err != nil {
			answer.Error = fmt.Sprintf("read the masters' state: %v", err)
		} else {
			answer.Entries, a.failed = entries, ""
		}
		messenger.Send(from, answer)
	case *local.CopyRegistry: // Unlike a fetch, it doesn't begin a new series of changes.
		a.write(messenger)
		answer := &local.RegistryCopied{}
		var err error
		if answer.Entries, err = a.store.Fetch(); err != nil {
			answer.Error = fmt.Sprintf("read the masters' state: %v", err)
		}
		messenger.Send(from, answer)
	case *local.StoreEntries:
		if from == messenger.Self() {
			a.write(messenger)
			return
		}
		size := 0
		for _, entry := range msg.Put {
			size += len(entry.Value)
		}
		if a.size+size > largestWrite {
			a.write(messenger)
		}
		if len(a.pending) == 0 { // Executed after the changes that have arrived by now.
			messenger.Send(messenger.Self(), &local.StoreEntries{})
		}
		a.pending, a.size = append(a.pending, pending{from, msg}), a.size+size
	}
}

// write stores all pending changes.
func (a *Adapter) write(messenger actors.Messenger) {
	if len(a.pending) == 0 {
		return
	}
	written := a.pending
	a.pending, a.size = nil, 0
	if a.failed == "" {
		if err := a.store.Store(merged(written)); err != nil {
			a.failed = fmt.Sprintf("write the masters' state: %v", err)
		}
	}
	for _, one := range written {
		messenger.Send(one.from, &local.EntriesStored{Correlation: one.change.Correlation, Error: a.failed})
	}
}

// merged combines consecutive changes.
func merged(changes []pending) (put []*local.Entry, remove []string) {
	if len(changes) == 1 {
		return changes[0].change.Put, changes[0].change.Delete
	}
	last := map[string]*local.Entry{} // nil: deleted
	var keys []string
	note := func(key string, entry *local.Entry) {
		if _, known := last[key]; !known {
			keys = append(keys, key)
		}
		last[key] = entry
	}
	for _, one := range changes {
		for _, key := range one.change.Delete {
			note(key, nil)
		}
		for _, entry := range one.change.Put { // If a change both puts and deletes an entry, it is kept.
			note(entry.Key, entry)
		}
	}
	for _, key := range keys {
		if entry := last[key]; entry != nil {
			put = append(put, entry)
		} else {
			remove = append(remove, key)
		}
	}
	return put, remove
}
