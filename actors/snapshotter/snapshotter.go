// Package snapshotter contains the actor of a leading master that decides when volumes, host paths and the masters' state are
// saved, and which snapshots are removed.
//
// The repository is the truth. The snapshotter reads its snapshots at the start of a term, and compares them with the schedules
// (plan.go). The registry contains the settings, the times of the last prune and check (storage.go), and the restores in
// progress (restores.go). Work waits in one queue (queue.go). An adapter passes each job to an agent, which stops it when the term ends.
//
// Guarantees:
//   - A job that removes or checks data runs alone. A restore cancels it, and waits for no other job.
//   - An agent runs one backup at a time, and so does a group.
//   - A backup saves the generations that are current at its start.
//   - New snapshots are read back while the repository may be damaged: after damage was found or a used repository was adopted,
//     until a check has read all data.
//   - Nothing is removed after another cluster has taken over the repository. No prune starts if the list of snapshots is old or
//     incomplete, or the repository may be damaged or has lost snapshots (prune.go). retention.go lists what a prune never removes.
//   - A state is removed only when no snapshot names it.
package snapshotter

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Kind is the kind of the actor, and its name in a node.
const Kind = "snapshotter"

const (
	tickInterval     = time.Second
	rollbackInterval = 2 * time.Second
	surveyInterval   = 30 * time.Second
)

// Snapshotter is the actor's state. Its durations are values of uptime, so a change of the clock doesn't affect them.
type Snapshotter struct {
	registrar, runner actors.PID
	storage           storage
	// abandoning means that jobs from before a panic may still be running.
	abandoning bool

	// uptime is the sum of all intervals between ticks. It grows only after a setup.
	uptime time.Duration
	// survey is the last response of the runner, with the host paths among its volumes; nil before the first one.
	survey *snapshots.Surveyed
	// surveyFailed is the time since 1970 from which the volumes are unknown; 0 if they are known.
	surveyFailed int64

	reminder reminder

	catalog catalog
	// adopted means that a setup in this term has chosen the repository, which hasn't been read since.
	adopted bool
	// stateAttempted is the end of the last attempt to save the state, and stateSerial the serial number at its start.
	stateAttempted time.Duration
	stateSerial    uint64

	// jobs are ordered by their serial numbers.
	jobs     []*job
	serial   uint64
	requests ordered.Map[uint64, *request]
	// restoreEnded is the end of the last job that has filled a volume.
	restoreEnded time.Duration
	// failures contains the last failure of each volume, and of the other subjects.
	failures ordered.Map[string, *failure]
	// helper selects the agent for jobs without a volume. It advances when one of them fails.
	helper int
}

// New returns a snapshotter.
func New(config *snapshots.SnapshotterConfig) *Snapshotter {
	return &Snapshotter{registrar: actors.MustParsePID(Kind, config.RegistrarPid), runner: actors.MustParsePID(Kind, config.RunnerPid)}
}

// Receive implements actors.Actor.
func (s *Snapshotter) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		s.abandoning = msg.Restarts > 0
		s.load(ctx)
	case *snapshots.LoadDue:
		s.load(ctx)
	case *snapshots.JobsAbandoned:
		s.abandoning = msg.Running > 0
		ctx.After(loadRetry, &snapshots.LoadDue{})
	case *local.EntriesFetched:
		s.recordFetched(ctx, msg)
	case *local.RegistryOperationApplied:
		s.recordStored(ctx, msg)
	case *snapshots.TickDue:
		s.tick(ctx)
	case *snapshots.ReminderDue:
		s.remind(ctx)
	case *snapshots.Decline:
		s.decline(ctx)
	case *snapshots.Surveyed:
		s.surveyed(ctx, msg)
	case *snapshots.JobFinished:
		s.jobFinished(ctx, msg)
	case *snapshots.Configure:
		s.configure(ctx, msg)
	case *snapshots.CreateSnapshots:
		s.handle(ctx, func(id uint64) *snapshots.Outcome { return s.create(ctx, id, msg) })
	case *snapshots.RestoreSnapshot:
		s.handle(ctx, func(id uint64) *snapshots.Outcome { return s.restore(id, msg) })
	case *snapshots.DeleteSnapshot:
		s.handle(ctx, func(id uint64) *snapshots.Outcome { return s.delete(id, msg) })
	case *snapshots.CheckRepository:
		s.handle(ctx, func(id uint64) *snapshots.Outcome { return s.check(id, msg) })
	case *snapshots.PruneRepository:
		s.handle(ctx, func(id uint64) *snapshots.Outcome { return s.prune(ctx, id, msg) })
	case *snapshots.AcceptVolume:
		s.accept(ctx, msg)
	case *snapshots.VolumeRestore:
		s.keepRestore(ctx, msg)
	case *snapshots.CancelRestore:
		s.cancelRestore(ctx, msg)
	case *snapshots.GetStatus:
		ctx.Reply(s.status())
	}
}

// tick asks for the agents and volumes. Until the repository was read, commands may be waiting, so it asks often. It also does
// so during a rollback, whose notices should end with it.
func (s *Snapshotter) tick(ctx actors.Context) {
	interval := surveyInterval
	if s.catalog.listed == 0 && s.uptime < settleTime {
		interval = tickInterval
	} else if s.mayBeRollingBack() {
		interval = rollbackInterval
	}
	s.uptime += interval
	ctx.After(interval, &snapshots.TickDue{})
	ctx.Send(s.runner, &snapshots.Survey{})
}

func (s *Snapshotter) surveyed(ctx actors.Context, survey *snapshots.Surveyed) {
	if s.settings() == nil {
		former := s.reminder
		if s.reminder.takeSurvey(survey, ctx.Now()); s.reminder != former {
			s.report(ctx)
		}
		return
	}
	s.takeSurvey(ctx, survey)
	s.followRollback(ctx)
	s.plan(ctx)
	s.dispatch(ctx, true)
	s.report(ctx)
}

func (s *Snapshotter) takeSurvey(ctx actors.Context, survey *snapshots.Surveyed) {
	if s.survey = s.withPaths(survey); survey.Error == "" {
		s.surveyFailed = 0
	} else if s.surveyFailed == 0 {
		s.surveyFailed = ctx.Now().Unix()
	}
}

func (s *Snapshotter) status() *snapshots.Status {
	if !s.storage.loaded {
		return &snapshots.Status{Error: calls.NotLoaded}
	}
	status := &snapshots.Status{Settings: s.settings(), Snapshots: s.catalog.snapshots, Listed: s.catalog.listed, Checked: s.storage.record.Checked}
	status.Damaged, status.Declined = s.storage.record.Damage != "", s.storage.record.Declined
	status.Restores = s.storage.record.Restores
	if f := s.failures.Get(subjectList); f != nil {
		status.Problem = f.text
	} else if s.survey != nil && len(s.survey.Agents) == 0 && s.uptime >= settleTime {
		status.Problem = noAgent
	}
	return status
}
