package named

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/sdk/named/internal/ledger"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

// The keys of the stored entries begin with the number of their format. The others are those of the ledger.
const (
	workerPrefix = "1/worker/"
	// externalKey exists if the app has run with its own store, and internalKey if it has run without.
	externalKey, internalKey = "1/store/external", "1/store/scheduler"
)

const (
	// gracePeriod is the time that a worker has to hand its shards over.
	gracePeriod = 30 * time.Second
	// failurePause is the number of seconds without launches after a worker has failed to start.
	failurePause = 5
)

// scheduler keeps workers running, replaces outdated ones, and is the default store.
type scheduler struct {
	framework.HeldOffers
	// configured is nil in a replay. Only Restored uses it; settings is the same value as a recorded message.
	configured *shards.Settings `image:"-"`
	settings   *shards.Settings
	server     actors.PID

	workers ordered.Map[string, *shards.Worker] // by task
	ledger  ledger.Ledger
	// unconfirmed contains the workers of an earlier run, until the master has reported their state.
	unconfirmed ordered.Map[string, bool]
	// pause is the number of seconds until the next launch.
	pause      int
	suppressed bool
	symptoms
	// subscribed means that this run has its framework's ID, without which it can't connect to the workers.
	subscribed bool
}

func (p *scheduler) Restored(s *framework.Session, entries []*local.Entry) error {
	for _, entry := range entries {
		switch {
		case entry.Key == externalKey || entry.Key == internalKey:
			if p.configured.GetTask() != nil && entry.Key != storeKey(p.configured) {
				return errors.New("the app has run with another store, and its actors would lose their states; " +
					"undo the change of the store, or run `troupe teardown` and use an empty state directory")
			}
		case strings.HasPrefix(entry.Key, workerPrefix):
			worker, err := typed.Unpack[*shards.Worker](entry.Value)
			if err != nil {
				return err
			}
			p.workers.Set(worker.TaskId, worker)
			p.unconfirmed.Set(worker.TaskId, true)
			s.Adopt(worker.TaskId, &mesos.AgentID{Value: new(worker.AgentId)})
		default:
			if err := p.ledger.Restore(entry); err != nil {
				return err
			}
		}
	}
	return nil
}

func storeKey(settings *shards.Settings) string {
	if settings.ExternalStore {
		return externalKey
	}
	return internalKey
}

func (p *scheduler) Started(s *framework.Session) {
	p.server = spawnServer(s)
	s.ReportNotReady(startingReason)
}

func (p *scheduler) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	p.subscribed, p.suppressed = true, false
	for worker := range p.workers.Values() {
		p.announce(s, worker)
		if worker.Killed { // The kill of an earlier run may be lost.
			s.Kill(worker.TaskId)
		}
	}
}

// Removed starts new workers for the stored actors after the master has removed the framework.
func (p *scheduler) Removed(s *framework.Session) {
	for id := range p.workers.All() {
		p.remove(s, id)
	}
}

func (p *scheduler) remove(s *framework.Session, id string) {
	p.workers.Delete(id)
	p.unconfirmed.Delete(id)
	s.Store(nil, []string{workerPrefix + id})
}

// current returns the agents of the workers with the current settings, and whether one of these workers is ready.
func (p *scheduler) current() (agents []string, isReady bool) {
	for worker := range p.workers.Values() {
		if worker.Revision == p.settings.GetRevision() && !worker.Killed {
			agents, isReady = append(agents, worker.AgentId), isReady || worker.Ready
		}
	}
	return agents, isReady
}

func (p *scheduler) Offers(s *framework.Session, offers []*mesos.Offer) {
	p.Add(offers...)
	for agents, _ := p.current(); len(agents) < int(p.settings.GetWorkers()) && p.pause == 0; {
		task := p.newTask("worker-" + s.NewID())
		offer := p.Place(task, func(offer *mesos.Offer) bool { return !slices.Contains(agents, offer.AgentId.GetValue()) })
		if offer == nil {
			break
		}
		worker := &shards.Worker{TaskId: task.TaskId.GetValue(), AgentId: offer.AgentId.GetValue(), Revision: p.settings.Revision}
		agents = append(agents, worker.AgentId)
		p.store(s, worker)
	}
	p.Settle(s)
}

func (p *scheduler) newTask(id string) *mesos.TaskInfo {
	task := proto.CloneOf(p.settings.Task)
	task.TaskId, task.Executor.ExecutorId = &mesos.TaskID{Value: &id}, &mesos.ExecutorID{Value: &id}
	task.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(gracePeriod))}}
	task.Data, _ = typed.Pack(&shards.Settings{Shards: p.settings.Shards, ExternalStore: p.settings.ExternalStore}) // It has no strings.
	return task
}

func (p *scheduler) store(s *framework.Session, worker *shards.Worker) {
	p.workers.Set(worker.TaskId, worker)
	s.StoreMessage(workerPrefix+worker.TaskId, worker)
}

func (p *scheduler) Update(s *framework.Session, status *mesos.TaskStatus) {
	id := status.TaskId.GetValue()
	switch worker := p.workers.Get(id); {
	case worker == nil:
		if !status.GetState().IsTerminal() {
			s.Kill(id)
		}
	case status.GetState().IsTerminal():
		if !worker.Killed {
			p.reportEnd(s, worker, status)
		}
		if !worker.Ready {
			p.pause = failurePause
		}
		p.remove(s, id)
	default:
		p.unconfirmed.Delete(id)
		if pid := framework.ExecutorPID(status); !pid.IsZero() {
			worker.Pid = pid.Text()
		}
		worker.Ready = worker.Ready || status.GetState() == mesos.TaskState_TASK_RUNNING
		p.store(s, worker)
		p.announce(s, worker)
	}
}

func (p *scheduler) announce(s *framework.Session, worker *shards.Worker) {
	if pid, _ := actors.ParsePID(worker.Pid); p.subscribed && !pid.IsZero() && !p.settings.GetExternalStore() {
		s.Send(pid, &shards.StoreAvailable{})
	}
}

func (p *scheduler) Receive(s *framework.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *shards.Settings:
		if s.Sender() == p.server && p.settings == nil {
			p.settings = msg
			s.Store([]*local.Entry{{Key: storeKey(msg), Value: []byte{1}}}, nil)
			p.tick(s)
		}
	case *shards.Sync:
		result, change := p.ledger.Sync(msg)
		if len(change.Put)+len(change.Remove) > 0 {
			s.Store(change.Put, change.Remove)
		}
		s.Reply(result)
	case *shards.GetTable:
		table := &shards.Table{}
		for worker := range p.workers.Values() {
			if p.subscribed && worker.Pid != "" && !worker.Killed {
				table.Leases = append(table.Leases, &shards.Lease{Worker: worker.Pid})
			}
		}
		s.Reply(table)
	case *shards.TickDue:
		p.tick(s)
	default:
		p.Due(s, msg)
	}
}

func (p *scheduler) tick(s *framework.Session) {
	p.ledger.Tick()
	p.pause = max(0, p.pause-1)
	for worker := range p.workers.Values() {
		p.announce(s, worker)
	}
	agents, isReady := p.current()
	if hasEnough := len(agents) >= int(p.settings.Workers); hasEnough != p.suppressed {
		if p.suppressed = hasEnough; hasEnough {
			s.Suppress()
		} else {
			s.Revive()
		}
	}
	p.reportTroubles(s, len(agents) > 0)
	p.reportReadiness(s)
	p.stopOne(s, isReady, len(agents) > int(p.settings.Workers))
	s.After(time.Second, &shards.TickDue{})
}

// stopOne kills an outdated worker, or else a surplus one, unless another one is still handing its shards over. A worker that serves stays
// until it has a successor.
func (p *scheduler) stopOne(s *framework.Session, hasSuccessor, hasSurplus bool) {
	var outdated, newest *shards.Worker
	for worker := range p.workers.Values() {
		switch {
		case worker.Killed:
			return
		case worker.Ready && !hasSuccessor:
		case worker.Revision != p.settings.Revision:
			outdated = worker
		case hasSurplus:
			newest = worker
		}
	}
	if worker := cmp.Or(outdated, newest); worker != nil {
		worker.Killed = true
		p.store(s, worker)
		s.Kill(worker.TaskId)
	}
}
