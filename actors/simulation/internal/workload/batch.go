package workload

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	// launchPatience is how long a task can go without any update before it is killed, since the master always answers
	// a kill.
	launchPatience = 5 * time.Minute
	// runPatience is how much longer than expected an attempt may run.
	runPatience = 5 * time.Minute
	// absencePatience is how long a task's agent can be unreachable before the task is replaced.
	absencePatience = 10 * time.Minute
	// Failed jobs are launched again after a delay, which increases with each attempt since the cause may persist.
	retryPause   = 10 * time.Second
	longestPause = 2 * time.Minute
)

// batch is a scheduler that must complete a number of jobs.
type batch struct {
	ledger *Ledger
	jobs   []*job
	tries  map[string]*try // by task
	// open contains the attempts with active tasks, in launch order.
	open     []*try
	finished int
	// reconciles: the scheduler regularly reconciles all its tasks without a specific reason.
	reconciles bool
	looks      int
}

func newBatch(ledger *Ledger, jobs []*job, reconciles bool) *batch {
	return &batch{ledger: ledger, jobs: jobs, tries: map[string]*try{}, reconciles: reconciles}
}

// subscribed implements behavior. After a restart, a framework knows its tasks from its database.
func (b *batch) subscribed(s *framework.Session) {
	for _, t := range b.open {
		for _, id := range t.tasks {
			if !b.ledger.Entry(id).Ended() {
				s.Adopt(id, t.agent)
			}
		}
	}
	demand(s, len(b.waiting(b.ledger.now(s))) > 0)
}

// removed implements behavior. All tasks with the former framework ID were killed without updates.
func (b *batch) removed() {
	for _, t := range b.open {
		t.job.current = nil
	}
	b.open = nil
}

// waiting returns the jobs to launch now.
func (b *batch) waiting(now time.Time) []*job {
	var waiting []*job
	for _, j := range b.jobs {
		if j.finished == 0 && j.current == nil && !now.Before(j.notBefore) {
			waiting = append(waiting, j)
		}
	}
	return waiting
}

// demand requests offers if there is something to launch, and suppresses them otherwise.
func demand(s *framework.Session, any bool) {
	if any {
		s.Revive()
	} else {
		s.Suppress()
	}
}

// Offers implements behavior.
func (b *batch) Offers(s *framework.Session, offers []*mesos.Offer) {
	waiting := b.waiting(b.ledger.now(s))
	var unwanted []*mesos.Offer
	for _, offer := range offers {
		launched := 0
		if len(waiting) > 0 {
			if waiting[0].size > 1 {
				launched = b.launchGroup(s, offer, waiting[0])
			} else {
				launched = b.launchTasks(s, offer, waiting)
			}
		}
		if launched == 0 {
			unwanted = append(unwanted, offer)
		}
		waiting = waiting[launched:]
	}
	s.Decline(unwanted...)
	if len(waiting) == 0 {
		s.Suppress()
	}
}

// launchTasks launches single tasks on the offer, and returns the number of jobs.
func (b *batch) launchTasks(s *framework.Session, offer *mesos.Offer, waiting []*job) int {
	room := resources.New(offer.GetResources()...).Unallocate()
	var infos []*mesos.TaskInfo
	for _, j := range waiting {
		info := j.taskInfos()[0]
		need := resources.New(info.GetResources()...)
		if !room.Contains(need) {
			break
		}
		room = room.Subtract(need)
		infos = append(infos, info)
	}
	if len(infos) > 0 {
		for i, info := range infos {
			b.enter(s, waiting[i], offer, []*mesos.TaskInfo{info})
		}
		s.Launch(offer, infos...)
	}
	return len(infos)
}

// executorResources are the resources of a default executor.
const executorResources = "cpus:0.1;mem:32;disk:32"

func (b *batch) launchGroup(s *framework.Session, offer *mesos.Offer, j *job) int {
	infos := j.taskInfos()
	need := framework.MustParse(executorResources)
	for _, info := range infos {
		need = need.Add(resources.New(info.GetResources()...))
	}
	if !resources.New(offer.GetResources()...).Unallocate().Contains(need) {
		return 0
	}
	executor := fmt.Sprintf("%s.%d", j.name, j.tries)
	b.enter(s, j, offer, infos)
	s.LaunchGroup(offer, &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &executor}, FrameworkId: s.FrameworkID(),
		Resources: framework.MustParse(executorResources).Protos(),
	}, infos...)
	return 1
}

// enter records a launch before it is sent.
func (b *batch) enter(s *framework.Session, j *job, offer *mesos.Offer, infos []*mesos.TaskInfo) {
	t := j.begin(offer.GetAgentId(), infos, b.ledger.now(s))
	b.open = append(b.open, t)
	for _, id := range t.tasks {
		b.tries[id] = t
		b.ledger.launching(s, id, offer)
	}
}

// Update implements behavior.
func (b *batch) Update(s *framework.Session, status *mesos.TaskStatus) {
	t := b.tries[status.GetTaskId().GetValue()]
	if !b.ledger.seen(s, status) || t == nil {
		return
	}
	switch {
	case t.ended(b.ledger):
		b.close(s, t)
	case status.GetState() == mesos.TaskState_TASK_UNKNOWN:
		b.giveUp(s, t)
	case t.killing, status.GetState() == mesos.TaskState_TASK_UNREACHABLE:
		// This is repeated during the next check. The master answers a kill of an unreachable group with one update per
		// task, and killing the whole group again for each of them would cause an avalanche.
	case t.failed(b.ledger) && t.job.size > 1, t != t.job.current:
		// The remaining tasks of a failed group, or an abandoned attempt that has returned.
		b.kill(s, t)
	}
}

// close ends an attempt.
func (b *batch) close(s *framework.Session, t *try) {
	b.open = slices.DeleteFunc(b.open, func(other *try) bool { return other == t })
	if t.finished(b.ledger) {
		t.job.finished++
		if t.job.finished == 1 {
			b.finished++
		}
		if current := t.job.current; current != nil && current != t {
			b.kill(s, current)
		}
	}
	if t.job.current == t {
		t.job.current = nil
		t.job.notBefore = b.ledger.now(s).Add(min(time.Duration(t.job.tries)*retryPause, longestPause))
	}
}

// giveUp abandons an attempt so that another one can replace it. It is killed if it returns.
func (b *batch) giveUp(s *framework.Session, t *try) {
	if t.job.current == t {
		t.job.current = nil
		s.Revive()
	}
}

func (b *batch) kill(s *framework.Session, t *try) {
	t.killing = true
	for _, id := range t.tasks {
		if !b.ledger.Entry(id).Ended() {
			b.ledger.kill(s, id)
		}
	}
}

// look implements behavior.
func (b *batch) look(s *framework.Session) {
	for _, t := range b.open {
		b.lookAfter(s, t)
	}
	if b.looks++; b.reconciles && b.looks%10 == 0 {
		s.Reconcile()
	}
	if len(b.waiting(b.ledger.now(s))) > 0 {
		s.Revive()
	}
}

// lookAfter checks an active attempt, by the first of its tasks that has not ended.
func (b *batch) lookAfter(s *framework.Session, t *try) {
	active := slices.IndexFunc(t.tasks, func(id string) bool { return !b.ledger.Entry(id).Ended() })
	now, first := b.ledger.now(s), b.ledger.Entry(t.tasks[max(active, 0)])
	state := first.State()
	switch {
	case state == mesos.TaskState_TASK_UNREACHABLE || state == mesos.TaskState_TASK_UNKNOWN:
		if now.Sub(first.inStateSince()) > absencePatience {
			b.giveUp(s, t)
		}
	case t.killing,
		state == mesos.TaskState_TASK_STAGING && now.Sub(t.lastHeard(b.ledger)) > launchPatience,
		state != mesos.TaskState_TASK_STAGING && now.Sub(t.launched) > t.lasts+runPatience:
		b.kill(s, t)
	}
}

// missing implements behavior.
func (b *batch) missing() []string {
	var missing []string
	for _, j := range b.jobs {
		if j.finished > 0 {
			continue
		}
		state := "waits for an offer"
		if t := j.current; t != nil {
			state = fmt.Sprintf("try %d on agent %s: %v", t.number, t.agent.GetValue(), t.states(b.ledger))
		}
		missing = append(missing, fmt.Sprintf("job %s has not finished: %s", j.name, state))
	}
	return missing
}
