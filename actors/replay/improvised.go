package replay

import (
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// rerecordContext is the actors.Context for Rerecord. It records the actor's effects. It reuses recorded IDs and timers
// if possible, to keep the changes small.
type rerecordContext struct {
	*rerecordedLife
	sender actors.PID
	record *tracepb.Turn
	unused []*tracepb.Effect // recorded effects whose IDs haven't been used yet
	turn   *tracepb.Turn
}

var _ actors.Context = (*rerecordContext)(nil)

func (i *rerecordContext) did(effect *tracepb.Effect) {
	i.turn.Effects = append(i.turn.Effects, effect)
}

func (i *rerecordContext) Self() actors.PID     { return i.life.self }
func (i *rerecordContext) Sender() actors.PID   { return i.sender }
func (i *rerecordContext) Now() time.Time       { return time.Unix(0, i.record.GetNowNanos()).UTC() }
func (i *rerecordContext) Log() *zerolog.Logger { return &silent }

// Send completes addresses of the local node like the live runtime.
func (i *rerecordContext) Send(to actors.PID, msg actors.Message) {
	if to.Incarnation == 0 && to.Address == i.life.self.Address {
		to.Incarnation = i.life.self.Incarnation
	}
	i.did(sentEffect(to, msg))
}

func (i *rerecordContext) Reply(msg actors.Message) {
	if !i.sender.IsZero() {
		i.Send(i.sender, msg)
	}
}

func (i *rerecordContext) After(d time.Duration, msg actors.Message) actors.Timer {
	effect := timerSetEffect(0, d, msg)
	set := effect.GetTimerSet()
	for n, recorded := range i.unused {
		if earlier := recorded.GetTimerSet(); earlier != nil && currentName(earlier.GetMessage()) == set.GetMessage().GetType() {
			set.Timer = earlier.GetTimer()
			i.unused = slices.Delete(i.unused, n, n+1)
			break
		}
	}
	if set.Timer == 0 {
		i.lastTimer++
		set.Timer = i.lastTimer
	}
	i.pending[set.Timer] = set.GetMessage()
	i.did(effect)
	return actors.Timer(set.Timer)
}

func (i *rerecordContext) Cancel(timer actors.Timer) {
	delete(i.pending, uint64(timer))
	i.did(timerCancelledEffect(timer))
}

// Spawn fails if it failed in the recording.
func (i *rerecordContext) Spawn(name string, kind actors.Kind, config actors.Message) actors.PID {
	child := i.life.child(name)
	var known bool
	for _, effect := range i.record.GetEffects() {
		known = known || effect.GetSpawned().GetPid() == child.Text()
	}
	failed := refused(i.record, name)
	if known || !failed {
		i.did(spawnedEffect(child, kind, config))
	}
	if failed {
		panic(i.record.GetPanicked())
	}
	return child
}

func (i *rerecordContext) Watch(pid actors.PID)   { i.did(watchedEffect(pid)) }
func (i *rerecordContext) Unwatch(pid actors.PID) { i.did(unwatchedEffect(pid)) }
func (i *rerecordContext) Stop(pid actors.PID)    { i.did(stoppedEffect(pid)) }

func (i *rerecordContext) NewID() string {
	for n, recorded := range i.unused {
		if drawn, ok := recorded.GetEffect().(*tracepb.Effect_IdDrawn); ok {
			i.unused = slices.Delete(i.unused, n, n+1)
			i.did(recorded)
			return drawn.IdDrawn
		}
	}
	i.drawn++
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", i.drawn)
	i.did(idDrawnEffect(id))
	return id
}

func (i *rerecordContext) Count(name string, n int64) { i.did(countedEffect(name, n)) }
