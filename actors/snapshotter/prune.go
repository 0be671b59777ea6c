package snapshotter

import (
	"cmp"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// A prune removes the expired snapshots and the unused data. It runs daily and on request. It also runs after a failed backup if the
// target still responds, because the target may be full.

// refuseRemoval returns why this cluster may remove nothing from the repository; empty if it may.
func (s *Snapshotter) refuseRemoval() string {
	switch {
	case s.settings().ReadOnly:
		return readOnly
	case s.settings().AppendOnly:
		return "Troupe removes nothing from this repository, because it was set up with `troupe snapshot setup --append_only`"
	case s.usurper() != nil:
		return "another cluster has taken over the repository; see `troupe trouble`"
	}
	return ""
}

// refusePrune returns why a prune could remove data that is still needed; empty if a prune is safe.
func (s *Snapshotter) refusePrune() string {
	switch reason := s.refuseRemoval(); {
	case reason != "":
		return reason
	case s.mayBeDamaged():
		return "nothing is removed while the repository may be damaged; first use `troupe snapshot check`"
	case len(s.storage.record.Missing) > 0:
		return s.missingText()
	}
	return cmp.Or(s.listProblem(), s.survey.GetError()) // Volumes can have their own retention.
}

// listProblem returns why the last list may lack snapshots; empty if it is complete.
func (s *Snapshotter) listProblem() string {
	switch {
	case s.failures.Has(subjectList):
		return "the repository can't be read: " + s.failures.Get(subjectList).text
	case s.catalog.incomplete != "":
		return "nothing is removed while some snapshots can't be read: " + s.catalog.incomplete
	}
	return ""
}

// awaitsList ensures that a removal decides by a fresh list of snapshots. Unless the last job was that list, it starts the list, and
// returns true. The caller must ensure that no other job is running.
func (s *Snapshotter) awaitsList(ctx actors.Context, j *job, order *snapshots.Job) bool {
	if j.listed {
		return false
	}
	list := &job{kind: snapshots.Job_LIST}
	s.enqueue(list)
	s.start(ctx, list, &snapshots.Job{Agent: order.Agent})
	j.listed = true
	return true
}

// prepareDeletion completes the order for a deletion. Deleting a saved state needs a fresh list, because an interrupted job can have
// left an unknown snapshot that names this state.
func (s *Snapshotter) prepareDeletion(ctx actors.Context, j *job, order *snapshots.Job) (_ *snapshots.Job, refusal string) {
	if j.snapshots[0].Volume == "" {
		if s.awaitsList(ctx, j, order) {
			return nil, ""
		}
		refusal = s.listProblem()
	}
	return order, cmp.Or(refusal, s.refuseDeletion(j.snapshots[0]).GetError())
}

// planPrune adds a prune to the queue if one is safe. The queue must be empty, because a prune runs alone: it would make later jobs wait
// until all running ones have ended.
func (s *Snapshotter) planPrune() {
	if s.catalog.listed != 0 && s.mayStart(subjectPrune) && s.refusePrune() == "" {
		s.enqueue(&job{kind: snapshots.Job_PRUNE})
	}
}

func (s *Snapshotter) prune(ctx actors.Context, id uint64, msg *snapshots.PruneRepository) *snapshots.Outcome {
	s.takeSurvey(ctx, msg.Survey)
	if reason := s.refusePrune(); reason != "" && !s.failures.Has(subjectList) { // After a failed list, the prune's own list may succeed.
		return refuse(statusConflict, "%s", reason)
	}
	s.enqueue(&job{kind: snapshots.Job_PRUNE, request: id})
	return &snapshots.Outcome{}
}

// preparePrune completes the order for a prune with the snapshots that have expired.
func (s *Snapshotter) preparePrune(ctx actors.Context, j *job, order *snapshots.Job) (_ *snapshots.Job, refusal string) {
	if s.awaitsList(ctx, j, order) {
		return nil, ""
	}
	if refusal := s.refusePrune(); refusal != "" {
		return nil, refusal
	}
	if j.request != 0 || s.uptime >= settleTime { // Until then, the survey may lack volumes with their own retention.
		j.snapshots = s.expired(s.catalog.snapshots, ctx.Now())
	}
	order.Snapshots, order.Owner = j.snapshots, s.settings().Owner
	return order, ""
}
