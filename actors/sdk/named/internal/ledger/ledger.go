// Package ledger implements the transactions of named.Store as plain data, for the scheduler and for simulations.
package ledger

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

// LeaseTime is how long a lease lasts without a renewal.
const LeaseTime = 10 * time.Second

// Limit is the total size of the keys and states from which states must not grow.
const Limit = 32 << 20

// The keys of the stored entries begin with the number of their format.
const (
	shardsKey   = "1/shards"
	leasePrefix = "1/lease/"
	statePrefix = "1/state/"
)

// Ledger contains leases and states. The zero value is empty.
type Ledger struct {
	shards uint32
	leases ordered.Map[string, *lease] // by owner
	states ordered.Map[string, []byte] // by key
	bytes  int
	// ticksLeft is the number of ticks for which leases still age. Without any transaction, the store itself is probably unreachable.
	ticksLeft int
}

type lease struct {
	value *shards.Lease
	age   time.Duration
}

// Change contains the entries that must be durable before the result of a transaction is sent.
type Change struct {
	Put    []*local.Entry
	Remove []string
}

// Restore adds an entry of an earlier Change. It fails for any other entry.
func (l *Ledger) Restore(entry *local.Entry) error {
	switch {
	case entry.Key == shardsKey && len(entry.Value) == 4:
		l.shards = binary.BigEndian.Uint32(entry.Value)
	case strings.HasPrefix(entry.Key, statePrefix):
		l.write(entry.Key, entry.Value)
	case strings.HasPrefix(entry.Key, leasePrefix):
		value, err := typed.Unpack[*shards.Lease](entry.Value)
		if err != nil {
			return fmt.Errorf("%s: %w", entry.Key, err)
		}
		l.leases.Set(value.Owner, &lease{value: value})
	default:
		return fmt.Errorf("unknown entry %q; it is from another program, or from a later version of Troupe", entry.Key)
	}
	return nil
}

// Tick must be called once a second.
func (l *Ledger) Tick() {
	if l.ticksLeft > 0 {
		l.ticksLeft--
		for known := range l.leases.Values() {
			known.age += time.Second
		}
	}
}

// Sync runs a transaction.
func (l *Ledger) Sync(request *shards.Sync) (result *shards.Synced, change Change) {
	owner := request.Lease.GetOwner()
	l.ticksLeft = 3
	if l.shards == 0 {
		l.shards = request.Shards
		change.Put = append(change.Put, &local.Entry{Key: shardsKey, Value: binary.BigEndian.AppendUint32(nil, l.shards)})
	}
	for other, known := range l.leases.All() {
		if other != owner && known.age > LeaseTime {
			l.leases.Delete(other)
			change.Remove = append(change.Remove, leasePrefix+other)
		}
	}
	switch own, version := l.leases.Get(owner), request.Lease.GetVersion(); {
	case own == nil && version == 1, own != nil && version == own.value.Version+1:
		l.apply(request, &change)
	case own != nil && version == own.value.Version:
		own.age = 0
	default:
		return &shards.Synced{Id: request.Id, Lost: true}, change
	}
	result = &shards.Synced{Id: request.Id, Table: &shards.Table{Shards: l.shards}}
	for known := range l.leases.Values() {
		result.Table.Leases = append(result.Table.Leases, known.value)
	}
	for _, state := range request.Loads {
		result.Loaded = append(result.Loaded, l.states.Get(keyOf(state)))
	}
	result.Full = l.Full()
	return result, change
}

// Full returns the reason why states must not grow; empty if they may.
func (l *Ledger) Full() string {
	if l.bytes < Limit {
		return ""
	}
	return fmt.Sprintf("the scheduler's store has reached its limit of %d MB; reset the states that are no longer needed", Limit>>20)
}

func (l *Ledger) apply(request *shards.Sync, change *Change) {
	wanted := request.Lease
	granted := slices.DeleteFunc(slices.Clone(wanted.Shards), func(shard uint32) bool { return !l.isAvailable(shard, wanted.Owner) })
	value := &shards.Lease{Owner: wanted.Owner, Version: wanted.Version, Worker: wanted.Worker, Leaving: wanted.Leaving, Shards: granted}
	l.leases.Set(value.Owner, &lease{value: value})
	encoded, _ := typed.Pack(value) // Its strings are from a valid message.
	change.Put = append(change.Put, &local.Entry{Key: leasePrefix + value.Owner, Value: encoded})
	for _, state := range request.Writes {
		key := keyOf(state)
		if l.write(key, state.Data); len(state.Data) > 0 {
			change.Put = append(change.Put, &local.Entry{Key: key, Value: state.Data})
		} else {
			change.Remove = append(change.Remove, key)
		}
	}
}

func (l *Ledger) isAvailable(shard uint32, owner string) bool {
	for other, known := range l.leases.All() {
		if _, has := slices.BinarySearch(known.value.Shards, shard); has && other != owner {
			return false
		}
	}
	return shard < l.shards
}

func (l *Ledger) write(key string, data []byte) {
	if l.states.Has(key) {
		l.bytes -= len(key) + len(l.states.Get(key))
	}
	if len(data) == 0 {
		l.states.Delete(key)
		return
	}
	l.states.Set(key, data)
	l.bytes += len(key) + len(data)
}

// keyOf is unambiguous, because a kind has no slash.
func keyOf(state *shards.State) string { return statePrefix + state.Kind + "/" + state.Name }
