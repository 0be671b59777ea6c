package agent

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// Tasks keep running while their agent is stopped, and can exit before the agent starts again. The volume's record then lacks their last
// writes, as after a power failure, and only the files show these writes. The agent therefore searches each idle volume whose counter it
// hasn't written itself for the newest file. It raises the record's time of the last use to the time of that write.
//
// The agent doesn't raise the counter. Otherwise, a clone of the disk would appear to have been written separately.

// isUnexamined reports whether tasks may have used a volume since its record was written.
func (v *namedVolume) isUnexamined(found *wire.FoundVolume) bool {
	counter := found.Record.GetCounter()
	return found.HasFiles && counter > 0 && counter != v.counter && counter != v.examined
}

// hasUnwatchedWrite reports whether the search has found a write that is too late to belong to the last use in the record.
func (v *namedVolume) hasUnwatchedWrite(found *wire.FoundVolume) bool {
	r := found.Record
	return found.HasFiles && r != nil && r.Counter == v.examined && v.lastWrite > r.LastUse+volumes.LateSeconds
}

// markPending returns a copy of a read in which RecordPending marks each record that may lack writes. A volume in use always has the
// mark, because the agent may hang, and its last report can then be of any age.
func (vs *namedVolumes) markPending(read []*wire.FoundVolume) []*wire.FoundVolume {
	read = slices.Clone(read)
	for i, found := range read {
		v := vs.byID.Get(found.Id)
		if v != nil && found.Record != nil && (v.active || v.due || v.isUnexamined(found) || vs.examining == found.Id || v.hasUnwatchedWrite(found)) {
			read[i] = &wire.FoundVolume{Id: found.Id, Record: found.Record, HasFiles: found.HasFiles, Error: found.Error, RecordPending: true}
		}
	}
	return read
}

// examineVolume starts the search for the last write to the next unexamined volume. A search can take minutes, but it delays only the
// deletion of that volume.
func (a *Agent) examineVolume(ctx actors.Context) {
	vs := &a.volumes
	if vs.examining != "" || vs.syncing || a.phase == recovering {
		return
	}
	for _, found := range vs.found {
		if v := vs.byID.Get(found.Id); v != nil && !v.active && !v.due && v.isUnexamined(found) {
			vs.examining, v.examined, v.lastWrite = found.Id, found.Record.Counter, 0
			ctx.Send(a.checkpoint, &local.FindLastWrite{Id: found.Id})
			return
		}
	}
}

func (a *Agent) lastWriteFound(ctx actors.Context, msg *local.LastWriteFound) {
	a.volumes.examining = ""
	if v := a.volumes.byID.Get(msg.Id); v != nil {
		if v.lastWrite = msg.LastWrite; msg.Error != "" {
			ctx.Log().Warn().Str("volume", msg.Id).Str("error", msg.Error).Msg("failed to find the last write to a volume; assuming a recent one")
			v.lastWrite = ctx.Now().Unix()
		}
	}
	a.syncVolumes(ctx)
}
