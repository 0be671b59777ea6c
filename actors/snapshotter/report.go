package snapshotter

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// A snapshot is overdue so long after its time, or after longJob if its job is waiting or running.
	overdueTime = 2 * time.Hour
	longJob     = 12 * time.Hour
	// stallTime is how long a list or a snapshot of the state may take. Both are small, and run every hour.
	stallTime = 3 * time.Minute
	// unknownTime is how long the volumes may be unknown before this is a problem.
	unknownTime = 15 * time.Minute
	timeFormat  = "2006-01-02 15:04:05 UTC" // Without its seconds, the time of a snapshot would select the one before it.
)

func format(seconds int64) string { return time.Unix(seconds, 0).UTC().Format(timeFormat) }

// report sends the problems, the latest snapshots and the open restores to the runner.
func (s *Snapshotter) report(ctx actors.Context) {
	report := &snapshots.Report{Settings: s.settings()}
	if s.isUndecided() {
		report.Troubles, report.Incomplete = s.reminder.troubles(), !s.reminder.isComplete
	} else if report.Settings != nil {
		latest, series := s.catalog.latest(s.settings(), ctx.Now()), s.catalog.series(s.settings(), ctx.Now())
		report.Incomplete = s.catalog.listed == 0 || s.survey == nil || s.survey.Error != ""
		report.Troubles = slices.Concat(s.repositoryTroubles(ctx.Now()), s.hostPathTroubles(ctx.Now()), s.restoreTroubles(ctx.Now()))
		if latest[""] != nil {
			report.Latest = append(report.Latest, latest[""])
		}
		for _, v := range s.survey.GetVolumes() {
			if latest[v.Name] != nil {
				report.Latest = append(report.Latest, latest[v.Name])
			}
			for _, t := range []*trouble.Trouble{
				s.volumeTrouble(v, latest[v.Name], ctx.Now()), s.shrinkingTrouble(v, series[v.Name], ctx.Now()), s.rollbackTrouble(v),
				s.gapTrouble(v, latest[v.Name]),
			} {
				if t != nil {
					report.Troubles = append(report.Troubles, t)
				}
			}
		}
	}
	ctx.Send(s.runner, report)
	s.continueRestores(ctx)
}

func (s *Snapshotter) volumeTrouble(v *snapshots.Volume, latest *snapshots.Snapshot, now time.Time) *trouble.Trouble {
	due, isScheduled := s.due(v, latest, now)
	if !isScheduled || s.catalog.listed == 0 || s.settings().ReadOnly {
		return nil
	}
	t := troubleOf(v, "", trouble.Severity_WARNING)
	t.Step = reason.Do(reason.CreateSnapshot, v.Name)
	last, limit := "it has none", overdueTime
	if latest != nil {
		last = "its last one is from " + format(latest.Time)
	}
	if s.hasJob(v.Name) {
		limit = longJob
	}
	isNewPath := isHostPath(v) && latest == nil && s.uptime < limit // After an upgrade, its tasks are older than its schedule.
	switch f := s.failures.Get(v.Name); {
	case f != nil:
		t.Kind, t.Since, t.Text = "snapshot_failed", float64(f.since), fmt.Sprintf("the snapshot of %s has failed, and %s: %s", nounOf(v), last, f.text)
	case now.Sub(due) >= limit && s.uptime >= 2*settleTime && !isNewPath:
		t.Kind, t.Since = "snapshot_overdue", float64(due.Unix())
		t.Text = fmt.Sprintf("the snapshot of %s is overdue, and %s: %s", nounOf(v), last, cmp.Or(v.Problem, "its job hasn't finished"))
	default:
		return nil
	}
	return t
}

func (s *Snapshotter) repositoryTroubles(now time.Time) (found []*trouble.Trouble) {
	add := func(kind string, severity trouble.Severity, since int64, action, text string) {
		found = append(found, &trouble.Trouble{Kind: kind, Severity: severity, Since: float64(since), Step: reason.Do(action), Text: text})
	}
	repository, record := s.settings().Repository, s.storage.record
	for _, one := range []struct{ subject, kind, text, next string }{
		{subjectList, "repository_unreadable", "the snapshots in " + repository + " can't be read", reason.ListSnapshots},
		{subjectState, "state_snapshot_failed", "the state of the masters can't be saved", reason.CreateSnapshot},
		{subjectPrune, "repository_prune_failed", "unused data can't be removed from " + repository, reason.PruneSnapshots},
		{subjectCheck, "repository_check_failed", "the repository " + repository + " can't be checked", reason.CheckSnapshots},
	} {
		if f := s.failures.Get(one.subject); f != nil {
			add(one.kind, trouble.Severity_WARNING, f.since, one.next, one.text+": "+f.text)
		} else if j := s.stalled(one.subject); j != nil {
			add(one.kind, trouble.Severity_WARNING, now.Add(j.started-s.uptime).Unix(), one.next, fmt.Sprintf(
				"%s: restic on %s has been running for more than %.0f minutes; the target may not be responding", one.text, j.sent.Agent.GetHost(), stallTime.Minutes()))
		}
	}
	if record.Recovery != nil && s.settings().Secret == "" && s.uptime >= restoreIdleTime {
		found = append(found, &trouble.Trouble{
			Kind: "restore_unfinished", Severity: trouble.Severity_WARNING, Since: float64(s.settings().Since), Next: "sudo troupe restore --kit=FILE",
			Text: "`troupe restore --kit` was interrupted after it had restored the state, so no snapshots can be taken or restored; repeat it without forcing",
		})
	}
	if record.Damage != "" {
		add("repository_damaged", trouble.Severity_CRITICAL, record.Checked, reason.ListSnapshots, fmt.Sprintf(
			"some snapshots in %s may not be restorable, none are removed, and new ones can fail. `troupe snapshot check` ends this problem if it finds no damage. "+
				"Otherwise, first restore the volumes that need it, from earlier snapshots if necessary. Then repeat `sudo troupe snapshot setup --to=TARGET --kit=FILE` with a new target and kit, and keep the former kit: %s",
			repository, record.Damage))
	} else if s.catalog.incomplete != "" {
		add("repository_incomplete", trouble.Severity_WARNING, s.catalog.listed, reason.CheckSnapshots,
			fmt.Sprintf("some snapshots in %s can't be read, and none are removed: %s", repository, s.catalog.incomplete))
	}
	if len(record.Missing) > 0 {
		add("snapshots_disappeared", trouble.Severity_CRITICAL, record.Missed, reason.ListSnapshots, s.missingText())
	}
	if other := s.usurper(); other != nil && !s.settings().ReadOnly {
		add("repository_taken_over", trouble.Severity_WARNING, other.Time, reason.ListSnapshots, fmt.Sprintf(
			"another cluster writes to %s, last from %s at %s, so this one removes no snapshots; stop one of them, and repeat `troupe snapshot setup` in the other",
			repository, other.Host, format(other.Time)))
	}
	if s.surveyFailed != 0 && now.Sub(time.Unix(s.surveyFailed, 0)) >= unknownTime && !s.settings().ReadOnly {
		add("snapshots_suspended", trouble.Severity_WARNING, s.surveyFailed, reason.ListVolumes, "no snapshots of volumes are taken: "+s.survey.Error)
	}
	return found
}

func (s *Snapshotter) missingText() string {
	return fmt.Sprintf("%d of the snapshots in %s have disappeared, and Troupe hasn't removed them; look for a lifecycle rule, a repair or another user of the target. "+
		"Bring their files back, or accept the loss by repeating `sudo troupe snapshot setup`; until then, no data is removed",
		len(s.storage.record.Missing), s.settings().Repository)
}

// stalled returns the job for a subject if it should have ended long ago; nil otherwise. An agent ends a job that hangs, but
// may hang itself.
func (s *Snapshotter) stalled(subject string) *job {
	return ordered.First(s.jobs, func(j *job) bool {
		return j.sent != nil && !j.isExclusive() && subjects[j.kind] == subject && s.uptime-j.started > stallTime
	})
}
