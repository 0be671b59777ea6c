package framework

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// hasExecutorOf reports whether the task's executor runs on the agent, or will start there with another task.
func (a *heldAgent) hasExecutorOf(task *mesos.TaskInfo) bool {
	latest := a.offers[len(a.offers)-1]
	running := slices.ContainsFunc(latest.GetExecutorIds(), func(id *mesos.ExecutorID) bool { return usesExecutor(task, id) })
	return (running || sharesExecutor(task, a.tasks)) && !isFormerOffer(latest)
}

func sharesExecutor(task *mesos.TaskInfo, others []*mesos.TaskInfo) bool {
	return task.GetExecutor() != nil &&
		slices.ContainsFunc(others, func(other *mesos.TaskInfo) bool { return usesExecutor(other, task.GetExecutor().GetExecutorId()) })
}

func usesExecutor(task *mesos.TaskInfo, id *mesos.ExecutorID) bool {
	return task.GetExecutor() != nil && task.GetExecutor().GetExecutorId().GetValue() == id.GetValue()
}

// formerMark identifies the offers in a replay without CountExecutorOnce. HeldOffers.Add and Place have no Session, so
// only the offers can carry that fact. The mark is beyond the length of ExecutorIds, where it can't change what a
// scheduler reads, sends or stores.
var formerMark = &mesos.ExecutorID{}

func markFormerOffers(ctx actors.Context, offers []*mesos.Offer) []*mesos.Offer {
	if ctx.Behaves(actors.CountExecutorOnce) {
		return offers
	}
	marked := make([]*mesos.Offer, len(offers))
	for i, offer := range offers {
		marked[i] = proto.CloneOf(offer)
		marked[i].ExecutorIds = append(marked[i].ExecutorIds, formerMark)[:len(offer.ExecutorIds)]
	}
	return marked
}

func isFormerOffer(offer *mesos.Offer) bool {
	ids := offer.GetExecutorIds()
	return slices.Contains(ids[len(ids):cap(ids)], formerMark)
}
