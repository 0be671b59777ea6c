// Package chronos contains the scheduler for Chronos' API, which runs jobs on a schedule. A job is a command with a
// schedule, or with parent jobs after which it runs. Package cluster/api/chronos converts HTTP requests to the messages
// of messages/chronos/call.proto.
//
// The next run of a job depends only on its stored state and the time (job.wish). It can be due according to the
// schedule, or requested manually, by the success of a parent, or as a retry. Every turn ends by checking the changed
// jobs. Those with a due run wait for an offer, and the others are checked again at their next time (agenda). The
// result is therefore the same whether the master was unavailable, the clock changed, or the process restarted.
//
// A run is launched after its launch and the next position in the schedule are durable (journal). A restarted scheduler
// therefore neither repeats nor loses it. A run without any status update has not started, and is launched again.
package chronos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/membership"
	"github.com/troupe-project/troupe/actors/framework/internal/orphans"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// Chronos is the scheduler. Create it with New.
type Chronos struct {
	config Config

	restored  bool
	connected bool // to the master
	drill     bool // see keyDrill
	jobs      map[string]*job
	children  map[string]map[string]bool   // names, by name of the parent
	runs      map[string]*job              // by task ID
	doomed    ordered.Map[string, *pb.Run] // unneeded runs that must be killed, by task ID
	dirty     ordered.Map[string, bool]    `image:"own"` // jobs changed in this turn
	waiting   ordered.Map[string, bool]    `image:"own"` // jobs that wait for an offer
	agenda    agenda
	revisions ordered.Map[string, []*pb.RevisionRecord] // by group
	volumes   namedVolumes
	levels    ordered.Map[string, int32] // stored under keyLevel, by job
	clock     int64                      // time of the previous turn, in milliseconds since 1970
	journal   journal.Journal
	counts    map[string]int64 // for /metrics, since this instance became the leader
	// more: more jobs are waiting than at the last request for offers. suppressed: the master sends no offers.
	more, suppressed bool
	lostCalls        framework.LostCalls
	// groupRoles are the subscribed roles in addition to Config.Role. rolesLost: their last change may not have reached the master.
	groupRoles []string
	rolesLost  bool
	// takenOver is the time at which jobs were imported from another program, in milliseconds since 1970; 0 if never.
	// learning: its active runs are not known yet.
	takenOver int64
	learning  bool

	// taken contains the published steps that it has taken, by ID. unreported contains the IDs of those whose results are still to be sent.
	taken      ordered.Map[string, *references.Step]
	unreported ordered.Map[string, bool]

	network  membership.Link
	demands  framework.Demands
	troubles framework.TroubleWatch
	orphans  orphans.Tasks
	outdated []string // names of jobs that break a current rule; see audit.go
	changed  bool     // something has changed since the last check for problems
	// versions are those of the cluster's nodes. They are nil in simulations and offline plans, which allow all features.
	versions *local.ClusterVersions
	// caller is the sender of the request that is being handled; nil between turns. See access.go.
	caller *local.Caller
}

// Config contains the settings of a Chronos scheduler. The zero value is valid.
type Config struct {
	// Role is the role whose reserved resources are used in addition to unreserved ones; the default is "*".
	Role string
	// User is the default user for jobs; empty means the framework's user.
	User string
	// CPUs, Mem and Disk are the default resources of a job; 0 means 0.1 CPUs, 128 MB and 256 MB.
	CPUs, Mem, Disk float64
	// Retry is the delay before a failed job is retried; 0 means one minute.
	Retry time.Duration
	// DisableAfter is the number of consecutive failures after which a job is disabled; 0 means never.
	DisableAfter int32
	// Refuse is how long unsuitable offers are declined; 0 means 5 s.
	Refuse time.Duration
	// Notify enables messages to the Notifier when jobs fail, are disabled or are deleted.
	Notify bool
	// Cluster is a prefix for notifications, to distinguish several clusters; it can be empty.
	Cluster string
	// History is the number of finished runs to keep for each job; 0 means 10.
	History int
	// MinUnreachableTime is how long a run must be unreachable before the next one may replace it.
	MinUnreachableTime time.Duration `json:",omitempty"`
	// PublishReferences tells the master which images, secrets and volumes the jobs need.
	PublishReferences bool `json:",omitempty"`
	// Reclaim makes the master stop batch tasks for tasks that find no room.
	Reclaim bool `json:",omitempty"`
}

// New returns a scheduler without jobs.
func New(config Config) *Chronos {
	config.Role = cmp.Or(config.Role, "*")
	config.CPUs = cmp.Or(config.CPUs, 0.1)
	config.Mem = cmp.Or(config.Mem, 128)
	config.Disk = cmp.Or(config.Disk, 256)
	config.Retry = cmp.Or(config.Retry, time.Minute)
	config.Refuse = cmp.Or(config.Refuse, 5*time.Second)
	config.History = cmp.Or(config.History, 10)
	return &Chronos{config: config, jobs: map[string]*job{}, children: map[string]map[string]bool{}, runs: map[string]*job{}, counts: map[string]int64{}}
}

// Subscribed asks the master about every run, and kills unneeded runs again.
func (c *Chronos) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	c.connected, c.suppressed = true, false
	c.rolesLost = len(c.groupRoles) > 0 // They may have changed while the subscription was pending.
	c.troubles.Begin(s)
	c.network.Subscribed(s)
	c.volumes.link.Subscribed()
	if c.learning {
		s.After(learningTime, &pb.LaunchDue{})
	}
	for _, name := range sortedKeys(c.jobs) {
		j := c.jobs[name]
		for _, run := range j.record.Runs {
			if run.Unreachable == 0 && j.unheard[run.TaskId] == 0 {
				j.unheard[run.TaskId] = s.Now().UnixMilli()
				c.dirty.Set(name, true)
			}
			s.Adopt(run.TaskId, &mesos.AgentID{Value: new(run.AgentId)})
			if run.Killed {
				s.Kill(run.TaskId)
			}
		}
	}
	for id, run := range c.doomed.All() {
		s.Adopt(id, &mesos.AgentID{Value: new(run.AgentId)})
		s.Kill(id)
	}
	c.settle(s)
}

// Receive handles API requests and the scheduler's own timers.
func (c *Chronos) Receive(s *framework.Session, msg actors.Message) {
	if versions, ok := msg.(*local.ClusterVersions); ok {
		if version.OperationSteps.Check(versions) == nil {
			s.WatchRevisions()
		}
		if c.versions = versions; c.restored && c.levels.Len() > 0 {
			c.more, c.changed = true, true // Declined offers can suit now, and quotas may have changed.
			c.settle(s)
		}
		return
	}
	if !c.restored {
		s.Reply(&pb.Refused{Status: unavailable, Message: "Chronos is still loading its state; try again in a moment"})
		return
	}
	c.caller = rights.CallerOf(msg)
	if refused := c.authorize(msg); refused != nil {
		msg = nil
		s.Reply(refused)
	}
	switch msg := msg.(type) {
	case *pb.PutJob:
		c.answer(s, c.overriding(msg.Job.GetName(), func() *pb.Refused { return c.putJob(s, msg) }))
	case *pb.PlanJobs:
		s.Reply(&pb.JobsPlanned{Jobs: c.planned(s, msg.Jobs)})
	case *pb.DeleteJob:
		c.answer(s, c.overriding(msg.Name, func() *pb.Refused { return c.deleteJob(s, msg) }))
	case *pb.ChangeGroup:
		c.changed = true
		c.journal.Answer(s, c.changeGroup(s, msg))
	case *pb.PrepareRevision:
		c.journal.Answer(s, c.prepareRevision(s, msg))
	case *marathonpb.FindHistory:
		s.Reply(c.storedHistory(msg.Group))
	case *marathonpb.DeleteHistory:
		c.deleteHistory(s, msg.Group)
	case *pb.FindRevision:
		s.Reply(c.findRevision(msg))
	case *pb.RunJob:
		c.answer(s, c.runJob(s, msg))
	case *pb.MarkSuccess:
		c.answer(s, c.markSuccess(s, msg))
	case *pb.KillRuns:
		c.answer(s, c.killRuns(s, msg))
	case *pb.AddProgress:
		c.answer(s, c.addProgress(msg))
	case *pb.FindJobs:
		c.findJobs(s, msg)
	case *pb.FindMetrics:
		c.findMetrics(s)
	case *pb.JobsDue:
		c.jobsDue(s, msg)
	case *wire.VolumesSynced, *local.SyncVolumesDue:
		c.volumesSynced(s, c.volumes.link.Receive(s, msg))
	case *pb.AskDue:
		c.askDue(s)
	case *pb.LaunchDue:
		c.learning, c.more = false, true // All active runs are known now.
	case *pb.TroublesDue:
		c.troubles.Report(s, append(c.findTroubles(s), c.recentRuns(s.Now())...))
	case *wire.NetworkJoined, *local.JoinNetworkDue:
		c.more = c.network.Receive(s, msg) || c.more
	case *local.DeadlineDue:
		if c.demands.Due(msg) {
			c.reportDemands(s)
		}
	case *pb.KillDue:
		c.killDue(s, msg)
	}
	c.caller = nil
	c.settle(s)
}

// answer confirms a change once it is durable, or returns the reason why it was rejected.
func (c *Chronos) answer(s *framework.Session, refused *pb.Refused) {
	c.changed = true
	var answer proto.Message = &pb.Done{}
	if refused != nil {
		answer = refused
	}
	c.journal.Answer(s, answer)
}

// settle ends every turn: it processes changed jobs, stores them, and requests offers while jobs are waiting.
func (c *Chronos) settle(s *framework.Session) {
	c.watchClock(s.Now().UnixMilli())
	for c.dirty.Len() > 0 {
		name, _, _ := c.dirty.Oldest()
		c.dirty.Delete(name)
		c.changed = true
		if j := c.jobs[name]; j != nil {
			c.review(s, j)
		}
	}
	c.journal.Write(s)
	c.reportSteps(s)
	c.network.Send(s)
	c.volumes.link.Send(s, c.claimVolumes)
	c.setTimer(s)
	c.wantOffers(s)
	c.demands.Watch(s, c.config.Reclaim && c.waiting.Len() > 0)
	c.troubles.Await(s, c.changed, &pb.TroublesDue{})
}

// wantOffers tells the master whether offers are needed.
func (c *Chronos) wantOffers(s *framework.Session) {
	if s.FrameworkID() == nil {
		return
	}
	c.reviewRoles(s)
	idle := c.waiting.Len() == 0 || c.learning
	switch {
	case idle && !c.suppressed:
		s.Suppress()
	case !idle && (c.more || c.suppressed): // Offers that were declined for other jobs may suit this one.
		s.Revive()
	}
	c.more, c.suppressed = false, idle
}

// Kind is the kind of these schedulers in recordings.
const Kind actors.Kind = "chronos"

// Spec creates these schedulers from their recorded configuration.
func Spec() actors.Spec {
	return framework.SpecOf(func(config Config) framework.Scheduler { return New(config) })
}

// Kind implements framework.Configured.
func (c *Chronos) Kind() actors.Kind { return Kind }

// Config implements framework.Configured.
func (c *Chronos) Config() string { return framework.ConfigText(c.config) }

// HTTP status codes of errors. Chronos doesn't use 404: a request for an unknown job is a bad request.
const (
	badRequest  = 400
	unavailable = 503
)

func refuse(format string, args ...any) *pb.Refused {
	return &pb.Refused{Status: badRequest, Message: fmt.Sprintf(format, args...)}
}

func noSuchJob(name string) *pb.Refused {
	return &pb.Refused{Status: badRequest, Message: "Job '" + name + "' not found", Code: calls.CodeNotFound}
}

func sortedKeys[V any](of map[string]V) []string { return slices.Sorted(maps.Keys(of)) }

// Refused is called for calls that the master rejected.
func (c *Chronos) Refused(s *framework.Session, call schedulerv1.Call_Type, _ string) {
	c.lostCalls.Refused(s, call, &pb.AskDue{})
}

// askDue asks the master about active runs, and tells it again whether offers are needed.
func (c *Chronos) askDue(s *framework.Session) {
	c.lostCalls.Due()
	c.more, c.suppressed, c.rolesLost = true, false, len(c.groupRoles) > 0
	s.Reconcile()
}

// Restored loads the stored state.
func (c *Chronos) Restored(s *framework.Session, entries []*local.Entry) error {
	var former []*pb.Job
	for _, entry := range entries {
		job, err := c.restore(s, entry)
		if err != nil {
			return fmt.Errorf("%s: %w", entry.Key, err)
		}
		if job != nil {
			former = append(former, job)
		}
	}
	c.migrate(s)
	c.takeOver(s, former)
	for _, name := range sortedKeys(c.jobs) {
		j := c.jobs[name]
		c.link(j)
		if len(audit(j.record)) > 0 {
			c.outdated = append(c.outdated, name)
		}
		c.dirty.Set(name, true)
		for _, run := range j.record.Runs {
			c.runs[run.TaskId] = j
			if run.Unreachable != 0 { // Its agent may have returned in the meantime.
				j.unheard[run.TaskId] = s.Now().UnixMilli()
			}
			if run.Killed {
				s.After(killRetryDelay, &pb.KillDue{TaskId: run.TaskId})
			}
		}
	}
	c.clockSetBack(s.Now().UnixMilli()) // The clock may have been set back in the meantime.
	c.restoreReferences(s)
	c.restored = true
	c.settle(s)
	return nil
}

// keyDrill marks a state from `troupe restore --kit --drill`. Its jobs have the real credentials, so they stay disabled.
const keyDrill = "chronos/drill"

// restore loads an entry. It returns jobs of the original Chronos.
func (c *Chronos) restore(s *framework.Session, entry *local.Entry) (former *pb.Job, err error) {
	decodes := func(into proto.Message) bool {
		err = codec.UnmarshalWire(entry.Value, into)
		return err == nil
	}
	switch {
	case strings.HasPrefix(entry.Key, KeyFormer):
		former = &pb.Job{}
		decodes(former)
	case strings.HasPrefix(entry.Key, keyJob):
		if j := newJob(&pb.JobRecord{}); decodes(j.record) {
			c.jobs[j.name()] = j
		}
	case strings.HasPrefix(entry.Key, keyLevel):
		if level := (&wrapperspb.Int32Value{}); decodes(level) {
			err = c.restoreLevel(strings.TrimPrefix(entry.Key, keyLevel), level.Value)
		}
	case strings.HasPrefix(entry.Key, keyRevision):
		if r := (&pb.RevisionRecord{}); decodes(r) {
			err = c.restoreRevision(s, r)
		}
	case entry.Key == keyDrill:
		c.drill = true
	case strings.HasPrefix(entry.Key, keyDoomed):
		if run := (&pb.Run{}); decodes(run) {
			c.doomed.Set(run.TaskId, run)
		}
	case entry.Key == KeyTakeover:
		takeover := &pb.Takeover{}
		decodes(takeover)
		c.takenOver = takeover.At
	default:
		err = fmt.Errorf("unknown type of entry; it was written by a newer version")
	}
	return former, err
}
