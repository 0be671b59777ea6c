// Package keepalive keeps a number of instances of a command running. It is the smallest useful framework for
// long-running tasks.
package keepalive

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A terminated command is restarted after one second. The delay doubles each time the command ends within a minute.
const (
	minDelay = time.Second
	maxDelay = time.Minute
)

// Keeper is the scheduler.
type Keeper struct {
	command, resources string
	wanted             int

	started int // number of instances ever launched, used to name them
	running map[string]time.Time
	delayed int // instances that wait for their restart delay
	delay   time.Duration
}

// New keeps n instances of the command running.
func New(command, resources string, n int) *Keeper {
	return &Keeper{command: command, resources: resources, wanted: n, running: map[string]time.Time{}, delay: minDelay}
}

func (k *Keeper) missing() int { return k.wanted - len(k.running) - k.delayed }

// Offers launches missing instances, and suppresses offers if none are missing.
func (k *Keeper) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		var tasks []*mesos.TaskInfo
		for i := range k.missing() {
			id := fmt.Sprintf("instance-%d-%d", s.Now().UnixMilli(), k.started+i)
			tasks = append(tasks, framework.Command(id, k.command, k.resources))
		}
		tasks, _ = framework.Fill(offer, tasks)
		if len(tasks) == 0 {
			s.Decline(offer)
			continue
		}
		for _, task := range tasks {
			k.running[task.GetTaskId().GetValue()] = s.Now()
		}
		k.started += len(tasks)
		s.Launch(offer, tasks...)
	}
	if k.missing() == 0 {
		s.Suppress()
	}
}

// Update registers instances from an earlier run of this framework, and handles terminated instances.
func (k *Keeper) Update(s *framework.Session, status *mesos.TaskStatus) {
	id := status.GetTaskId().GetValue()
	since, known := k.running[id]
	if !status.GetState().IsTerminal() {
		if !known && k.missing() > 0 {
			k.running[id] = s.Now()
		} else if !known {
			s.Kill(id)
		}
		return
	}
	if !known {
		return
	}
	delete(k.running, id)
	if s.Now().Sub(since) > maxDelay {
		k.delay = minDelay
	}
	k.delayed++
	s.After(k.delay, &emptypb.Empty{})
	k.delay = min(2*k.delay, maxDelay)
}

// Receive ends the restart delay of one instance.
func (k *Keeper) Receive(s *framework.Session, _ actors.Message) {
	k.delayed--
	s.Revive()
}
