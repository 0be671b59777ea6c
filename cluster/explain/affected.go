package explain

import (
	"slices"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/trouble"
)

// affected contains the tasks affected by a problem.
type affected struct {
	names []string
	tasks int
	// unattended is set if a framework of the tasks doesn't report whether its apps are still available.
	unattended bool
}

// mostNamed is the maximum number of listed names.
const mostNamed = 5

func newAffected(tasks []*view.Task, of *view.Framework) *affected {
	a := &affected{}
	for _, task := range tasks {
		a.add(task, of)
	}
	return a
}

func (a *affected) add(task *view.Task, of *view.Framework) {
	a.tasks++
	a.unattended = a.unattended || !of.Fact.Reports
	if len(a.names) == mostNamed { // There may be a million more.
		return
	}
	if name := task.GetName() + " of " + nameOfFramework(of); !slices.Contains(a.names, name) {
		a.names = append(a.names, name)
	}
}

// addAffectedTasks adds the tasks to a trouble. If its severity isn't set, it becomes critical if an app may be
// unavailable without a trouble of its own, and otherwise a warning.
func (a *affected) addAffectedTasks(t *trouble.Trouble) *trouble.Trouble {
	if a != nil {
		t.Affected, t.AffectedCount = a.names, uint32(a.tasks)
	}
	if t.Severity == trouble.Severity_SEVERITY_UNSPECIFIED {
		t.Severity = trouble.Severity_WARNING
		if a != nil && a.unattended {
			t.Severity = trouble.Severity_CRITICAL
		}
	}
	return t
}

func (s *snapshot) tasksByAgent(of func(*view.Framework) []*view.Task) map[string]*affected {
	byAgent := map[string]*affected{}
	for _, f := range s.registered {
		for _, task := range of(f) {
			id := task.GetAgentId().GetValue()
			if byAgent[id] == nil {
				byAgent[id] = &affected{}
			}
			byAgent[id].add(task, f)
		}
	}
	return byAgent
}
