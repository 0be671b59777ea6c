package framework

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/wire"
)

// StopOptions are the settings of Session.StopMember.
type StopOptions struct {
	// GracePeriod replaces the grace period in the task's kill policy, unless it is zero.
	GracePeriod time.Duration
	// Notice is the time from the grant to the kill, up to sets.MaxNotice. The scheduler can use it to move clients away, and then
	// call Kill.
	Notice time.Duration
}

// StopStatus is the state of a request of Session.StopMember.
type StopStatus struct {
	// Granted means that the master has stored the stop, and kills the task, also after a failover.
	Granted bool
	// Obstacle is the member that the stop waits for; nil if none is known.
	Obstacle *sets.Obstacle
	// Error is the reason why the master hasn't decided, such as an unfinished upgrade. The framework keeps asking.
	Error string
}

// Stopping is notified when the status of a stop has changed. The task can end before its scheduler is notified of the grant.
type Stopping interface {
	StopChanged(s *Session, taskID string, status StopStatus)
}

// StopMember asks the master to kill a task as soon as the limit of its set allows this; see package sets. Use it instead of Kill for
// stops that can wait, such as those of an update. The master grants the stop of an unavailable member, or of a task without a set, at
// once. Earlier requests have precedence.
//
// The framework keeps asking until the stop is granted or canceled, or the task has ended. It doesn't store requests for its next run.
// Repeated calls have no effect.
func (s *Session) StopMember(taskID string, options StopOptions) {
	f := s.framework
	if f.stops.byTask.Has(taskID) || f.tasks.ended.Has(taskID) {
		return
	}
	request := &sets.Stop{TaskId: taskID, NoticeNanos: int64(options.Notice)}
	if options.GracePeriod > 0 {
		request.GracePeriod = &mesos.DurationInfo{Nanoseconds: new(int64(options.GracePeriod))}
	}
	s.Adopt(taskID, nil)
	f.stops.byTask.Set(taskID, &stop{request: request})
	f.stops.due = true
}

// CancelStop withdraws the request of StopMember. The task still stops if the master has granted the request, or is about to.
func (s *Session) CancelStop(taskID string) {
	if table := &s.framework.stops; table.byTask.Has(taskID) && !table.byTask.Get(taskID).status.Granted {
		table.byTask.Delete(taskID)
	}
}

// StopStatus returns the status of an active task's stop. requested is false if this run of the scheduler has no such request.
func (s *Session) StopStatus(taskID string) (status StopStatus, requested bool) {
	if known := s.framework.stops.byTask.Get(taskID); known != nil {
		return known.status, true
	}
	return StopStatus{}, false
}

// stopTable contains the requests of StopMember. The master keeps no queue, so the framework polls.
type stopTable struct {
	byTask   ordered.Map[string, *stop] // oldest first
	sequence uint64                     // of the last request
	// timer runs while a response is awaited, and during the pause after it.
	timer actors.Timer
	// due means that a request should be sent at the end of the turn.
	due bool
	// shown means that the master may still show waiting stops to operators. It does so until the next request, so even an empty request
	// must be sent.
	shown bool
}

type stop struct {
	request *sets.Stop
	status  StopStatus
}

const (
	stopsTimeout = 30 * time.Second
	stopsPause   = time.Second
)

// requestStops is called at the end of each turn. If a request is due, it sends the master all stops that aren't granted yet.
func (f *Framework) requestStops(ctx actors.Context) {
	table := &f.stops
	if !table.due || !f.link.subscribed || f.ended || f.outcome != nil {
		return
	}
	request := &wire.StopMembers{FrameworkId: f.info.GetId().GetValue()}
	for one := range table.byTask.Values() {
		if !one.status.Granted {
			request.Stops = append(request.Stops, one.request)
		}
	}
	if table.due = false; len(request.Stops) == 0 && !table.shown {
		return
	}
	table.sequence++
	request.Sequence, table.shown = table.sequence, true
	f.send(ctx, f.link.master, request)
	table.wait(ctx, stopsTimeout)
}

func (t *stopTable) wait(ctx actors.Context, pause time.Duration) {
	if t.timer != 0 {
		ctx.Cancel(t.timer)
	}
	t.timer = ctx.After(pause, &local.StopsDue{})
}

// stopsDecided handles the response of the master.
func (f *Framework) stopsDecided(ctx actors.Context, msg *wire.StopsDecided) {
	table := &f.stops
	if !f.isMaster(ctx.Sender()) || msg.Sequence != table.sequence || f.ended {
		return
	}
	table.shown = false
	table.wait(ctx, stopsPause)
	for _, decision := range msg.Decisions {
		table.shown = table.shown || decision.Obstacle != nil
		f.setStopStatus(ctx, decision.TaskId, StopStatus{Granted: decision.Granted, Obstacle: decision.Obstacle})
	}
	if msg.Error == "" {
		return
	}
	var waiting []string // The scheduler may change the table.
	for id := range table.byTask.All() {
		waiting = append(waiting, id)
	}
	for _, id := range waiting {
		f.setStopStatus(ctx, id, StopStatus{Error: msg.Error})
	}
}

func (f *Framework) setStopStatus(ctx actors.Context, taskID string, status StopStatus) {
	known := f.stops.byTask.Get(taskID)
	if known == nil || known.status.Granted ||
		!status.Granted && status.Error == known.status.Error && proto.Equal(status.Obstacle, known.status.Obstacle) {
		return
	}
	if known.status = status; status.Error != "" {
		ctx.Log().Warn().Str("task", taskID).Str("reason", status.Error).Msg("failed to request a stop, retrying")
	}
	if scheduler, ok := f.scheduler.(Stopping); ok {
		scheduler.StopChanged(f.session(ctx), taskID, status)
	}
}
