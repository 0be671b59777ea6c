package main

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// worker has no state that matters, so any other one can replace it.
type worker struct {
	delay  time.Duration
	server actors.PID
}

func (*worker) Launch(s *custom.Session, task *mesos.TaskInfo) {
	s.Update(task.TaskId.GetValue(), mesos.TaskState_TASK_RUNNING, "")
}

func (*worker) Kill(s *custom.Session, id string, _ time.Duration) {
	s.Update(id, mesos.TaskState_TASK_KILLED, "")
}

func (w *worker) Receive(s *custom.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *Greet:
		s.Reply(&Ready{})
	case *Compute:
		w.server = s.Sender()
		s.After(w.delay, gradient(msg.Model, msg.Shard))
	case *Gradient:
		s.Send(w.server, msg)
	}
}
