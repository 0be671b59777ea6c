package named

import (
	"fmt"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// roomPatience is the number of seconds for which the first worker of a build can wait for an offer without being a problem.
	roomPatience = 10
	// storeMemory is the number of seconds for which the complaint of a worker counts. The worker repeats it each second.
	storeMemory = 5
)

const (
	startingReason = "its workers are starting"
	noRoomReason   = "no agent offers the resources for a worker, so free some, add an agent, or request less"
)

// symptoms is what the scheduler knows about the problems that the master can't see.
type symptoms struct {
	// waited is the number of seconds for which no offer has had room for a first current worker.
	waited int
	// storeError is the complaint of a worker without a lease. It counts for another storeErrorFor seconds.
	storeError    string
	storeErrorFor int
	reported      []*trouble.Trouble
}

// FromExecutor records that a worker can't reach the store. It keeps the first reason, because those of several workers can differ.
func (p *scheduler) FromExecutor(_ *framework.Session, _ *mesos.AgentID, _ *mesos.ExecutorID, msg actors.Message) {
	if failure, ok := msg.(*shards.Failure); ok {
		if p.storeErrorFor == 0 {
			p.storeError = failure.Reason
		}
		p.storeErrorFor = storeMemory
	}
}

// reportEnd handles a worker that has ended without a request. The loss of its host, or an end before this run, says nothing
// about the current deployment.
func (p *scheduler) reportEnd(s *framework.Session, worker *shards.Worker, status *mesos.TaskStatus) {
	state := status.GetState()
	s.Log().Warn().Str("task", worker.TaskId).Stringer("state", state).Str("reason", status.GetMessage()).Msg("a worker has ended")
	hasFailed := state == mesos.TaskState_TASK_FAILED || state == mesos.TaskState_TASK_ERROR
	if hasFailed && worker.Revision == p.settings.GetRevision() && !p.unconfirmed.Has(worker.TaskId) {
		s.ReportFailedAttempt(fmt.Sprintf("its task %s has failed: %s", worker.TaskId, status.GetMessage()))
	}
}

// reportReadiness lets a deployment wait until only workers of the current build are left, and one of them serves.
func (p *scheduler) reportReadiness(s *framework.Session) {
	outdated, hasReadyWorker := 0, false
	for worker := range p.workers.Values() {
		if worker.Revision != p.settings.Revision {
			outdated++
		} else if worker.Ready && !worker.Killed && !p.unconfirmed.Has(worker.TaskId) {
			hasReadyWorker = true
		}
	}
	switch {
	case hasReadyWorker && outdated == 0:
		s.ReportReady()
	case hasReadyWorker:
		s.ReportNotReady(fmt.Sprintf("former workers are handing their actors over, %d left", outdated))
	case p.waited > roomPatience:
		s.ReportNotReady(noRoomReason)
	case p.storeErrorFor > 0:
		s.ReportNotReady("a worker can't use the store: " + p.storeError)
	default:
		s.ReportNotReady(startingReason)
	}
}

// reportTroubles must be called once a second.
func (p *scheduler) reportTroubles(s *framework.Session, hasCurrentWorker bool) {
	if p.waited++; hasCurrentWorker || p.pause > 0 || !p.subscribed {
		p.waited = 0
	}
	p.storeErrorFor = max(0, p.storeErrorFor-1)
	found := p.troubles()
	if trouble.Same(found, p.reported) {
		return
	}
	for _, one := range found {
		s.Log().Warn().Msg(one.Text)
	}
	p.reported = found
	s.ReportFurtherTroubles(found...)
}

func (p *scheduler) troubles() (found []*trouble.Trouble) {
	add := func(kind string, severity trouble.Severity, text string) *trouble.Trouble {
		found = append(found, &trouble.Trouble{Kind: kind, Severity: severity, Text: text})
		return found[len(found)-1]
	}
	switch {
	case p.waited <= roomPatience:
	case p.workers.Len() > 0:
		add("named_waits", trouble.Severity_WARNING, "the named actors still run their former build; "+noRoomReason)
	default:
		add("named_waits", trouble.Severity_CRITICAL, "the named actors don't run; "+noRoomReason)
	}
	if p.storeErrorFor > 0 {
		add("named_store_fails", trouble.Severity_CRITICAL, "a worker of named actors can't use the store").Quote(p.storeError, "")
	}
	if reason := p.ledger.Full(); reason != "" {
		add("named_store_full", trouble.Severity_CRITICAL, "the states of named actors can't grow: "+reason)
	}
	return found
}
