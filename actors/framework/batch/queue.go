// Package batch is the queue behind `troupe batch`. It runs jobs, arrays and gangs on the resources that services leave free.
//
// The queue uses only the public SDK. Clients send it the messages of messages/batch/call.proto. It guarantees:
//
//   - A job whose submission was answered is never lost.
//   - An item whose success was stored never runs again.
//   - An attempt whose programs have exited with status 0 by themselves succeeds, if that is reported before the item ends or starts again.
//   - The tasks of a gang are launched in one turn, and the end of one of them without success ends the others.
//   - An attempt that the cluster interrupts costs no retry.
//   - On the hosts' file system, an attempt starts only after the previous one has ended, its unreachable host has had the time to stop it,
//     or an operator has marked that host as gone. The same holds for dependent jobs, also after a cancellation.
//
// Items of an array that wait, or have succeeded at their first attempt, take neither memory nor time.
package batch

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// Kind is the kind of the queue in recordings.
const Kind actors.Kind = pb.Service

// Config contains the settings of a queue.
type Config struct {
	// Retention is how long a job is kept after its end.
	Retention time.Duration
	// Refuse is how long unsuitable offers are declined.
	Refuse time.Duration
	// PublishReferences tells the master which images, secrets and volumes the jobs need.
	PublishReferences bool `json:",omitempty"`
}

// queue is the scheduler.
type queue struct {
	journal.Journal
	config              Config
	restored, connected bool

	lastID, usedNumbers uint32

	jobs  ordered.Map[uint32, *job] // in the order of their IDs
	ended ordered.Map[uint32, *job] // in the order of their ends
	dirty ordered.Map[uint32, *job] // changed in this turn
	byKey map[string]*job           // see submissionKey
	alike map[string]*alikeJobs     // see referencesOf
	// attempts contains the running items, by pb.AttemptID.
	attempts ordered.Map[string, attempt]
	// stored is the size of the jobs in each group, including its subgroups.
	stored map[string]int
	// running is the sum of job.weight for the attempts in each role.
	running map[string]int
	// used is the size of these attempts.
	used map[string]size

	// resuming means that a backup was just restored. paused contains the IDs of its jobs that must still wait.
	resuming bool
	paused   []uint32
	// orphans contains the jobs of the tasks that were launched after that backup, by task ID. orphanEnds has the same keys.
	orphans    ordered.Map[string, *job]
	orphanEnds framework.Deadlines

	roles ordered.Map[string, *role]
	// rolesChanged means that the master may not know the current roles.
	rolesChanged bool
	capacity     *pb.Capacity
	total        size                   // of the capacity
	sightings    map[string]sighting    // by the ID of the agent
	versions     *local.ClusterVersions // with the quotas
	network      network
	// services contains what other frameworks use on each agent, and lastEnds when an attempt has recently ended there.
	services map[string]size
	lastEnds map[string]float64

	// kills and losses have the keys of attempts, and gatherings those of roles.
	kills, losses, gatherings, chores framework.Deadlines
	demands                           framework.Demands
	troubles                          framework.TroubleWatch
	counters                          map[string]int64
}

// Keys of queue.chores.
const (
	sweepChore     = "sweep"
	repairChore    = "repair"
	resumeChore    = "resume"
	resumeAllChore = "resume all"
)

// New returns a queue. Its framework needs the capabilities MULTI_ROLE, PARTITION_AWARE and TASK_KILLING_STATE.
func New(config Config) framework.Scheduler {
	return &queue{
		config: config, byKey: map[string]*job{}, stored: map[string]int{}, running: map[string]int{}, counters: map[string]int64{},
		used: map[string]size{}, alike: map[string]*alikeJobs{},
		kills: framework.Deadlines{Name: "kills"}, losses: framework.Deadlines{Name: "losses"}, orphanEnds: framework.Deadlines{Name: "orphans"},
		lastEnds: map[string]float64{}, sightings: map[string]sighting{},
		gatherings: framework.Deadlines{Name: "gatherings"}, chores: framework.Deadlines{Name: "chores"},
	}
}

// Kind implements framework.Configured.
func (q *queue) Kind() actors.Kind { return Kind }

// Config implements framework.Configured.
func (q *queue) Config() string { return framework.ConfigText(q.config) }

// Subscribed implements framework.Subscribing.
func (q *queue) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	q.connected, q.rolesChanged = true, true
	q.troubles.Begin(s)
	q.network.ask(s)
	if q.resuming {
		q.chores.Set(s, resumeChore, resumeDelay)
		q.chores.Set(s, resumeAllChore, framework.HostTaskTimeout)
	}
	for id, a := range q.attempts.All() {
		for rank, task := range a.item().Tasks {
			if !task.Ended {
				s.Adopt(pb.TaskID(id, rank), &mesos.AgentID{Value: new(task.AgentId)})
			}
		}
	}
	q.settle(s)
}

// Disconnected implements framework.Disconnecting.
func (q *queue) Disconnected(*framework.Session, string) {
	q.connected = false
	for r := range q.roles.Values() {
		r.offers = nil
	}
}

// Removed implements framework.Outliving.
func (q *queue) Removed(s *framework.Session) {
	for a := range q.attempts.Values() {
		a.decide(pb.Outcome_INTERRUPTION, "the master has removed the queue's framework")
		for _, task := range a.item().Tasks {
			task.Ended = true
		}
		q.advance(s, a)
	}
	for task := range q.orphans.All() {
		q.orphanEnds.Set(s, task, reuseDelay)
	}
	q.settle(s)
}

// Refused implements framework.Refusing. The call may have been a launch, a kill or a change of the roles.
func (q *queue) Refused(s *framework.Session, call schedulerv1.Call_Type, reason string) {
	if call == schedulerv1.Call_UPDATE_FRAMEWORK {
		q.dropRefusedRoles(s, reason)
	}
	if call != schedulerv1.Call_ACKNOWLEDGE && !q.chores.Has(repairChore) {
		q.chores.Set(s, repairChore, time.Second)
	}
}

// Receive implements framework.Receiving.
func (q *queue) Receive(s *framework.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.ClusterVersions:
		q.versions = msg
	case *pb.Capacity:
		q.setCapacity(s, msg)
	case *wire.NetworkJoined:
		q.networkJoined(msg)
	case *local.DeadlineDue:
		q.due(s, msg)
	case *pb.Submit, *pb.ChangeJob, *pb.FindJob, *pb.FindJobs, *pb.FindMetrics:
		s.Reply(q.request(s, msg))
	}
	q.settle(s)
}

func (q *queue) due(s *framework.Session, msg *local.DeadlineDue) {
	if id, due := q.kills.Due(msg); due {
		q.killDue(s, q.attempts.Get(id))
	} else if id, due := q.losses.Due(msg); due {
		q.lossDue(s, q.attempts.Get(id))
	} else if task, due := q.orphanEnds.Due(msg); due {
		q.forgetOrphan(s, task)
	} else if name, due := q.gatherings.Due(msg); due {
		q.place(s, q.roles.Get(name), false)
	} else if q.demands.Due(msg) {
		q.demands.Report(s, q.listDemands())
	} else if chore, _ := q.chores.Due(msg); chore == repairChore {
		q.rolesChanged = true
		s.Reconcile()
	} else if (chore == resumeChore || chore == resumeAllChore) && q.connected {
		q.resume(s, chore == resumeAllChore)
	} else if chore == sweepChore {
		q.expire(s)
		q.sweepRoles()
		q.network.ask(s)
		q.troubles.Report(s, append(q.findTroubles(s), q.recentEnds(s)...))
	}
}

// sweepInterval is the time between two checks for expired jobs and for problems.
const sweepInterval = 5 * time.Second

// settle ends every turn.
func (q *queue) settle(s *framework.Session) {
	q.reviewJobs(s)
	q.Write(s)
	q.demands.Watch(s, q.requestOffers(s))
	if q.jobs.Len() > 0 && !q.chores.Has(sweepChore) {
		q.chores.Set(s, sweepChore, sweepInterval)
	}
}

// now returns the time in the format of the messages.
func now(s *framework.Session) float64 { return float64(s.Now().UnixMilli()) / 1000 }

func since(s *framework.Session, then float64) time.Duration { return seconds(now(s) - then) }

func seconds[N uint32 | float64](n N) time.Duration {
	return time.Duration(float64(n) * float64(time.Second))
}
