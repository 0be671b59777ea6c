package snapshotter

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// job is waiting or running work.
type job struct {
	serial uint64
	kind   snapshots.Job_Kind
	// request is the one that waits for the job; 0 for a scheduled job.
	request uint64
	// manual snapshots don't expire. For a check, it means that all data is read.
	manual bool
	// volumes are the names to save, and snapshots those to restore or remove.
	volumes   []string
	snapshots []*snapshots.Snapshot
	// stateRetried means that the agent of the volumes was asked to save the state, after a failure.
	stateRetried bool
	// listed means that this removal has started a list, and that no other job has started since; see awaitsList.
	listed bool
	// agent and persistenceID are the destination of a restore. For a host path, the latter is the PathName of folder.
	agent         *snapshots.Agent
	persistenceID string
	folder        string

	// sent is nil while the job waits. startSerial is the highest serial number at its start, and started the uptime.
	sent        *snapshots.Job
	startSerial uint64
	started     time.Duration
	// canceled is the reason why the job is being stopped. Its result is ignored.
	canceled string
}

// Subjects of failures, in addition to the names of volumes.
const (
	subjectList  = "list"
	subjectState = "state"
	subjectPrune = "prune"
	subjectCheck = "check"
)

var subjects = map[snapshots.Job_Kind]string{
	snapshots.Job_LIST: subjectList, snapshots.Job_SAVE_STATE: subjectState, snapshots.Job_PRUNE: subjectPrune, snapshots.Job_CHECK: subjectCheck,
}

const (
	// maxBackups limits the load of the target, and maxRestores that of one host.
	maxBackups  = 4
	maxRestores = 2
	noAgent     = "no upgraded agent is connected to run restic; see `troupe agents`"
)

func (j *job) isExclusive() bool {
	return j.kind == snapshots.Job_DELETE || j.kind == snapshots.Job_PRUNE || j.kind == snapshots.Job_CHECK
}

func (j *job) isRestore() bool {
	return j.kind == snapshots.Job_RESTORE || j.kind == snapshots.Job_VERIFY
}

// isUnverifiedBackup reports whether a job is a running backup that won't read its snapshot back.
func (j *job) isUnverifiedBackup() bool {
	return (j.kind == snapshots.Job_SAVE_VOLUMES || j.kind == snapshots.Job_SAVE_STATE) && j.sent != nil && !j.sent.Verify
}

func (s *Snapshotter) enqueue(j *job) {
	s.serial++
	j.serial = s.serial
	s.jobs = append(s.jobs, j)
}

// hasJob reports whether a job for a subject waits or runs.
func (s *Snapshotter) hasJob(subject string) bool {
	return slices.ContainsFunc(s.jobs, func(j *job) bool {
		return j.canceled == "" && (subjects[j.kind] == subject || slices.Contains(j.volumes, subject))
	})
}

// mayStart reports whether a subject has no job, and the pause after its last failure is over.
func (s *Snapshotter) mayStart(subject string) bool {
	f := s.failures.Get(subject)
	return !s.hasJob(subject) && (f == nil || s.uptime >= f.retry)
}

func (s *Snapshotter) countRunning(matches func(*job) bool) (count int) {
	for _, j := range s.jobs {
		if j.sent != nil && matches(j) {
			count++
		}
	}
	return count
}

// dispatch starts the jobs that may run now. The jobs behind an exclusive one wait for it, except for restores.
//
// A backup of volumes starts only in response to a survey, because a restore may have replaced their generations while it waited.
func (s *Snapshotter) dispatch(ctx actors.Context, justSurveyed bool) {
	if s.countRunning((*job).isExclusive) > 0 {
		return
	}

	for _, j := range slices.Clone(s.jobs) {
		if j.isRestore() && j.sent == nil &&
			s.countRunning(func(other *job) bool { return other.agent.GetId() == j.agent.Id }) < maxRestores {
			s.start(ctx, j, &snapshots.Job{Agent: j.agent, PersistenceId: j.persistenceID, Folder: j.folder, Snapshots: j.snapshots})
		}
	}
	for i := 0; i < len(s.jobs); i++ {
		j := s.jobs[i]
		if j.sent != nil || j.isRestore() {
			continue
		}
		order, refusal := s.prepare(ctx, j)
		if refusal != "" {
			s.finish(ctx, j, &snapshots.JobFinished{Error: refusal})
			i--
			continue
		}
		if order != nil && j.kind == snapshots.Job_SAVE_VOLUMES && !justSurveyed {
			ctx.Send(s.runner, &snapshots.Survey{})
			return
		}
		if order != nil {
			s.start(ctx, j, order)
		}
		if j.isExclusive() {
			return
		}
	}
}

func (s *Snapshotter) start(ctx actors.Context, j *job, order *snapshots.Job) {
	order.Id, order.Kind, order.Secret = ctx.NewID(), j.kind, s.settings().Secret
	order.Verify = s.mayBeDamaged()
	j.sent, j.startSerial, j.started = order, s.serial, s.uptime
	for _, other := range s.jobs {
		other.listed = false
	}
	if j.kind == snapshots.Job_LIST {
		s.catalog.recent = nil
	}
	ctx.Send(s.runner, order)
}

// prepare returns the message for a job, or why it can't run. Both are empty if it has to wait.
func (s *Snapshotter) prepare(ctx actors.Context, j *job) (order *snapshots.Job, refusal string) {
	if j.kind == snapshots.Job_SAVE_VOLUMES {
		return s.prepareVolumes(ctx, j)
	}
	if s.countRunning(func(other *job) bool { return j.isExclusive() || other.kind == j.kind }) > 0 {
		return nil, ""
	}
	agents := s.survey.GetAgents()
	if len(agents) == 0 {
		return nil, noAgent
	}
	order = &snapshots.Job{Agent: agents[s.helper%len(agents)], Snapshots: j.snapshots}
	switch record := s.storage.record; j.kind {
	case snapshots.Job_SAVE_STATE:
		order.Snapshots = []*snapshots.Snapshot{s.newMark(ctx, j, order.Agent)}
		if latest := s.catalog.latest(s.settings(), ctx.Now())[""]; latest != nil && j.request == 0 {
			order.Previous = []*snapshots.Snapshot{latest}
		}
	case snapshots.Job_DELETE:
		return s.prepareDeletion(ctx, j, order)
	case snapshots.Job_PRUNE:
		return s.preparePrune(ctx, j, order)
	case snapshots.Job_CHECK:
		if order.Part, order.Parts = record.Checks%checkParts+1, checkParts; j.manual || s.mayBeDamaged() {
			order.Part, order.Parts = 1, 1
		}
	}
	return order, ""
}

func (s *Snapshotter) prepareVolumes(ctx actors.Context, j *job) (order *snapshots.Job, refusal string) {
	var volumes []*snapshots.Volume
	for _, name := range j.volumes {
		v := s.volume(name)
		switch {
		case v == nil:
			return nil, cmp.Or(s.survey.Error, "the volume "+name+" was deleted")
		case v.Moving:
			return nil, ""
		case v.Problem != "":
			return nil, v.Problem
		}
		volumes = append(volumes, v)
	}
	first := volumes[0]
	conflicts := func(other *job) bool {
		return len(other.volumes) > 0 && (other.sent.Agent.GetId() == first.Agent.GetId() || path.Dir(other.volumes[0]) == path.Dir(first.Name) ||
			slices.ContainsFunc(other.sent.Snapshots[0].Apps, func(app string) bool { return slices.Contains(first.Apps, app) }))
	}
	if s.hasJob(subjectState) || s.countRunning(conflicts) > 0 || s.countRunning(func(other *job) bool { return len(other.volumes) > 0 }) >= maxBackups {
		return nil, ""
	}
	// The state comes first, because a restore from the kit finds the volumes by it. A failure may be that of one host, so the agent of
	// the volumes tries it too. If that fails, the files are still worth saving.
	isRetry := s.failures.Has(subjectState) && !j.stateRetried
	if isRetry || s.stateSerial < j.serial || s.uptime-s.stateAttempted >= freshTime {
		state := &job{kind: snapshots.Job_SAVE_STATE}
		s.enqueue(state)
		if order, _ := s.prepare(ctx, state); order != nil { // It must not wait behind an exclusive job, which waits for this one.
			if isRetry {
				j.stateRetried, order.Agent, order.Snapshots[0].Host = true, first.Agent, first.Agent.GetHost()
			}
			s.start(ctx, state, order)
		}
		return nil, ""
	}
	order = &snapshots.Job{Agent: first.Agent}
	latest := s.catalog.latest(s.settings(), ctx.Now())
	for _, v := range volumes {
		mark := s.newMark(ctx, j, v.Agent)
		mark.Volume, mark.Generation, mark.PersistenceId, mark.Size, mark.Apps = v.Name, v.Generation, v.PersistenceId, v.Size, v.Apps
		mark.Live, mark.Keep, mark.State, mark.Behind = first.Policy.GetLive(), ownRetention(v, latest[v.Name]), latest[""].GetId(), v.Behind
		mark.Path, order.Containers = v.Path, append(order.Containers, v.Containers...)
		if len(volumes) > 1 {
			mark.Together = j.volumes
		}
		order.Snapshots, order.MaxPauseSeconds = append(order.Snapshots, mark), max(order.MaxPauseSeconds, v.Policy.GetMaxPauseSeconds())
		if latest[v.Name] != nil {
			order.Previous = append(order.Previous, latest[v.Name])
		}
	}
	return order, ""
}

func (s *Snapshotter) newMark(ctx actors.Context, j *job, agent *snapshots.Agent) *snapshots.Snapshot {
	return &snapshots.Snapshot{Key: ctx.NewID(), Host: agent.GetHost(), Time: ctx.Now().Unix(), Manual: j.manual, Owner: s.settings().Owner}
}

// abort ends the matching jobs. A running one stays in the queue until the runner confirms its end.
func (s *Snapshotter) abort(ctx actors.Context, matches func(*job) bool, reason string) {
	for _, j := range slices.Clone(s.jobs) {
		if j.canceled != "" || !matches(j) {
			continue
		}
		if j.canceled = reason; j.sent == nil {
			s.finish(ctx, j, &snapshots.JobFinished{})
		} else {
			ctx.Send(s.runner, &snapshots.CancelJob{Id: j.sent.Id})
		}
	}
}

func (s *Snapshotter) jobFinished(ctx actors.Context, result *snapshots.JobFinished) {
	j := ordered.First(s.jobs, func(j *job) bool { return j.sent != nil && j.sent.Id == result.Id })
	if j == nil {
		return
	}
	s.finish(ctx, j, result)
	if s.storage.record.Pruned == 0 && len(s.jobs) == 0 { // The target may be full, so the next snapshot must not come first.
		s.planPrune()
	}
	if (j.canceled != "" || result.Error != "") && s.survey != nil { // A new list is due.
		s.plan(ctx)
	}
	s.dispatch(ctx, false)
	s.report(ctx)
}
