package agent

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// Tasks continue while their agent is stopped, and can exit before the next one starts. They leave the same record as a power
// failure, so only the files show their writes. An agent therefore examines each idle volume whose counter it hasn't written
// itself, and raises the time of the last use to that of the last write.
//
// The counter stays as it is. Otherwise, a clone of the disk would appear to have been written separately.

// isUnexamined reports whether tasks may have used a volume since its record was written.
func (v *namedVolume) isUnexamined(found *wire.FoundVolume) bool {
	counter := found.Record.GetCounter()
	return found.HasFiles && counter > 0 && counter != v.counter && counter != v.examined
}

// hasUnwatchedWrite reports whether the files were changed later than a task could have without another count.
func (v *namedVolume) hasUnwatchedWrite(found *wire.FoundVolume) bool {
	r := found.Record
	return found.HasFiles && r != nil && r.Counter == v.examined && v.lastWrite > r.LastUse+volumes.LateSeconds
}

// markPending returns the result of a read, with a mark on each record that may lack writes. A volume in use always has the mark,
// because the last report of an agent that hangs can be of any age.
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

// examineVolume starts the next search. It can take minutes, and only the deletion of that volume waits for it.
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
