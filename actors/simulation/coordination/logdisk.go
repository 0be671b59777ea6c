package coordination

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/logfile"
	"github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/wire"
)

// LogDiskKind stores the log of a quorum member. It needs no config.
const LogDiskKind actors.Kind = "quorum-log"

// LogDisk is the part of a member's log that survives crashes. The zero value is that of a new master.
type LogDisk struct {
	// Stalls is added to the duration of writes, and Fails is the share of failing writes, from 0 to 1.
	Stalls time.Duration
	Fails  float64
	// ForgetsVotes simulates a disk that confirms a vote before it is durable. Tests use it to verify that this is
	// detected.
	ForgetsVotes bool

	// log contains all durable writes. A member reads them from file, which has the format of real logs, and is nil until
	// it is needed.
	log  *local.QuorumLogRead
	file *logFile
}

type logFile struct {
	data    []byte
	durable int // An interrupted write can only affect data from this offset on.
	damaged bool
}

func (d *LogDisk) replace(log *local.QuorumLogRead) { d.log, d.file = log, nil }

// rewrite replaces the file by one with a single record, as a master does when it starts.
func (d *LogDisk) rewrite() {
	l := d.log
	file, err := logfile.Begin(&local.WriteQuorumLog{
		Term: l.Term, Vote: l.Vote, Commit: l.Commit, Snapshot: l.Snapshot, Entries: l.Entries, Blank: l.Blank, Identity: l.Identity})
	if err != nil {
		panic(fmt.Sprintf("coordination: %v", err)) // No field is required.
	}
	d.file = &logFile{data: file, durable: len(file)}
}

// write adds a write. With a share below 1, only that part of its record reaches the disk.
func (d *LogDisk) write(msg *local.WriteQuorumLog, share float64) {
	if share == 1 {
		d.log.Add(msg)
	}
	if msg.Anew {
		if share == 1 {
			d.rewrite()
		}
		return
	}
	f := d.file
	start, record, err := logfile.Append(int64(len(f.data)), msg)
	if err != nil {
		panic(fmt.Sprintf("coordination: %v", err))
	}
	copy(f.data, start)
	f.data, f.durable = append(f.data, record[:int(share*float64(len(record)))]...), len(f.data)
}

// Damage flips a bit of the log's file, zeroes a sector or the rest of it, or cuts it off. It never affects only the last
// record, which would be the same as a crash. The member must not be running.
func (d *LogDisk) Damage(dice *actors.Dice) {
	if d.log == nil || d.Damaged() {
		return
	}
	if d.file == nil {
		d.rewrite()
	}
	const sector = 512
	f := d.file
	for intact := slices.Clone(f.data[:f.durable]); bytes.HasPrefix(f.data, intact); {
		switch at := dice.Intn(f.durable); dice.Intn(4) {
		case 0:
			f.data[at] ^= 1 << dice.Intn(8)
		case 1:
			clear(f.data[at:min(len(f.data), at-at%sector+sector)])
		case 2:
			clear(f.data[at:])
		default:
			f.data = f.data[:at]
		}
	}
	f.damaged = true
}

// Damaged reports whether the file is damaged. Log still returns what was written to it.
func (d *LogDisk) Damaged() bool { return d.file != nil && d.file.damaged }

// Begin replaces the log by a new one with this initial state, as if a backup had been restored. The member must not be
// running.
func (d *LogDisk) Begin(first *local.QuorumState) error {
	state, err := proto.MarshalOptions{Deterministic: true}.Marshal(first)
	if err != nil {
		return fmt.Errorf("encode the first state of a log: %w", err)
	}
	d.replace(&local.QuorumLogRead{Term: 1, Snapshot: &wire.LogSnapshot{
		Data: state, Metadata: &wire.LogSnapshot_Metadata{Index: new(uint64(1)), Term: new(uint64(1))}}})
	return nil
}

// Load replaces the log by the contents of a master's file.
func (d *LogDisk) Load(log *local.QuorumLogRead) { d.replace(proto.CloneOf(log)) }

// Lose deletes the log, like a new disk.
func (d *LogDisk) Lose() { d.replace(nil) }

// Empty reports whether the log contains nothing except its identity.
func (d *LogDisk) Empty() bool { return d.log.GetSnapshot() == nil && len(d.log.GetEntries()) == 0 }

// Copy returns a backup of the current log.
func (d *LogDisk) Copy() *LogDisk { return &LogDisk{log: proto.CloneOf(d.log)} }

// Restore replaces the log by a backup. The member must not be running.
func (d *LogDisk) Restore(copy *LogDisk) { d.Load(copy.log) }

// Blank reports whether the log was lost and is not complete again yet.
func (d *LogDisk) Blank() bool { return d.log == nil || d.log.Blank }

// The duration of a write.
const (
	fastestWrite = 200 * time.Microsecond
	slowestWrite = 5 * time.Millisecond
)

// Kinds returns the disk's actor, for registration on the member's node.
func (d *LogDisk) Kinds() map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{LogDiskKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor {
		return &logWriter{disk: d}
	}}}
}

// logWriter is one life of the process that writes the log. When it ends, a current write may or may not be on disk.
// Readers skip an incomplete record.
type logWriter struct {
	disk     *LogDisk
	dice     *actors.Dice
	requests Requests
	// failed: after a failed write, nothing may be appended until the log has been read again.
	failed bool
}

// Receive implements actors.Actor.
func (w *logWriter) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *local.Started:
		w.dice = actors.NewDice(ctx.NewID())
	case *local.ReadQuorumLog, *local.WriteQuorumLog, *local.CheckQuorumDisk:
		w.requests.Add(ctx, msg, w.half)
	case *simulation.RegistryAnswerDue:
		w.requests.Due(ctx, w.half, w.answer)
	}
}

// half returns half of the duration of a request.
func (w *logWriter) half() time.Duration {
	return (fastestWrite + time.Duration(w.dice.Intn(int(slowestWrite-fastestWrite))) + w.disk.Stalls) / 2
}

func (w *logWriter) answer(msg actors.Message) actors.Message {
	disk := w.disk
	if disk.log == nil {
		disk.log = &local.QuorumLogRead{Blank: true}
	}
	if disk.file == nil {
		disk.rewrite()
	}
	switch msg := msg.(type) {
	case *local.CheckQuorumDisk:
		return &local.QuorumDiskChecked{}
	case *local.WriteQuorumLog:
		w.failed = w.failed && !(msg.Anew && msg.KeepFormer)
		if !w.failed && disk.Fails > 0 && w.dice.Float64() < disk.Fails {
			w.failed = true
			disk.write(msg, min(1, 2*w.dice.Float64())) // The write may be durable although it isn't confirmed.
		}
		if w.failed {
			return &local.QuorumLogWritten{Correlation: msg.Correlation, Error: "input/output error"}
		}
		if disk.ForgetsVotes && len(msg.Entries) == 0 && msg.Snapshot == nil && msg.Identity == nil {
			return &local.QuorumLogWritten{Correlation: msg.Correlation}
		}
		disk.write(msg, 1)
		return &local.QuorumLogWritten{Correlation: msg.Correlation}
	default:
		read, _, err := logfile.Parse(disk.file.data)
		if w.failed = err != nil; w.failed {
			return &local.QuorumLogRead{Blank: true, Error: "the log is damaged: " + err.Error()}
		}
		disk.rewrite()
		return read
	}
}

// Log returns the contents of the disk.
func (d *LogDisk) Log() *local.QuorumLogRead { return d.log }
