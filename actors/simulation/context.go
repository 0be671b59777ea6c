package simulation

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
)

var _ actors.Context = (*shell)(nil)

var silent = zerolog.Nop()

func (s *shell) Self() actors.PID     { return s.pid }
func (s *shell) Sender() actors.PID   { return s.sender.address() }
func (s *shell) Now() time.Time       { return s.node.Now() }
func (s *shell) Log() *zerolog.Logger { return &silent }

func (s *shell) Send(to actors.PID, msg actors.Message) {
	s.step()
	s.tape.Sent(to, msg)
	s.node.send(s, to, msg)
}

func (s *shell) Reply(msg actors.Message) {
	if s.sender != nil {
		s.Send(s.sender.pid, msg)
	}
}

func (s *shell) After(d time.Duration, msg actors.Message) actors.Timer {
	timer := s.world.events.setTimer(s, s.world.in(d), msg)
	s.tape.TimerSet(timer, d, msg)
	return timer
}

func (s *shell) Cancel(timer actors.Timer) {
	s.tape.TimerCancelled(timer)
	s.world.events.cancel(s, timer)
}

// Spawn panics if the kind is unknown or the name is in use, since both are errors in the calling actor.
func (s *shell) Spawn(name string, kind actors.Kind, config actors.Message) actors.PID {
	child, err := s.node.newShell(s, name, kind, config)
	if err != nil {
		panic(err)
	}
	s.tape.ChildSpawned(child.pid, kind, config)
	child.parent = s
	s.children = append(s.children, child)
	child.wake()
	return child.pid
}

func (s *shell) Watch(pid actors.PID) {
	s.tape.Watched(pid)
	target := s.node.full(pid)
	s.watching.Add(target, pid)
	s.node.watch(s, target)
}

func (s *shell) Unwatch(pid actors.PID) {
	s.tape.Unwatched(pid)
	target := s.node.full(pid)
	delete(s.watching, target)
	s.node.unwatch(s, target)
}

// Stop ignores actors on other nodes.
func (s *shell) Stop(pid actors.PID) {
	s.tape.Stopped(pid)
	if target := s.node.find(s.node.full(pid)); target != nil {
		target.stopping = true
		target.wake()
	}
}

// NewID returns a random version 4 UUID from the node's dice.
func (s *shell) NewID() string {
	id := newUUID(s.node.dice)
	s.tape.IDDrawn(id)
	return id
}

func newUUID(dice *actors.Dice) string {
	var id uuid.UUID
	binary.LittleEndian.PutUint64(id[:8], dice.Uint64())
	binary.LittleEndian.PutUint64(id[8:], dice.Uint64())
	id[6] = id[6]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id.String()
}

func (s *shell) Count(name string, n int64) {
	s.node.counters[name] += n
	s.tape.Counted(name, n)
}

func (s *shell) String() string { return fmt.Sprintf("%s (%s)", s.pid, s.kind) }
