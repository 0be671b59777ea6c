// Package batch runs a list of commands, as many at a time as the cluster can run, and retries those that fail.
package batch

import (
	"fmt"

	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Batch is the scheduler.
type Batch struct {
	commands  []string
	resources string
	retries   int

	waiting  []*mesos.TaskInfo
	attempts map[string]attempt
	finished int
	failed   []string
}

// attempt is one attempt to run a command.
type attempt struct{ command, number int }

// New runs the commands, each up to 1+retries times.
func New(commands []string, resources string, retries int) *Batch {
	b := &Batch{commands: commands, resources: resources, retries: retries, attempts: map[string]attempt{}}
	for i := range commands {
		b.add(attempt{command: i})
	}
	return b
}

func (b *Batch) add(a attempt) {
	id := fmt.Sprintf("command-%d.%d", a.command, a.number)
	b.attempts[id] = a
	b.waiting = append(b.waiting, framework.Command(id, b.commands[a.command], b.resources))
}

// Offers launches waiting commands on the offers, and suppresses offers if none are waiting.
func (b *Batch) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		taken, left := framework.Fill(offer, b.waiting)
		if b.waiting = left; len(taken) == 0 {
			s.Decline(offer)
			continue
		}
		s.Launch(offer, taken...)
	}
	if len(b.waiting) == 0 {
		s.Suppress()
	}
}

// Update counts finished commands and retries failed ones.
func (b *Batch) Update(s *framework.Session, status *mesos.TaskStatus) {
	id := status.GetTaskId().GetValue()
	tried, ours := b.attempts[id]
	if !ours || !status.GetState().IsTerminal() {
		return
	}
	switch {
	case status.GetState() == mesos.TaskState_TASK_FINISHED:
		b.finished++
	case tried.number < b.retries:
		b.add(attempt{tried.command, tried.number + 1})
		s.Revive()
	default:
		b.failed = append(b.failed, fmt.Sprintf("%q: %s", b.commands[tried.command], status.GetMessage()))
	}
	b.finishIfDone(s)
}

func (b *Batch) finishIfDone(s *framework.Session) {
	if b.finished+len(b.failed) < len(b.commands) {
		return
	}
	var err error
	if len(b.failed) > 0 {
		err = fmt.Errorf("%d of %d commands failed, the first %s", len(b.failed), len(b.commands), b.failed[0])
	}
	s.Finish(fmt.Sprintf("%d commands finished", b.finished), err)
}
