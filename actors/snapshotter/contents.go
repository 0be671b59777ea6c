package snapshotter

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
	"github.com/troupe-project/troupe/messages/units"
)

// This file reports volumes that may have the wrong files, until an operator restores or accepts them.

const (
	// shrinkingNotice is how long a shrinking is reported that can be normal.
	shrinkingNotice = 7 * 24 * time.Hour
	// restoreIdleTime is how long `troupe restore --kit` can run without a job, while it waits for agents or for tasks to stop.
	restoreIdleTime = 5 * time.Minute
	// hostPathNotice is how long the host paths are reported that such a restore has left out.
	hostPathNotice = 24 * time.Hour
)

func troubleOf(v *snapshots.Volume, kind string, severity trouble.Severity) *trouble.Trouble {
	t := &trouble.Trouble{
		Kind: kind, Severity: severity, Volume: v.Name, Affected: []string{nounOf(v)}, AffectedCount: 1, Observer: kinds.Snapshotter,
	}
	if !isHostPath(v) {
		t.Group = groupOf(v.Name)
	}
	return t
}

// groupOf returns the group for the problem of a volume or an app; empty at the top level.
func groupOf(name string) string {
	if group := path.Dir(name); group != "/" {
		return group
	}
	return ""
}

// shrinkingTrouble reports a volume whose snapshots show a loss of data. series contains them, ordered by time.
func (s *Snapshotter) shrinkingTrouble(v *snapshots.Volume, series []*snapshots.Snapshot, now time.Time) *trouble.Trouble {
	accepted := ordered.First(s.storage.record.Accepted, func(one *snapshots.Snapshot) bool { return one.PersistenceId == v.PersistenceId })
	series = slices.DeleteFunc(slices.Clone(series), func(one *snapshots.Snapshot) bool {
		return one.PersistenceId != v.PersistenceId || one.Time < accepted.GetTime()
	})
	if len(series) == 0 {
		return nil
	}
	latest := series[len(series)-1]
	before := snapshots.BeforeShrinking(series, latest)
	if before == nil || accepted != nil && latest.Time == accepted.Time {
		return nil
	}
	t, since := troubleOf(v, "volume_shrunk", trouble.Severity_NOTICE), series[slices.Index(series, before)+1].Time
	// A volume that returns to an accepted size, such as a queue, would otherwise cause a notification each time.
	if snapshots.IsAlarming(before, latest) && (accepted == nil || latest.Bytes > 2*accepted.Bytes+1<<20 || latest.Bytes < accepted.Bytes/2) {
		t.Severity = trouble.Severity_WARNING
	} else if now.Sub(time.Unix(since, 0)) > shrinkingNotice {
		return nil
	}
	t.Since, t.Step = float64(since), reason.Do(reason.ListSnapshots, v.Name)
	t.Text = fmt.Sprintf("%s has shrunk from %s to %s. The last snapshot with the data is from %s; `%s` "+
		"restores it. If the files were removed on purpose, use `troupe snapshot accept %s`",
		nounOf(v), units.FormatSize(before.Bytes), units.FormatSize(latest.Bytes), format(before.Time), before.RestoreCommand(), v.Name)
	return t
}

// isOutdated reports whether `troupe restore --kit --at` has yet to replace the files of a volume.
func (s *Snapshotter) isOutdated(v *snapshots.Volume) bool {
	return v.PersistenceId != "" && slices.Contains(s.storage.record.Recovery.GetOutdated(), v.PersistenceId)
}

// mayBeRollingBack reports whether that command may still be running.
func (s *Snapshotter) mayBeRollingBack() bool {
	return len(s.storage.record.Recovery.GetOutdated()) > 0 && (slices.ContainsFunc(s.jobs, (*job).isRestore) || s.uptime-s.restoreEnded < restoreIdleTime)
}

// followRollback records the end of a rollback. The operator can then return to the replaced generations. The survey has no volumes
// until Marathon and the agents have registered.
func (s *Snapshotter) followRollback(ctx actors.Context) {
	hasVolumes := len(s.survey.Volumes) > 0 && !isHostPath(s.survey.Volumes[0]) // The host paths come last.
	if recovery := s.storage.record.Recovery; len(recovery.GetOutdated()) > 0 && s.settings().Secret != "" && hasVolumes &&
		!slices.ContainsFunc(s.survey.Volumes, s.isOutdated) {
		recovery.Outdated = nil
		s.store(ctx)
	}
}

// rollbackTrouble reports a volume that has later files than the restored state. Marathon reports those that are unavailable.
func (s *Snapshotter) rollbackTrouble(v *snapshots.Volume) *trouble.Trouble {
	if !s.isOutdated(v) || v.Problem != "" {
		return nil
	}
	t, until := troubleOf(v, "restore_unfinished", trouble.Severity_WARNING), time.Unix(s.storage.record.Recovery.Until, 0).UTC().Format(time.RFC3339)
	if s.mayBeRollingBack() {
		t.Severity = trouble.Severity_NOTICE
	}
	t.Since, t.Step = float64(s.settings().Since), reason.Do(reason.ListVolumes)
	t.Text = fmt.Sprintf("`troupe restore --kit` has returned the cluster to %s, but volume %s still has its later files. If the command was interrupted, "+
		"continue with `troupe volume restore %[2]s --snapshot=%[1]s --together`, or keep these files with `troupe snapshot accept %[2]s`", until, v.Name)
	return t
}

// hostPathTroubles reports the apps that may have started on an empty folder. The master can't know whether their files were copied.
func (s *Snapshotter) hostPathTroubles(now time.Time) (found []*trouble.Trouble) {
	recovery := s.storage.record.Recovery
	if now.Sub(time.Unix(recovery.GetBegan(), 0)) >= hostPathNotice {
		return nil
	}
	for _, one := range recovery.GetHostPaths() {
		found = append(found, &trouble.Trouble{
			Kind: "host_path_unrestored", Severity: trouble.Severity_NOTICE, Since: float64(recovery.Began), Step: reason.Do(reason.ShowApp, one.App),
			Affected: []string{"app " + one.App}, AffectedCount: 1, Group: groupOf(one.App),
			Text: fmt.Sprintf("`troupe restore --kit` hasn't restored the host path %s of app %s; on a new host, the app lacks those files until you restore them with `troupe snapshot restore`",
				one.Path, one.App),
		})
	}
	return found
}

// accept ends the problems of this file for a volume.
func (s *Snapshotter) accept(ctx actors.Context, msg *snapshots.AcceptVolume) {
	if !s.storage.loaded {
		ctx.Reply(refuse(statusUnavailable, calls.NotLoaded))
		return
	}
	record, v, series := s.storage.record, s.volume(msg.Volume), s.catalog.series(s.settings(), ctx.Now())
	if v == nil || !s.isOutdated(v) && s.shrinkingTrouble(v, series[v.Name], ctx.Now()) == nil {
		ctx.Reply(refuse(statusConflict, "`troupe trouble` reports nothing to accept for the volume %s", msg.Volume))
		return
	}
	if s.isOutdated(v) {
		record.Recovery.Outdated = slices.DeleteFunc(record.Recovery.Outdated, func(id string) bool { return id == v.PersistenceId })
	}
	record.Accepted = slices.DeleteFunc(record.Accepted, func(one *snapshots.Snapshot) bool { return one.Volume == v.Name || series[one.Volume] == nil })
	for _, one := range slices.Backward(series[v.Name]) {
		if one.PersistenceId == v.PersistenceId {
			record.Accepted = append(record.Accepted, &snapshots.Snapshot{Volume: v.Name, PersistenceId: v.PersistenceId, Time: one.Time, Bytes: one.Bytes})
			break
		}
	}
	s.storage.responses = append(s.storage.responses, response{ctx.Sender(), &snapshots.Outcome{}})
	s.store(ctx)
	s.report(ctx)
}
