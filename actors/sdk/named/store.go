package named

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/sdk/named/internal/ledger"
	"github.com/troupe-project/troupe/messages/shards"
)

// LeaseTime is how long a lease lasts without a renewal. The shards of a lost worker are unavailable for this time.
const LeaseTime = ledger.LeaseTime

// Store keeps the leases of workers and the states of actors. If it is an io.Closer, it is closed when its worker exits.
type Store interface {
	// Sync runs one atomic, durable transaction:
	//
	//  1. It records request.Shards, unless it already has a number of shards.
	//  2. It removes the leases of other owners that weren't renewed for LeaseTime. A removal never overlaps a transaction of that owner.
	//  3. It compares the version of request.Lease with the stored one, which is 0 for an unknown owner. If the version is the next one,
	//     it applies the writes, and stores the lease with those of its shards that no other lease has. If the version is the stored
	//     one, it changes nothing. For any other version, it returns a result with Lost.
	//  4. It renews the lease, and returns all leases and the states to load. The leases of other owners may be slightly outdated.
	//
	// After an error or a delay, the worker repeats the request, so calls can overlap. Sync must not modify the request.
	Sync(ctx context.Context, request *shards.Sync) (*shards.Synced, error)
}

// storeAdapter connects a worker to a Store.
type storeAdapter struct {
	store Store
	// calls leads to the idle goroutines. A new one for each call would spend a tenth of the worker's time on growing its stack.
	calls chan func()
}

func (a storeAdapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	request, ok := msg.(*shards.Sync)
	if !ok {
		return
	}
	call := func() {
		result, err := a.sync(request)
		if err != nil {
			result = &shards.Synced{Error: strings.ToValidUTF8("store: "+err.Error(), "?")}
		}
		result.Id = request.Id
		messenger.Send(from, result)
	}
	select {
	case a.calls <- call:
	default: // A connection that hangs must not delay the next attempt.
		go func() {
			for ; call != nil; call = <-a.calls {
				call()
			}
		}()
	}
}

func (a storeAdapter) sync(request *shards.Sync) (*shards.Synced, error) {
	if a.store == nil {
		return nil, errors.New("the scheduler has a Deployment.Store, but this worker has none")
	}
	ctx, cancel := context.WithTimeout(context.Background(), LeaseTime)
	defer cancel()
	result, err := a.store.Sync(ctx, request)
	if err != nil || result.GetLost() {
		return result, err
	}
	if leaseOf(result.GetTable(), request.Lease.Owner) == nil || len(result.Loaded) != len(request.Loads) {
		return nil, errors.New("the result of Sync lacks the worker's lease, or an entry for each load")
	}
	return result, nil
}

func (a storeAdapter) Close() error {
	close(a.calls)
	if closer, ok := a.store.(io.Closer); ok {
		return closer.Close()
	}
	return nil
}
