package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// tasksOutsideQuota returns the top-level groups whose role has a quota limit that some of their confined apps escape, because
// these have another role. Jobs follow the quota by themselves.
func tasksOutsideQuota(s *snapshot, _ time.Time) (found []*trouble.Trouble) {
	limited := slices.DeleteFunc(s.view.Roles(s.who), func(role *view.Role) bool { return len(role.Limit) == 0 })
	if len(limited) == 0 {
		return nil
	}
	for _, f := range s.registered {
		outside := map[string][]*view.Task{}
		for _, task := range f.Tasks {
			if appOf(task) == "" || !secrets.IsConfined(task.GetLabels()) || task.GetState().IsTerminal() || len(task.Resources) == 0 {
				continue
			}
			group := appid.TopLevel(rights.GroupOf(task.GetTaskId().GetValue(), task.GetLabels()))
			if task.Resources[0].GetAllocationInfo().GetRole() != group {
				outside[group] = append(outside[group], task)
			}
		}
		for _, role := range limited {
			if tasks := outside[role.Name]; len(tasks) > 0 {
				escaping := newAffected(tasks, f).addAffectedTasks(&trouble.Trouble{
					Kind: "quota_bypassed", Next: command("explain", "group.enforceRole"),
					Text: fmt.Sprintf("the quota of role %[1]s doesn't limit some apps of the group /%[1]s, because they have another role; "+
						"give them `role: %[1]s`, and set `enforceRole: true` in the group for new apps", role.Name),
				})
				escaping.Severity = trouble.Severity_WARNING
				found = append(found, escaping)
			}
		}
	}
	return found
}
