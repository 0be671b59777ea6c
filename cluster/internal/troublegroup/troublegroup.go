// Package troublegroup assigns the problems that services report to groups, for permissions and notifications.
package troublegroup

import (
	"cmp"
	"path"
	"strings"

	"github.com/troupe-project/troupe/messages/trouble"
)

// Of returns the group of the app, job or volume that a service's problem affects; empty if it affects several or none.
func Of(one *trouble.Trouble) string {
	if strings.HasPrefix(one.Kind, "volume_") {
		return commonGroup(one.Affected)
	}
	if len(one.Affected) != 1 {
		return ""
	}
	if id, isApp := strings.CutPrefix(one.Affected[0], "app "); isApp {
		return path.Dir(id)
	}
	if strings.HasPrefix(one.Affected[0], "job ") {
		return cmp.Or(one.Group, "/")
	}
	return ""
}

// commonGroup returns the group of a volume and its apps; empty if their groups differ.
func commonGroup(affected []string) (group string) {
	for _, object := range affected {
		_, id, _ := strings.Cut(object, " ")
		if !path.IsAbs(id) || group != "" && group != path.Dir(id) {
			return ""
		}
		group = path.Dir(id)
	}
	return group
}
