package snapshotter

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/text"
)

// failure is a series of failed attempts.
type failure struct {
	text string
	// since and last are the times of the first and the last one.
	since, last int64
	count       int
	// retry is the uptime for the next attempt.
	retry time.Duration
}

// Attempts are repeated with exponential backoff. Each one for a volume pauses its app, so they begin with a longer delay.
const (
	firstRetry       = 30 * time.Second
	firstVolumeRetry = 5 * time.Minute
	maxRetry         = time.Hour
)

// maxStoredFailures keeps the stored record small. The oldest failures are dropped first, because they may belong to deleted volumes.
const maxStoredFailures = 200

// record notes the result of an attempt. The problem is empty after a success.
func (s *Snapshotter) record(ctx actors.Context, subject, problem string, delay time.Duration) {
	if problem == "" {
		s.clearFailure(ctx, subject)
		return
	}
	if !s.failures.Has(subject) {
		failing := append(s.storage.record.Failures, &snapshots.FailingJob{Subject: subject, Error: text.FirstLine(problem), Since: ctx.Now().Unix()})
		s.storage.record.Failures = failing[max(0, len(failing)-maxStoredFailures):]
		s.store(ctx)
	}
	f := cmp.Or(s.failures.Get(subject), &failure{since: ctx.Now().Unix()})
	f.text, f.retry, f.count = problem, s.uptime+backoff.Nth(f.count, delay, maxRetry), f.count+1
	f.last = ctx.Now().Unix()
	s.failures.Set(subject, f)
	ctx.Log().Warn().Str("subject", subject).Str("reason", problem).Msg("snapshot job failed")
}

func (s *Snapshotter) clearFailure(ctx actors.Context, subject string) {
	if record := s.storage.record; s.failures.Has(subject) {
		s.failures.Delete(subject)
		record.Failures = slices.DeleteFunc(record.Failures, func(one *snapshots.FailingJob) bool { return one.Subject == subject })
		s.store(ctx)
	}
}

// finish removes a job from the queue, and applies its result.
func (s *Snapshotter) finish(ctx actors.Context, j *job, result *snapshots.JobFinished) {
	s.jobs = slices.DeleteFunc(s.jobs, func(other *job) bool { return other == j })
	if j.canceled != "" {
		result = &snapshots.JobFinished{Error: "canceled: " + j.canceled}
	} else if j.sent != nil || j.kind != snapshots.Job_PRUNE { // A refused prune isn't a failure, because its reason is reported separately.
		s.apply(ctx, j, result)
	}
	if j.isRestore() {
		s.restoreEnded = s.uptime
	}
	if j.sent != nil && (j.kind == snapshots.Job_DELETE || j.kind == snapshots.Job_PRUNE) {
		s.catalog.remove(j.snapshots) // After a failure, the next list shows which of them remain.
	}
	if result.Error != "" && s.catalog.listed != 0 {
		s.catalog.listedAt = s.uptime - listInterval
	}
	s.respond(ctx, j, result)
}

func (s *Snapshotter) apply(ctx actors.Context, j *job, result *snapshots.JobFinished) {
	record, now := s.storage.record, ctx.Now().Unix()
	if result.Damaged && record.Damage == "" && j.kind != snapshots.Job_CHECK {
		record.Checked, record.Damage = now, result.Error
		s.store(ctx)
		s.abort(ctx, (*job).isUnverifiedBackup, "damage was found in the repository meanwhile; the next snapshot is read back")
	}
	if result.UnusedData && record.Pruned != 0 {
		record.Pruned = 0
		s.store(ctx)
	}
	if subject := subjects[j.kind]; result.Damaged && j.isExclusive() {
		s.clearFailure(ctx, subject)
	} else if subject != "" {
		s.record(ctx, subject, result.Error, firstRetry)
	}
	if result.Error != "" && len(j.volumes) == 0 && j.agent == nil {
		s.helper++
	}
	switch j.kind {
	case snapshots.Job_LIST:
		if result.Error == "" {
			former := s.catalog
			s.catalog = catalog{snapshots: result.Snapshots, listed: now, listedAt: s.uptime, incomplete: result.Incomplete}
			s.catalog.add(former.recent...)
			s.noteMissing(ctx, former)
			if s.adopted && len(s.catalog.snapshots) == 0 && result.Incomplete == "" { // The repository is new.
				record.Unverified = false
				s.store(ctx)
			}
			s.adopted = false
		}
	case snapshots.Job_SAVE_STATE, snapshots.Job_SAVE_VOLUMES:
		if j.kind == snapshots.Job_SAVE_STATE {
			s.stateAttempted, s.stateSerial = s.uptime, cmp.Or(j.startSerial, s.serial)
		}
		for _, name := range j.volumes {
			s.record(ctx, name, problemOf(result, name), firstVolumeRetry)
		}
		s.catalog.add(result.Snapshots...)
		s.catalog.recent = append(s.catalog.recent, result.Snapshots...)
	case snapshots.Job_PRUNE:
		if result.Error == "" {
			record.Pruned = now
			s.store(ctx)
		}
	case snapshots.Job_CHECK:
		if result.Error == "" || result.Damaged {
			if record.Checked, record.Damage = now, result.Error; !result.Damaged {
				record.Checks, record.Unverified = record.Checks+1, false
			}
			s.store(ctx)
		}
	}
}

// problemOf returns why a job hasn't saved a volume; empty if it has.
func problemOf(result *snapshots.JobFinished, volume string) string {
	return cmp.Or(result.Error, ordered.First(result.Failures, func(f *snapshots.Failure) bool { return f.Volume == volume }).GetError())
}
