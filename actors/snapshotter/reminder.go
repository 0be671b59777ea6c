package snapshotter

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// This file reports data without snapshots, until an admin sets them up or declines them.

// graceTime is the age up to which a volume or a host path needs no snapshots. It spares those who only try something.
const graceTime = 24 * time.Hour

// reminder is what the snapshotter knows before the setup.
type reminder struct {
	// age is the sum of the intervals between the surveys of this term.
	age time.Duration
	// since is the time from which a volume or a host path has needed snapshots; 0 if none does.
	since int64
	// isComplete means that the last survey can't have missed one.
	isComplete bool
}

// isUndecided reports whether snapshots are neither set up nor declined.
func (s *Snapshotter) isUndecided() bool {
	return s.settings() == nil && !s.storage.record.GetDeclined()
}

func (s *Snapshotter) remind(ctx actors.Context) {
	if s.isUndecided() {
		s.reminder.age += surveyInterval
		ctx.After(surveyInterval, &snapshots.ReminderDue{})
		ctx.Send(s.runner, &snapshots.Survey{BeforeSetup: true})
	}
}

func (r *reminder) takeSurvey(survey *snapshots.Surveyed, now time.Time) {
	if r.isComplete = survey.Error == "" && r.age > settleTime; survey.Error != "" {
		return
	}
	r.since = 0
	for _, v := range slices.Concat(survey.Volumes, survey.Paths) {
		if due := time.Unix(v.Created, 0).Add(graceTime); !v.Unused && !v.Policy.GetOff() && !due.After(now) {
			r.since = min(cmp.Or(r.since, now.Unix()), due.Unix())
		}
	}
}

func (r *reminder) troubles() []*trouble.Trouble {
	if r.since == 0 {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "snapshots_missing", Severity: trouble.Severity_WARNING, Since: float64(r.since), Observer: kinds.Snapshotter,
		Next: "troupe snapshot setup --help",
		Text: "backups aren't set up, so the loss of a disk loses the data in its volumes and host paths. " +
			"If the cluster needs no snapshots, use `troupe snapshot decline`",
	}}
}

func (s *Snapshotter) decline(ctx actors.Context) {
	switch {
	case !s.storage.loaded:
		ctx.Reply(refuse(statusUnavailable, calls.NotLoaded))
	case s.settings() != nil:
		ctx.Reply(refuse(statusConflict, "snapshots are already set up; to leave out a volume, set its field backup to {off: true}"))
	default:
		s.storage.record.Declined = true
		s.storage.responses = append(s.storage.responses, response{ctx.Sender(), &snapshots.Outcome{}})
		s.store(ctx)
		s.report(ctx)
	}
}
