package snapshotter

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// request waits for its jobs.
type request struct {
	client  actors.PID
	outcome *snapshots.Outcome
}

// HTTP statuses of refusals.
const (
	statusNotFound    = 404
	statusConflict    = 409
	statusFailed      = 502
	statusUnavailable = 503
)

const (
	// maxManual limits the snapshots of one volume that never expire.
	maxManual = 100
	// maxRequests limits the waiting requests.
	maxRequests   = 1000
	readOnly      = "this cluster is a drill, which only reads its repository"
	tooManyManual = "the %s has %d requested snapshots, which never expire; remove one with `troupe snapshot delete`"
)

func refuse(status uint32, format string, args ...any) *snapshots.Outcome {
	return &snapshots.Outcome{Status: status, Error: fmt.Sprintf(format, args...)}
}

// handle calls a function that adds the jobs of a request, and returns its outcome so far. The response follows the last job.
func (s *Snapshotter) handle(ctx actors.Context, accept func(id uint64) *snapshots.Outcome) {
	var outcome *snapshots.Outcome
	s.serial++
	id := s.serial
	switch {
	case !s.storage.loaded:
		outcome = refuse(statusUnavailable, calls.NotLoaded)
	case s.settings() == nil:
		outcome = refuse(statusNotFound, snapshots.NotSetUp)
	case s.catalog.listed == 0:
		outcome = refuse(statusUnavailable, "the repository hasn't been read yet: %s", cmp.Or(s.status().Problem, "try again in a few seconds"))
	case s.requests.Len() >= maxRequests:
		outcome = refuse(statusUnavailable, "%d requests for snapshots are waiting; try again later", maxRequests)
	default:
		outcome = accept(id)
	}
	if !s.hasJobsOf(id) {
		ctx.Reply(outcome)
		return
	}
	s.requests.Set(id, &request{ctx.Sender(), outcome})
	if s.jobs[len(s.jobs)-1].isRestore() {
		s.abort(ctx, func(j *job) bool { return j.sent != nil && j.isExclusive() && j.kind != snapshots.Job_DELETE }, "a restore comes first")
	}
	s.dispatch(ctx, false)
}

func (s *Snapshotter) hasJobsOf(request uint64) bool {
	return slices.ContainsFunc(s.jobs, func(j *job) bool { return j.request == request })
}

// respond adds the result of a job to its request, if it has one.
func (s *Snapshotter) respond(ctx actors.Context, j *job, result *snapshots.JobFinished) {
	r := s.requests.Get(j.request)
	if r == nil {
		return
	}
	names := j.volumes
	if j.kind == snapshots.Job_SAVE_STATE {
		names = []string{""}
	}
	for _, name := range names {
		if problem := problemOf(result, name); problem != "" {
			r.outcome.Failures = append(r.outcome.Failures, &snapshots.Failure{Volume: name, Error: problem})
		}
	}
	if len(names) == 0 && result.Error != "" {
		r.outcome.Status, r.outcome.Error = statusFailed, result.Error
	}
	switch j.kind {
	case snapshots.Job_SAVE_STATE, snapshots.Job_SAVE_VOLUMES:
		r.outcome.Snapshots = append(r.outcome.Snapshots, result.Snapshots...)
	case snapshots.Job_PRUNE:
		r.outcome.Expired = uint32(len(j.snapshots))
	case snapshots.Job_CHECK:
		if r.outcome.Part, r.outcome.Parts = j.sent.GetPart(), j.sent.GetParts(); r.outcome.Status == 0 && len(s.storage.record.Missing) > 0 {
			r.outcome.Status, r.outcome.Error = statusFailed, s.missingText()
		}
	}
	if !s.hasJobsOf(j.request) {
		s.requests.Delete(j.request)
		ctx.Send(r.client, r.outcome)
	}
}

func (s *Snapshotter) create(ctx actors.Context, id uint64, msg *snapshots.CreateSnapshots) *snapshots.Outcome {
	s.takeSurvey(ctx, msg.Survey)
	switch v := s.volume(msg.Volume); {
	case s.settings().ReadOnly:
		return refuse(statusConflict, readOnly)
	case msg.Volume == "":
		return s.createAll(id, !msg.Expire)
	case s.survey.Error != "":
		return refuse(statusUnavailable, "%s", s.survey.Error)
	case v == nil && snapshots.IsPathName(msg.Volume):
		return refuse(statusNotFound, "no app or job is known to write to %s; `troupe snapshot list` shows the saved host paths", msg.Volume)
	case v == nil:
		return refuse(statusNotFound, "the volume %s doesn't exist; `troupe volume list` shows all", msg.Volume)
	case v.Unused && len(s.pathsOf(v)) == 0:
		return refuse(statusConflict, "the %s has no files, because no task has used it yet", nounOf(v))
	case v.Problem != "":
		return refuse(statusConflict, "%s", v.Problem)
	case slices.ContainsFunc(s.jobs, func(j *job) bool { return j.request != 0 && slices.Contains(j.volumes, v.Name) }):
		return refuse(statusConflict, "a requested snapshot of %s is under way; wait until `troupe snapshot list` shows it", v.Name)
	case !msg.Expire && s.countManual(v.Name) >= maxManual:
		return refuse(statusConflict, tooManyManual, nounOf(v), maxManual)
	default:
		return s.createWithPaths(id, !msg.Expire, v)
	}
}

// createWithPaths saves a volume, and the host paths of its apps. The volume that keeps a Compose service on its host has no files.
func (s *Snapshotter) createWithPaths(id uint64, manual bool, v *snapshots.Volume) *snapshots.Outcome {
	paths := s.pathsOf(v)
	for _, one := range paths {
		if manual && s.countManual(one.Name) >= maxManual {
			return refuse(statusConflict, tooManyManual, nounOf(one), maxManual)
		}
	}
	if !v.Unused {
		s.enqueue(&job{kind: snapshots.Job_SAVE_VOLUMES, request: id, manual: manual, volumes: s.together(v)})
	}
	return &snapshots.Outcome{Skipped: s.saveEach(id, manual, paths)}
}

func (s *Snapshotter) createAll(id uint64, manual bool) *snapshots.Outcome {
	outcome := &snapshots.Outcome{}
	if s.survey.Error != "" {
		outcome.Status, outcome.Error = statusUnavailable, s.survey.Error
	}
	s.enqueue(&job{kind: snapshots.Job_SAVE_STATE, request: id, manual: manual})
	outcome.Skipped = s.saveEach(id, manual, s.survey.Volumes)
	return outcome
}

// saveEach adds the jobs of a request for volumes. It returns those that it leaves out.
func (s *Snapshotter) saveEach(id uint64, manual bool, volumes []*snapshots.Volume) (skipped []*snapshots.Failure) {
	var planned []string
	for _, v := range volumes {
		switch {
		case v.Unused && isHostPath(v):
			skipped = append(skipped, &snapshots.Failure{Volume: "host path " + v.Path, Error: "no task is known to have written to it"})
		case v.Unused:
			skipped = append(skipped, &snapshots.Failure{Volume: v.Name, Error: "no task has used it yet"})
		case v.Policy.GetOff():
			skipped = append(skipped, &snapshots.Failure{Volume: v.Name, Error: "its backup is off"})
		case !slices.Contains(planned, v.Name):
			names := s.together(v)
			planned = append(planned, names...)
			s.enqueue(&job{kind: snapshots.Job_SAVE_VOLUMES, request: id, manual: manual, volumes: names})
		}
	}
	return skipped
}

func (s *Snapshotter) countManual(volume string) (count int) {
	for _, one := range s.catalog.snapshots {
		if one.Manual && one.Volume == volume {
			count++
		}
	}
	return count
}

func (s *Snapshotter) restore(id uint64, msg *snapshots.RestoreSnapshot) *snapshots.Outcome {
	one := s.catalog.find(msg.Id)
	if one.GetVolume() == "" {
		return refuse(statusNotFound, "no volume has the snapshot %s; see `troupe snapshot list`", msg.Id)
	}
	kind := snapshots.Job_RESTORE
	if msg.Verify {
		kind = snapshots.Job_VERIFY
	}
	s.enqueue(&job{
		kind: kind, request: id, snapshots: []*snapshots.Snapshot{one},
		agent: msg.Agent, persistenceID: msg.PersistenceId, folder: msg.Folder,
	})
	return &snapshots.Outcome{}
}

func (s *Snapshotter) cancelRestore(ctx actors.Context, msg *snapshots.CancelRestore) {
	s.abort(ctx, func(j *job) bool { return j.isRestore() && j.persistenceID == msg.PersistenceId }, "the client has disconnected")
}

func (s *Snapshotter) delete(id uint64, msg *snapshots.DeleteSnapshot) *snapshots.Outcome {
	one := s.catalog.find(msg.Id)
	if one == nil {
		return refuse(statusNotFound, "there is no snapshot %s; see `troupe snapshot list`", msg.Id)
	}
	if refusal := s.refuseDeletion(one); refusal != nil {
		return refusal
	}
	s.enqueue(&job{kind: snapshots.Job_DELETE, request: id, snapshots: []*snapshots.Snapshot{one}})
	return &snapshots.Outcome{}
}

func (s *Snapshotter) refuseDeletion(one *snapshots.Snapshot) *snapshots.Outcome {
	if reason := s.refuseRemoval(); reason != "" {
		return refuse(statusConflict, "%s", reason)
	}
	if dependent := ordered.First(s.catalog.snapshots, func(other *snapshots.Snapshot) bool { return other.State == one.Id }); dependent != nil {
		return refuse(statusConflict, "%s is the state that belongs to the snapshot %s of %s; delete that one first", one.Id, dependent.Id, dependent.Volume)
	}
	return nil
}

func (s *Snapshotter) check(id uint64, msg *snapshots.CheckRepository) *snapshots.Outcome {
	if s.settings().ReadOnly { // A check writes a lock.
		return refuse(statusConflict, readOnly)
	}
	s.enqueue(&job{kind: snapshots.Job_LIST, request: id}) // restic doesn't miss whole snapshots.
	s.enqueue(&job{kind: snapshots.Job_CHECK, request: id, manual: msg.All})
	return &snapshots.Outcome{}
}
