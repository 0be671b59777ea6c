package main

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/typed"
)

const (
	modelKey = "model"
	// retryInterval is the time between two attempts to reach the workers, and to get the missing shards from other ones.
	retryInterval = time.Second
)

// server is the scheduler. It stores the model after each round.
type server struct {
	framework.HeldOffers
	job     job
	model   *Model
	workers []*member
	// gradients contains those of the current round by shard; nil for a missing one.
	gradients [shards]*Gradient
	turn      int // selects the worker for the next shard
}

// member is the task of a worker.
type member struct {
	task, agent string
	pid         actors.PID // zero until it runs
	ready       bool       // it has responded, and its watch hasn't ended since
}

func (p *server) Restored(_ *framework.Session, entries []*local.Entry) (err error) {
	if len(entries) > 0 {
		p.model, err = typed.Unpack[*Model](entries[0].Value)
	}
	return err
}

func (p *server) Started(s *framework.Session) { s.After(retryInterval, &RetryDue{}) }

// Removed continues with the stored model after the master has removed the framework and its tasks.
func (p *server) Removed(*framework.Session) { p.workers = nil }

func (p *server) Offers(s *framework.Session, offers []*mesos.Offer) {
	p.Add(offers...)
	isFree := func(offer *mesos.Offer) bool {
		return !slices.ContainsFunc(p.workers, func(w *member) bool { return w.agent == offer.AgentId.GetValue() })
	}
	for len(p.workers) < p.job.workers {
		id := "worker-" + s.NewID()
		task := framework.Task{ID: id, Resources: "cpus:0.1;mem:64", Executor: id, Image: p.job.image, Command: p.job.command}
		if task.Image != "" {
			task.NetworkName = "worker"
		}
		offer := p.Place(task.Info(), isFree)
		if offer == nil {
			break
		}
		p.workers = append(p.workers, &member{task: id, agent: offer.AgentId.GetValue()})
	}
	p.Settle(s)
}

// Update also receives the workers of an earlier run, which the SDK asks the master for.
func (p *server) Update(s *framework.Session, status *mesos.TaskStatus) {
	i := slices.IndexFunc(p.workers, func(w *member) bool { return w.task == status.TaskId.GetValue() })
	if i < 0 {
		i, p.workers = len(p.workers), append(p.workers, &member{task: status.TaskId.GetValue(), agent: status.AgentId.GetValue()})
	}
	switch w := p.workers[i]; {
	case status.GetState().IsTerminal():
		p.workers = slices.Delete(p.workers, i, i+1)
	case w.pid.IsZero():
		w.pid = framework.ExecutorPID(status)
		w.greet(s)
	}
}

func (w *member) greet(s *framework.Session) {
	if !w.ready && !w.pid.IsZero() {
		s.Watch(w.pid)
		s.Send(w.pid, &Greet{})
	}
}

func (p *server) Receive(s *framework.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *Ready:
		p.setReady(s.Sender().Text(), true)
	case *local.NodeDisconnected: // It may still run, so it remains a worker until its task ends.
		p.setReady(msg.Pid, false)
	case *local.ActorTerminated:
		p.setReady(msg.Pid, false)
	case *Gradient:
		p.addGradient(s, msg)
	case *RetryDue:
		for _, w := range p.workers {
			w.greet(s)
		}
		p.assign(s)
		s.After(retryInterval, msg)
	default:
		p.Due(s, msg)
	}
}

func (p *server) setReady(pid string, ready bool) {
	for _, w := range p.workers {
		if w.pid.Text() == pid {
			w.ready = ready
		}
	}
}

// assign sends the missing shards of the round to the ready workers. A repeated shard has the same gradient, and counts once.
func (p *server) assign(s *framework.Session) {
	if int(p.model.Round) >= p.job.rounds {
		s.Finish(summary(p.model), nil)
		return
	}
	ready := slices.DeleteFunc(slices.Clone(p.workers), func(w *member) bool { return !w.ready })
	for shard, received := range p.gradients {
		if received == nil && len(ready) > 0 {
			p.turn++
			s.Send(ready[p.turn%len(ready)].pid, &Compute{Model: p.model, Shard: uint32(shard)})
		}
	}
}

func (p *server) addGradient(s *framework.Session, received *Gradient) {
	if received.Round != p.model.Round {
		return
	}
	if p.gradients[received.Shard] = received; !slices.Contains(p.gradients[:], nil) {
		p.model, p.gradients = next(p.model, p.gradients[:]), [shards]*Gradient{}
		s.StoreMessage(modelKey, p.model)
		p.assign(s)
	}
}
