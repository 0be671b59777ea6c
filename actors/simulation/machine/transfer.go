package machine

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file simulates package volumetransfer. The real package keeps tasks away from the source of a last pass. The simulation doesn't,
// so the checks show whether the actors do.

// transfers is the state of one life of the agent.
type transfers struct {
	// passes contains the present pass of each volume.
	passes map[string]*wire.VolumeTransfer
	digest []byte
}

const transferStep = 500 * time.Millisecond

func (c *checkpoint) transfer(ctx actors.Context, msg *wire.TransferVolume) {
	t := &c.machine.transfers
	if t.passes[msg.Volume] = msg.Transfer; msg.Volume == msg.Transfer.GetTarget() {
		c.agent = ctx.Sender()
		ctx.After(time.Millisecond, &wire.TransferStatus{Volume: msg.Volume, Id: msg.Transfer.Id})
	}
}

// fetch continues a pass. The message of its timer is the previous status, whose field Bytes counts the steps.
func (c *checkpoint) fetch(ctx actors.Context, previous *wire.TransferStatus) {
	m, pass := c.machine, c.machine.transfers.passes[previous.Volume]
	if pass.GetId() != previous.Id {
		return
	}
	status := &wire.TransferStatus{Volume: pass.Target, Id: pass.Id, TokenDigest: m.transfers.digest, Bytes: previous.Bytes + 1, Seconds: previous.Bytes / 2}
	source, isRunning := m.peer(pass.SourceAddress).(volumeDisk)
	switch target := m.disk.volumes[pass.Target]; {
	case !isRunning, status.Seconds > 30, m.Faults.DiskFull, fails(c.dice, m.Faults.StoresFail):
		status.Error = "the connection or the disk has failed"
	case target.HasFiles:
		status.Error = "the new generation already has files"
	case source.transfers.passes[pass.Source].GetId() != pass.Id || !bytes.Equal(source.transfers.passes[pass.Source].TokenDigest, m.transfers.digest):
	case c.dice.Intn(4) > 0:
	default:
		if original := source.disk.volumes[pass.Source]; pass.Last && original.HasFiles {
			target.HasFiles, target.Rows, target.Origin = true, slices.Clip(original.Rows), cmp.Or(original.Origin, pass.Source)
			original.SentTo = pass.Target
			m.disk.volumes[pass.Target], source.disk.volumes[pass.Source] = target, original
		}
		status.Done = true
	}
	if ctx.Send(c.agent, status); !status.Done && status.Error == "" {
		ctx.After(transferStep, status)
	}
}

func (m volumeDisk) Connect(peer func(address string) volumedisk.Disk) { m.peer = peer }
