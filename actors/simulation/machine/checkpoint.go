package machine

import (
	"errors"
	"fmt"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/wire"
)

// checkpoint is the adapter for the disk; see messages/local/checkpoint.proto for the protocol. Like the real one, it
// collects requests for the next batch while a batch is being synced.
type checkpoint struct {
	machine *Machine
	dice    *actors.Dice
	queue   []request
	batch   []request
	// agent receives the progress of transfers.
	agent actors.PID
}

type request struct {
	from actors.PID
	msg  actors.Message
	// write is the data to sync; nil if there is none.
	write *write
	// answer is the result of requests that store nothing.
	answer actors.Message
}

// errDiskFull has the text of the kernel's error.
var errDiskFull = errors.New("no space left on device")

// Receive implements actors.Actor.
func (c *checkpoint) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.SyncDiskRecords:
		ctx.Reply(c.syncRecords(msg))
	case *local.FindLastWrite:
		ctx.Reply(&local.LastWriteFound{Id: msg.Id, LastWrite: c.machine.disk.volumes[msg.Id].LastWrite})
	case *wire.TransferVolume:
		c.transfer(ctx, msg)
	case *wire.TransferStatus:
		c.fetch(ctx, msg)
	case *local.Started:
		c.started(ctx)
	case *simulation.SyncDue:
		c.synced(ctx)
	case *local.MeasureDiskUsage:
		measured := &local.DiskUsageMeasured{UsedFraction: 0.1}
		if c.machine.Faults.DiskFull {
			measured.UsedFraction, measured.Refusal = 1, errDiskFull.Error()
		}
		ctx.Reply(measured)
	default:
		c.queue = append(c.queue, request{from: ctx.Sender(), msg: msg})
		if len(c.batch) == 0 {
			c.begin(ctx)
		}
	}
}

// started restores the disk after a crash.
func (c *checkpoint) started(ctx actors.Context) {
	id := ctx.NewID()
	c.dice, c.machine.transfers = actors.NewDice(id), transfers{map[string]*wire.VolumeTransfer{}, []byte(id)}
	d := c.machine.disk
	if c.machine.Faults.Tears && len(d.writing) > 0 {
		d.tear(c.dice, d.writing)
	}
	d.writing = nil
}

// begin writes all waiting requests and starts the sync.
func (c *checkpoint) begin(ctx actors.Context) {
	d, now := c.machine.disk, c.machine.now(ctx)
	c.batch, c.queue = c.queue, nil
	for i := range c.batch {
		r := &c.batch[i]
		switch msg := r.msg.(type) {
		case *local.LoadCheckpoint:
			r.answer = d.load(c.machine.boots, now)
		case *local.RemovePath:
			removed := &local.PathRemoved{Correlation: msg.GetCorrelation()}
			if err := d.remove(msg.GetPath()); err != nil {
				removed.Error = err.Error()
			}
			r.answer = removed
		default:
			r.write = newWrite(msg, now, c.machine.boots)
			c.fault(r.write)
			if r.write != nil && r.write.err == nil {
				d.writing = append(d.writing, r.write)
			}
		}
	}
	ctx.After(c.machine.Pace.Sync.draw(c.dice)+c.machine.Faults.DiskStalls, &simulation.SyncDue{})
}

// fault lets a write fail according to the disk's faults.
func (c *checkpoint) fault(w *write) {
	switch faults := c.machine.Faults; {
	case w == nil || w.err != nil:
	case faults.DiskFull:
		w.err = fmt.Errorf("write %s/meta: %w", c.machine.workDir, errDiskFull)
	case fails(c.dice, faults.StoresFail):
		w.err = fmt.Errorf("sync %s/meta: input/output error", c.machine.workDir)
	}
}

// synced makes a batch durable and answers it.
func (c *checkpoint) synced(ctx actors.Context) {
	d := c.machine.disk
	for _, w := range d.writing {
		w.content(d)
	}
	for _, w := range d.writing {
		for _, rename := range w.renames {
			rename(d)
		}
	}
	d.writing = nil
	done := c.batch
	c.batch = nil
	for _, r := range done {
		c.answer(ctx, r)
	}
	if len(c.queue) > 0 {
		c.begin(ctx)
	}
}

func (c *checkpoint) answer(ctx actors.Context, r request) {
	switch {
	case r.answer != nil:
		ctx.Send(r.from, r.answer)
	case r.write != nil:
		stored := &local.CheckpointStored{Correlation: r.msg.(interface{ GetCorrelation() uint64 }).GetCorrelation()}
		if r.write.err != nil {
			stored.Error = r.write.err.Error()
		}
		if msg, ok := r.msg.(*local.StoreExecutor); ok {
			stored.Directory = c.machine.disk.sandbox(executorPlace(msg))
		}
		ctx.Send(r.from, stored)
	}
}
