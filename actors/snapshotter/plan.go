package snapshotter

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/schedule"
	"github.com/troupe-project/troupe/messages/snapshots"
)

const (
	// settleTime lets agents and frameworks register with a new leader before anything is due.
	settleTime   = 2 * time.Minute
	listInterval = time.Hour
	// stateInterval leaves time for the job, so that a change is saved within an hour.
	stateInterval = 50 * time.Minute
	// freshTime is how long the saved state counts as that of a volume's time.
	freshTime     = 5 * time.Minute
	pruneInterval = 24 * time.Hour
	checkInterval = 7 * 24 * time.Hour
	// checkParts is the number of checks that together read all data.
	checkParts = 12
)

// plan adds the jobs that are due.
func (s *Snapshotter) plan(ctx actors.Context) {
	if len(s.survey.Agents) == 0 {
		return
	}
	if (s.catalog.listed == 0 || s.uptime-s.catalog.listedAt >= listInterval) && s.mayStart(subjectList) {
		s.enqueue(&job{kind: snapshots.Job_LIST})
	}
	if s.catalog.listed == 0 || s.uptime < settleTime || s.settings().ReadOnly {
		return
	}
	if (s.stateSerial == 0 || s.uptime-s.stateAttempted >= stateInterval || s.failures.Has(subjectState)) && s.mayStart(subjectState) {
		s.enqueue(&job{kind: snapshots.Job_SAVE_STATE})
	}
	latest := s.catalog.latest(s.settings(), ctx.Now())
	for _, v := range s.survey.Volumes {
		// A restore of the cluster would otherwise bring back the data that the operator has just replaced.
		isReplaced := latest[v.Name] != nil && latest[v.Name].PersistenceId != v.PersistenceId
		if due, ok := s.due(v, latest[v.Name], ctx.Now()); ok && (isReplaced || !due.After(ctx.Now())) && v.Problem == "" && s.maySave(v, ctx.Now()) {
			s.enqueue(&job{kind: snapshots.Job_SAVE_VOLUMES, volumes: s.together(v)})
		}
	}
	if len(s.jobs) == 0 {
		s.planMaintenance(ctx.Now())
	}
}

// maySave is mayStart for a volume. The pause after a failure ends at the next time of its schedule.
func (s *Snapshotter) maySave(v *snapshots.Volume, now time.Time) bool {
	if f := s.failures.Get(v.Name); f != nil && !s.hasJob(v.Name) {
		if next, ok := s.due(v, &snapshots.Snapshot{Time: f.last}, now); ok && !next.After(now) {
			return true
		}
	}
	return s.mayStart(v.Name)
}

// due returns the time for a volume's next snapshot. ok is false if it needs none.
func (s *Snapshotter) due(v *snapshots.Volume, latest *snapshots.Snapshot, now time.Time) (due time.Time, ok bool) {
	parsed, err := snapshots.ParseSchedule(cmp.Or(v.Policy.GetSchedule(), s.settings().Defaults.GetSchedule()), s.settings().TimeZone, now)
	if err != nil || v.Unused || v.Policy.GetOff() { // Marathon and the setup have checked the schedules.
		return due, false
	}
	since := min(max(v.Created, s.settings().Since), now.Unix())
	if latest != nil {
		since = latest.Time
	}
	return parsed.After(time.Unix(since, 0))
}

// together returns the names of a volume and of those that need the same moment, because an app uses them with it. Members
// are saved separately, so that only one of them is paused.
func (s *Snapshotter) together(first *snapshots.Volume) []string {
	names, apps := []string{first.Name}, slices.Clone(first.Apps)
	for grown := !first.Policy.GetLive(); grown; {
		grown = false
		for _, v := range s.survey.Volumes {
			isAlike := v.Member == first.Member && isHostPath(v) == isHostPath(first)
			shares := isAlike && slices.ContainsFunc(v.Apps, func(app string) bool { return slices.Contains(apps, app) })
			if shares && !slices.Contains(names, v.Name) && !v.Policy.GetLive() && !v.Policy.GetOff() && !v.Unused && v.Agent.GetId() == first.Agent.GetId() {
				names, apps, grown = append(names, v.Name), append(apps, v.Apps...), true
			}
		}
	}
	return names
}

// planMaintenance adds a check or a prune to the empty queue. A repository that may be damaged is checked daily.
func (s *Snapshotter) planMaintenance(now time.Time) {
	record := s.storage.record
	isDue := func(last int64, interval time.Duration) bool { return now.Sub(time.Unix(last, 0)).Abs() >= interval }
	switch {
	case (isDue(record.Checked, checkInterval) || s.mayBeDamaged() && isDue(record.Checked, pruneInterval)) && s.mayStart(subjectCheck):
		s.enqueue(&job{kind: snapshots.Job_CHECK})
	case isDue(record.Pruned, pruneInterval):
		s.planPrune()
	}
}

// expired returns the snapshots of a list that retention removes.
func (s *Snapshotter) expired(list []*snapshots.Snapshot, now time.Time) []*snapshots.Snapshot {
	zone, err := schedule.Zone(cmp.Or(s.settings().TimeZone, "UTC"))
	if err != nil { // The setup has checked it, but possibly on another host.
		return nil
	}
	return expired(list, s.retention, now.In(zone))
}

func (s *Snapshotter) volume(name string) *snapshots.Volume {
	return ordered.First(s.survey.GetVolumes(), func(v *snapshots.Volume) bool { return v.Name == name })
}

// ownRetention returns what a volume sets itself. Without apps, it has no definition, so its last snapshot decides.
func ownRetention(v *snapshots.Volume, latest *snapshots.Snapshot) *snapshots.Keep {
	if len(v.GetApps()) == 0 {
		return latest.GetKeep()
	}
	return v.Policy.GetKeep()
}

// retention returns the complete retention for the volume of a snapshot, or for the state.
func (s *Snapshotter) retention(latest *snapshots.Snapshot) *snapshots.Keep {
	own, defaults := ownRetention(s.volume(latest.Volume), latest), s.settings().Defaults.Keep
	if own == nil {
		return defaults
	}
	return &snapshots.Keep{
		Hours: cmp.Or(own.Hours, defaults.Hours), Daily: cmp.Or(own.Daily, defaults.Daily),
		Weekly: cmp.Or(own.Weekly, defaults.Weekly), Monthly: cmp.Or(own.Monthly, defaults.Monthly),
	}
}
