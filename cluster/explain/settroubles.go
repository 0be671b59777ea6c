package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// This file compares the sets that frameworks have declared with their tasks.

const (
	kindSetIncomplete = "set_incomplete"
	// replacementTime is how long a member may have no task, as during an update or after a failover.
	replacementTime = time.Minute
)

// incompleteSets returns a problem for each connected framework whose sets lack members. It describes the worst set. Marathon reports
// its sets as apps, and missingFrameworks covers disconnected frameworks.
func incompleteSets(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if !f.Fact.Connected || service.ClaimedKind(f.Fact.Framework) != "" {
			continue
		}
		var incomplete []*trouble.Trouble
		for _, set := range s.view.Sets(f.ID()) {
			set.Vacancies = slices.DeleteFunc(set.Vacancies, func(one view.Vacancy) bool { return now.Sub(one.Since) < replacementTime })
			if len(set.Vacancies) > 0 {
				incomplete = append(incomplete, s.incompleteSet(f, set, now))
			}
		}
		if len(incomplete) == 0 {
			continue
		}
		worst := slices.MaxFunc(incomplete, func(a, b *trouble.Trouble) int {
			return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(len(b.Hosts), len(a.Hosts))) // Absent hosts are reported anyway.
		})
		if len(incomplete) > 1 {
			worst.Text += fmt.Sprintf("; %d of its sets lack members", len(incomplete))
		}
		if s.hasWarning(f, now) { // A notice causes no second alert, and keeps an earlier one open.
			worst.Severity = trouble.Severity_NOTICE
		}
		found = append(found, worst)
	}
	return found
}

func (s *snapshot) incompleteSet(f *view.Framework, set view.Set, now time.Time) *trouble.Trouble {
	name, first := nameOfFramework(f), slices.MinFunc(set.Vacancies, func(a, b view.Vacancy) int { return a.Since.Compare(b.Since) })
	hosts, isPlanned := s.awaitedHosts(set.Vacancies)
	one := &trouble.Trouble{
		Kind: kindSetIncomplete, Severity: trouble.Severity_WARNING, Key: name + ": ", Observer: observerOf(f), Hosts: hosts,
		Group: secrets.FrameworkGroup(f.Fact.Framework), Since: inSeconds(first.Since), Step: reason.Do(reason.Explain, f.ID()),
		Text: fmt.Sprintf("framework %s has no task for %d of %s of the set %q", name, len(set.Vacancies), count(set.Size, "member"), set.Name),
	}
	switch isWithinLimit := len(set.Vacancies) <= set.MaxUnavailable; {
	case isWithinLimit && isPlanned && !isOverdue(one.Since, now):
		one.Severity = trouble.Severity_NOTICE
	case (!isWithinLimit || len(set.Vacancies) == set.Size) && !secrets.IsConfined(f.Fact.Framework.Labels): // No deployer can raise an alarm.
		one.Severity = trouble.Severity_CRITICAL
	}
	return one
}

// hasWarning reports whether another problem already says why the tasks of a framework don't run.
func (s *snapshot) hasWarning(f *view.Framework, now time.Time) bool {
	only := *s
	only.registered = []*view.Framework{f}
	found := kinds.Complete(slices.Concat(waitingFrameworks(&only, now), failingTasks(&only, now), reportedByFrameworks(&only, now)))
	return slices.ContainsFunc(found, func(one *trouble.Trouble) bool { return one.Severity >= trouble.Severity_WARNING })
}

// awaitedHosts returns the hosts of missing members if all of them are out of service, and whether operators have planned that.
func (s *snapshot) awaitedHosts(vacancies []view.Vacancy) (hosts []string, isPlanned bool) {
	absent, awaited := s.hostsOutOfService(), map[string]bool{}
	for _, one := range vacancies {
		switch planned, isAbsent := absent[one.Hostname]; {
		case isAbsent:
			awaited[one.Hostname] = planned
		case one.Hostname == "" && one.Since.Sub(atSeconds(s.self.ElectedTime)) < publicationTime: // Only a former leader knew its host.
			maps.Copy(awaited, absent)
		default:
			return nil, false
		}
	}
	return slices.Sorted(maps.Keys(awaited)), len(awaited) > 0 && !slices.Contains(slices.Collect(maps.Values(awaited)), false)
}

// hostsOutOfService returns the hosts that get no tasks. The value is true if an operator has drained or deactivated the host.
func (s *snapshot) hostsOutOfService() map[string]bool {
	planned := map[string]bool{}
	for _, lost := range s.lost {
		if !s.hasSuccessor(lost) {
			planned[cmp.Or(lost.Hostname, lost.AgentId.GetValue())] = lost.Deactivated
		}
	}
	for _, info := range s.recovering {
		planned[info.GetHostname()] = s.view.IsDeactivated(info.GetId().GetValue())
	}
	for _, a := range s.agents {
		if a.Fact.Deactivated || !a.Fact.Connected {
			planned[hostOf(a)] = a.Fact.Deactivated
		}
	}
	for _, machine := range s.machines {
		if machine.GetMode() == mesos.MachineInfo_DOWN {
			planned[machineName(machine.GetId())] = true
		}
	}
	return planned
}
