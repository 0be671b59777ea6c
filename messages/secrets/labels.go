package secrets

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Labels that Marathon and Chronos add to tasks and executors. Masters trust them for frameworks in
// --service_principals, and add them themselves for frameworks that belong to a group.
const (
	// GroupLabel is the ID of the group of the app, pod or job. It is missing for the group /.
	GroupLabel = "troupe.group"
	// UsesLabel lists the names of the secrets that the definition refers to, comma-separated.
	UsesLabel = "troupe.secrets"
	// PermissionsLabel lists the octal modes of the volumes of the type SECRET, in their order, comma-separated. A file with an owner
	// has MODE:UID:GID.
	PermissionsLabel = "troupe.permissions"

	confinedLabel = "troupe.confined" // rights.ConfinedLabel, whose package imports this one
)

// reservedPrefix begins all labels that one component of Troupe sets and another one trusts.
const reservedPrefix = "troupe."

// IsReserved reports whether definitions can't contain a label, because masters and agents rely on it.
func IsReserved(label string) bool { return strings.HasPrefix(label, reservedPrefix) }

// Scope contains what masters and agents must know of a definition to provide its secrets and files.
type Scope struct {
	Group string
	// Sources are those of the definition's secrets.
	Sources []string
	// Files are the volumes of the task's container.
	Files []File
}

// AddTo returns the labels of a definition with those of the scope. It drops reserved labels, which definitions from
// earlier versions can contain.
func (s Scope) AddTo(labels *mesos.Labels) *mesos.Labels {
	list := slices.DeleteFunc(slices.Clone(labels.GetLabels()), func(label *mesos.Label) bool { return IsReserved(label.GetKey()) })
	add := func(key string, values ...string) {
		if len(values) > 0 {
			list = append(list, &mesos.Label{Key: &key, Value: new(strings.Join(values, ","))})
		}
	}
	if s.Group != "/" {
		add(GroupLabel, s.Group)
	}
	var names []string
	for _, source := range s.Sources {
		if name := Name(source); CheckName(name) == nil { // Others are only for resolvers.
			names = append(names, name)
		}
	}
	slices.Sort(names)
	add(UsesLabel, slices.Compact(names)...)
	add(PermissionsLabel, modesOf(s.Files)...)
	if len(list) == 0 {
		return nil
	}
	return &mesos.Labels{Labels: list}
}

// GroupOf returns the group in the labels of a task or executor.
func GroupOf(labels *mesos.Labels) string { return cmp.Or(valueOf(labels, GroupLabel), "/") }

// FrameworkGroup returns the group to which a framework and all its tasks belong; empty if it has none.
func FrameworkGroup(info *mesos.FrameworkInfo) string { return valueOf(info.GetLabels(), GroupLabel) }

// AreProvidedTo reports whether masters with these service principals trust the labels of a framework's tasks. Without any, they
// may not authenticate frameworks.
func AreProvidedTo(info *mesos.FrameworkInfo, services []string) bool {
	return slices.Contains(services, info.GetPrincipal()) || len(services) > 0 && FrameworkGroup(info) != ""
}

// IsConfined reports whether the labels are those of a confined task.
func IsConfined(labels *mesos.Labels) bool { return valueOf(labels, confinedLabel) != "" }

// UsedBy returns the names of the secrets in the labels of a task.
func UsedBy(labels *mesos.Labels) []string { return listOf(labels, UsesLabel) }

func valueOf(labels *mesos.Labels, key string) string {
	for _, label := range labels.GetLabels() {
		if label.GetKey() == key {
			return label.GetValue()
		}
	}
	return ""
}

func listOf(labels *mesos.Labels, key string) []string {
	return strings.FieldsFunc(valueOf(labels, key), func(c rune) bool { return c == ',' })
}
