package namedtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/shards"
)

// The bugs are planted between a worker and the database, so that the product needs no switches for them.

// hasty confirms some transactions itself, with the last table, and also passes them on. Their real results are then ignored.
type hasty struct {
	connection
	confirms func(request *shards.Sync) bool
	table    *shards.Table
}

func (h *hasty) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *shards.Sync:
		own := slices.IndexFunc(h.table.GetLeases(), func(l *shards.Lease) bool { return l.Owner == msg.Lease.Owner })
		if own >= 0 && len(msg.Loads) == 0 && slices.Equal(msg.Lease.Shards, h.table.Leases[own].Shards) && h.confirms(msg) {
			h.table = proto.CloneOf(h.table)
			h.table.Leases[own] = msg.Lease
			ctx.Reply(&shards.Synced{Id: msg.Id, Table: h.table})
		}
	case *shards.Synced:
		h.table = msg.Table
	}
	h.connection.Receive(ctx, msg)
}

// unfenced is a store without fencing. If a worker's lease was removed, it grants a new lease for the same shards, even if another
// worker owns them, and stores the writes.
type unfenced struct {
	connection
	*world
	request *shards.Sync
}

func (u *unfenced) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *shards.Sync:
		u.request = msg
	case *shards.Synced:
		if msg.Lost && msg.Id == u.request.Id {
			forced := proto.CloneOf(u.request)
			forced.Lease = &shards.Lease{Owner: ctx.NewID(), Version: 1, Worker: u.request.Lease.Worker, Leaving: true}
			result, _ := u.stored.Sync(forced)
			result.Table.Leases = append(result.Table.Leases, u.request.Lease)
			ctx.Send(u.worker, result)
			return
		}
	}
	u.connection.Receive(ctx, msg)
}

// mostlyReads lets a worker begin with a transaction without writes after its pause.
func mostlyReads(dice *actors.Dice) (named.Address, actors.Message) {
	to := named.Address{Kind: "digest", Name: fmt.Sprint(dice.Intn(6))}
	if dice.Intn(4) == 0 {
		return to, wrapperspb.UInt64(dice.Uint64())
	}
	return to, &emptypb.Empty{}
}

func TestPlantedBugs(t *testing.T) {
	hosttest.Long(t)
	for name, plant := range map[string]func(w *world) actors.Actor{
		"no lease": func(w *world) actors.Actor { return &unfenced{world: w} },
		"reply before the write": func(*world) actors.Actor {
			return &hasty{confirms: func(request *shards.Sync) bool { return len(request.Writes) > 0 }}
		},
		"read after a pause": func(*world) actors.Actor {
			return &hasty{confirms: func(request *shards.Sync) bool { return len(request.Writes) == 0 }}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed < 60; seed += 2 {
				w := create(t, named.App{Name: app.Name, Kinds: app.Kinds}, withFaults(seed))
				w.options.Request = mostlyReads
				w.connection = func() actors.Actor { return plant(w) }
				if err := w.runWithFaults(t.Context()); err != nil && strings.Contains(err.Error(), "not linearizable") {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("the check hasn't found the bug")
		})
	}
}
