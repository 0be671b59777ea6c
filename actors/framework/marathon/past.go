package marathon

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Earlier versions of a group include apps that have since been deleted. Their definitions are therefore kept. The last
// one marks the deletion.

// rememberedApps is the maximum number of deleted apps to remember.
const rememberedApps = 1000

// retire records a deleted app, and removes the oldest one if there are too many.
func (m *Marathon) retire(a *app) {
	a.record.Running, a.record.LastFailure = nil, nil
	m.past.Delete(a.id())
	m.past.Set(a.id(), a.record)
	m.keep(a)
	if oldest, _, _ := m.past.Oldest(); m.past.Len() > rememberedApps {
		m.past.Delete(oldest)
		delete(m.sizes, oldest)
		m.reviewReferences(oldest)
		m.records.Forget(keyApp + oldest)
	}
}

// restorePast recognizes the apps that were retired before a restart.
func (m *Marathon) restorePast() {
	var past []*pb.AppRecord
	m.apps = slices.DeleteFunc(m.apps, func(a *app) bool {
		retired := a.record.GetDeleted() && a.record.Running == nil && len(a.instances) == 0
		if retired {
			past = append(past, a.record)
		}
		return retired
	})
	deletion := func(of *pb.AppRecord) string {
		if len(of.Versions) == 0 { // It never existed, but was deleted with its group.
			return ""
		}
		return of.Versions[len(of.Versions)-1].GetVersion()
	}
	slices.SortStableFunc(past, func(a, b *pb.AppRecord) int { return strings.Compare(deletion(a), deletion(b)) })
	for _, record := range past {
		m.past.Set(record.GetId(), record)
	}
}

// histories returns the records of all current and former apps in a group.
func (m *Marathon) histories(group string) []*pb.AppRecord {
	var all []*pb.AppRecord
	for a := range m.apps.Below(group) {
		all = append(all, a.record)
	}
	for id, record := range m.past.All() {
		if appid.Inside(id, group) {
			all = append(all, record)
		}
	}
	slices.SortFunc(all, func(a, b *pb.AppRecord) int { return strings.Compare(a.GetId(), b.GetId()) })
	return all
}

// statusesAt returns apps or pods as they were at a certain time.
func (m *Marathon) statusesAt(msg *pb.FindApps) []*pb.AppStatus {
	var found []*pb.AppStatus
	for _, record := range m.histories(appid.Absolute(msg.Group)) {
		then := definition.AsOf(record, msg.AsOf)
		if then == nil || definition.IsPod(then) != msg.Pods || !m.sees(record.GetId()) {
			continue
		}
		status := &pb.AppStatus{}
		if a := m.apps.Get(record.GetId()); a.definition() != nil {
			status = m.status(a, !msg.WithoutTasks)
		}
		status.App = then
		found = append(found, status)
	}
	return found
}

// knowsGroupAt reports whether the state of a group at that time is known. The group didn't exist before its first app.
func (m *Marathon) knowsGroupAt(group, version string) bool {
	at, err := time.Parse(values.TimeFormat, version)
	if err != nil || at.After(m.latest) {
		return false
	}
	return slices.ContainsFunc(m.histories(group), func(record *pb.AppRecord) bool {
		return len(record.GetVersions()) > 0 && record.Versions[0].GetVersion() <= version
	})
}

// storedHistory lists the apps of a group whose definitions are stored.
func (m *Marathon) storedHistory(group string) *pb.HistoryFound {
	found := &pb.HistoryFound{}
	for _, record := range m.histories(appid.Absolute(group)) {
		if len(record.Versions) > 0 {
			found.Names = append(found.Names, record.GetId())
		}
	}
	return found
}

// deleteHistory removes the definitions of the retired apps in a group, and the ended operations and runs that can contain copies. An
// app keeps its addresses, so that other apps get them late.
func (m *Marathon) deleteHistory(s *framework.Session, group string) {
	group = appid.Absolute(group)
	for _, id := range m.storedHistory(group).Names {
		if former := m.past.Get(id); former != nil {
			record := &pb.AppRecord{
				Id: former.Id, Deleted: former.Deleted, ServiceNumber: former.ServiceNumber, MemberServiceNumbers: former.MemberServiceNumbers,
			}
			m.past.Set(id, record)
			m.keepRecord(record)
		}
	}
	for op := range m.operations.ended.Values() {
		if isOperationOf(group, op) {
			m.forgetOperation(op)
		}
	}
	for r := range m.runs.Values() {
		if appid.Inside(r.record.Run.AppId, group) && m.past.Has(r.record.Run.AppId) && m.canForget(r) {
			m.forgetRun(r)
		}
	}
	m.journal.Answer(s, m.storedHistory(group))
}

// isOperationOf reports whether all apps of an operation are in a group. If it has no apps, the groups of its steps count.
func isOperationOf(group string, op *pb.Operation) bool {
	if apps := operation.Apps(op); len(apps) > 0 {
		return !slices.ContainsFunc(apps, func(id string) bool { return !appid.Inside(id, group) })
	}
	return !slices.ContainsFunc(operation.Groups(op), func(id string) bool { return id != group && !appid.Inside(id, group) })
}
