package agent

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/wire"
)

// The agent passes each transfer of a move to its checkpoint adapter, and includes the progress in its reports of volumes. It doesn't
// store transfers, because the master sends a transfer again if a report lacks it.

func (a *Agent) transferVolume(ctx actors.Context, msg *wire.TransferVolume) {
	v := a.volumes.byID.Get(msg.Volume)
	if !a.fromMaster(ctx, msg) || v == nil || proto.Equal(v.transfer, msg.Transfer) {
		return
	}
	ctx.Send(a.checkpoint, msg)
	digest := msg.Transfer.GetTokenDigest()
	if msg.Volume == msg.Transfer.GetTarget() { // All passes have the same token.
		digest = v.progress.GetTokenDigest()
	}
	if v.transfer, v.progress = msg.Transfer, nil; v.transfer != nil {
		v.progress = &wire.TransferStatus{Volume: msg.Volume, Id: v.transfer.Id, TokenDigest: digest}
	}
	if v.transfer.GetLast() && v.active {
		// The apps are down until the move ends, and the move waits for the final counter. Write it now instead of at the next timer.
		v.due, v.held, v.active = true, false, false
		a.eachMount(func(_ *task, mount namedvolume.Mount) { v.active = v.active || mount.ID == msg.Volume })
		a.syncVolumes(ctx)
	}
	a.reportTransfers(ctx)
}

func (a *Agent) transferProgressed(ctx actors.Context, msg *wire.TransferStatus) {
	v := a.volumes.byID.Get(msg.Volume)
	if v == nil || v.transfer.GetId() != msg.Id {
		return
	}
	if v.progress = msg; msg.Done {
		a.syncVolumes(ctx) // The target volume may have files now.
	}
	a.reportTransfers(ctx)
}

func (a *Agent) reportTransfers(ctx actors.Context) {
	if !a.volumes.unread {
		a.reportVolumes(ctx)
	}
}

// withTransfers returns the last read, with the progress of transfers.
func (vs *namedVolumes) withTransfers() []*wire.FoundVolume {
	all := slices.Clone(vs.found)
	for i, found := range all {
		if v := vs.byID.Get(found.Id); v != nil && v.progress != nil {
			all[i] = proto.CloneOf(found)
			all[i].Transfer = v.progress
		}
	}
	return all
}
