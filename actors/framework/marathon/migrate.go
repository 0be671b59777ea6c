package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file converts the stored state of earlier releases. It runs at each start, because a backup can have any age. What can't be
// converted without restarting tasks stays as it is; see App.rules and audit.go.

// migrate converts the loaded records.
func (m *Marathon) migrate(s *framework.Session) {
	m.dateReleases(s)
	dropReusedServiceNumbers(m.allRecords())
	for _, a := range m.apps {
		if a.holdsData() && !a.isSealed { // Version 0.3.0 keeps the stored slots but launches the target in them, and deletes the seal.
			a.record.Rollout = nil
		}
	}
}

// dateReleases adds the time that the first releases didn't store.
func (m *Marathon) dateReleases(s *framework.Session) {
	for _, instance := range values.SortedKeys(m.releases) {
		if release := m.releases[instance]; release.Since == nil {
			release.Since = new(timestamp(s))
			m.journal.Keep(keyRelease+instance, release)
		}
	}
}

// dropReusedServiceNumbers removes the numbers of members that version 0.3.0 has given to apps.
func dropReusedServiceNumbers(records []*pb.AppRecord) {
	ofApps := map[uint32]bool{}
	for _, record := range records {
		ofApps[record.GetServiceNumber()] = true
	}
	for _, record := range records {
		if slices.ContainsFunc(record.MemberServiceNumbers, func(number uint32) bool { return ofApps[number] }) {
			record.MemberServiceNumbers = nil
		}
	}
}

// adoptRollout derives the rollout of an app whose current version comes from Marathon 0.3.0 or earlier. It needs the app's instances
// and deployment, so balance calls it.
func (m *Marathon) adoptRollout(a *app) {
	current := a.current()
	if current == nil {
		a.record.Rollout = nil
	}
	if a.record.Rollout.GetTarget().GetVersion() == current.GetVersion() {
		return
	}
	adopted := rollout.Adopted[*instance]{App: m.describe(a), Target: versionOf(current), Eager: m.locks[a.id()] == nil && a.set == nil}
	adopted.HasFiles = appdata.Writes(current)
	isUnproven, h := adopted.App.Deploying || a.fails() || a.hasOldInstances(), m.historyOf(a)
	for n, def := range h.Versions {
		if def.GetVersion() <= current.GetVersion() && (def != current || !isUnproven) && h.IsComplete(n) && def.GetInstances() > 0 {
			adopted.Stable = versionOf(def)
			break
		}
	}
	a.record.Rollout = &pb.RolloutRecord{}
	rollout.Handle(a.record.Rollout, adopted)
	rollout.Handle(a.record.Rollout, a.failure(a.record.LastFailure.GetTaskId()))
	if a.record.Rollout.Phase != pb.RolloutRecord_COMPLETE { // A complete one can be derived again, so an upgrade needn't write all apps.
		m.keep(a)
	}
}
