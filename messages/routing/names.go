package routing

import (
	"path"
	"slices"
	"strings"
)

// Domain is the end of the full names of services.
const Domain = "marathon.vip.mesos"

// InstanceDomain is the end of the names that list the instances of a service, as in Mesos-DNS.
const InstanceDomain = "marathon.mesos"

// FullName returns the name of a service that is unique among all groups: db.shop.marathon.vip.mesos for /shop/db.
func FullName(id string) string {
	parts := strings.Split(strings.Trim(id, "/"), "/")
	slices.Reverse(parts)
	return strings.Join(parts, ".") + "." + Domain
}

// Visible returns the groups whose services a client in these groups reaches, nearest first: its own, and then those
// above them, except the root.
func Visible(groups []string) []string {
	var visible []string
	for level := groups; len(level) > 0; {
		var above []string
		for _, group := range level {
			if slices.Contains(visible, group) {
				continue
			}
			visible = append(visible, group)
			if parent := path.Dir(group); len(parent) > 1 {
				above = append(above, parent)
			}
		}
		level = above
	}
	return visible
}

// Reaches reports whether a client may connect to a service or member in the target groups.
func Reaches(client, target []string) bool {
	return slices.ContainsFunc(Visible(client), func(group string) bool { return slices.Contains(target, group) })
}

// MemberNames returns the names that a member can have in DNS, without duplicates.
func MemberNames(candidates ...string) (names []string) {
	for _, name := range candidates {
		if name = strings.ToLower(name); checkAlias(name) == nil && name != "localhost" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Home returns the group of a member's definition. It is empty if a client has several groups, and its agent is too old to report it.
func (m *Member) Home() string {
	switch {
	case m.GetService() != "":
		return path.Dir(m.Service)
	case m.GetDefinitionGroup() == "" && len(m.GetGroups()) == 1:
		return m.Groups[0]
	}
	return m.GetDefinitionGroup()
}
