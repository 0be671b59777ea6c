package framework

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// Revising is implemented by schedulers that call WatchRevisions.
type Revising interface {
	// Revised delivers the projects whose revisions have changed. If complete is true, as after each subscription, other groups have no
	// revisions. Don't modify the projects.
	Revised(s *Session, projects []*references.Project, complete bool)
}

// WatchRevisions makes the master report the revisions that frameworks publish with their references, as Marathon does for Compose
// projects. A scheduler can then change its own part of a project at the commit. A framework that belongs to a group gets only the
// revisions of that group. This needs a master of version 0.4.0.
func (s *Session) WatchRevisions() {
	if w := &s.framework.revisions; !w.used {
		w.used, w.due = true, true
	}
}

// ReportStep passes the result of a due step to the step's publisher, after the changes of this turn are durable. The master ignores it
// unless the framework is a service.
func (s *Session) ReportStep(step *references.Step) {
	w := &s.framework.revisions
	w.taken, w.due = append(w.taken, step), true
}

// revisionWatch keeps one request at the master, which responds after a change.
type revisionWatch struct {
	used, due          bool
	sequence, received uint64
	timer              actors.Timer
	// taken contains the steps that each request reports, until the master responds.
	taken []*references.Step
}

const (
	// revisionsRenewal is the time after which a request is replaced, because it or its response may be lost.
	revisionsRenewal = 30 * time.Second
	revisionsPause   = 2 * time.Second
)

// watchRevisions is called at the end of each turn.
func (f *Framework) watchRevisions(ctx actors.Context) {
	w := &f.revisions
	if !w.used || !w.due || !f.link.subscribed || f.id.storing || f.ended || f.outcome != nil {
		return
	}
	w.due, w.sequence = false, w.sequence+1
	f.send(ctx, f.link.master, &wire.WatchRevisions{
		FrameworkId: f.info.Id.Value, Sequence: new(w.sequence), Received: new(w.received), Taken: w.taken,
	})
	w.wait(ctx, revisionsRenewal)
}

func (w *revisionWatch) wait(ctx actors.Context, pause time.Duration) {
	if w.timer != 0 {
		ctx.Cancel(w.timer)
	}
	w.timer = ctx.After(pause, &local.RevisionsDue{})
}

// revisionsChanged handles the response of the master.
func (f *Framework) revisionsChanged(ctx actors.Context, msg *wire.RevisionsChanged) {
	w := &f.revisions
	if !f.isMaster(ctx.Sender()) || !f.link.subscribed || msg.GetSequence() != w.sequence || f.ended {
		return
	}
	if msg.GetError() != "" {
		ctx.Log().Warn().Str("reason", msg.GetError()).Msg("failed to watch revisions, retrying")
		w.wait(ctx, revisionsPause)
		return
	}
	w.received, w.due, w.taken = w.sequence, true, nil
	if scheduler, ok := f.scheduler.(Revising); ok {
		scheduler.Revised(f.session(ctx), msg.Projects, msg.GetComplete())
	}
}
