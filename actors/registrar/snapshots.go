package registrar

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// getSnapshotRecord returns the state of the snapshotter. The master's actor doesn't get it.
func (r *Registrar) getSnapshotRecord(ctx actors.Context) {
	fetched := &local.EntriesFetched{Error: r.readRefusal(ctx.Sender())}
	if value, found := r.entries[snapshots.RegistryKey]; found && fetched.Error == "" {
		fetched.Entries = []*local.Entry{{Key: snapshots.RegistryKey, Value: value}}
	}
	ctx.Reply(fetched)
}
