package access

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/text"
)

// ParseACLs parses rules in the format of Mesos' --acls: {"permissive": false, "run_tasks": [{"principals": {"values":
// ["ann"]}, "users": {"type": "ANY"}}]}. All mistakes are reported with their position, including those that Mesos
// ignores, because an ignored rule leaves an endpoint unprotected.
func ParseACLs(content string) (*ACLs, error) {
	root, err := readJSON(content)
	if err != nil {
		return nil, err
	}
	members, err := root.members()
	if err != nil {
		return nil, err
	}
	a := &ACLs{permissive: true, rules: map[string]*ruleList{}}
	for _, member := range members {
		if member.name == "permissive" {
			if a.permissive, err = member.bool(); err != nil {
				return nil, err
			}
			continue
		}
		action, known := actions()[cmp.Or(formerActions[member.name], member.name)]
		if !known {
			names := append(slices.Sorted(maps.Keys(actions())), "permissive")
			return nil, member.wrong("unknown action%s", text.DidYouMean(member.name, names))
		}
		if _, twice := a.rules[action.ACL]; twice {
			return nil, member.wrong("duplicate rules: %s has two names; merge them into one list", action.ACL)
		}
		if a.rules[action.ACL], err = readRules(member, action); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// formerActions are names that Mesos has changed. Older files and the template in its documentation still use them.
var formerActions = map[string]string{"get_weights": "view_roles", "shutdown_frameworks": "teardown_frameworks"}

// Actions returns all actions that endpoints and calls require, ordered by their names in the file.
func Actions() []rights.Action {
	list := make([]rights.Action, 0, len(actions()))
	for _, name := range slices.Sorted(maps.Keys(actions())) {
		list = append(list, actions()[name])
	}
	return list
}

// actions contains the same actions by their names in the file.
var actions = sync.OnceValue(func() map[string]rights.Action {
	all := map[string]rights.Action{}
	for _, group := range table() {
		for _, rule := range group {
			for _, action := range slices.Concat(rule.Needs, rule.Within) {
				all[action.ACL] = action
			}
		}
	}
	return all
})

func readRules(list *jsonNode, action rights.Action) (*ruleList, error) {
	items, err := list.items()
	if err != nil {
		return nil, err
	}
	rules := &ruleList{named: map[string][]int{}}
	for _, item := range items {
		members, err := item.members()
		if err != nil {
			return nil, err
		}
		var principals, objects entity
		for _, member := range members {
			switch member.name {
			case "principals":
				principals, err = readEntity(member, nil)
			case action.Object:
				objects, err = readEntity(member, &action)
			default:
				err = member.wrong("expected only principals and %s", action.Object)
			}
			if err != nil {
				return nil, err
			}
		}
		if len(members) != 2 {
			return nil, item.wrong("expected principals and %s", action.Object)
		}
		rules.add(principals, objects)
	}
	return rules, nil
}

// readEntity parses {"values": […]} or {"type": "ANY"}. action is nil for principals.
func readEntity(p *jsonNode, action *rights.Action) (e entity, err error) {
	members, err := p.members()
	if err != nil {
		return e, err
	}
	var values []*jsonNode
	named := ""
	for _, member := range members {
		switch member.name {
		case "type":
			named, err = member.text()
		case "values":
			values, err = member.items()
		default:
			err = member.wrong("expected values, or a type%s", text.DidYouMean(member.name, []string{"values", "type"}))
		}
		if err != nil {
			return e, err
		}
	}
	switch named {
	case "ANY":
		e.kind = anything
	case "NONE":
		e.kind = none
	case "", "SOME":
		if len(values) == 0 {
			return e, p.wrong(`no match: expected {"values": [one or more]}, {"type": "ANY"} or {"type": "NONE"}`)
		}
	default:
		return e, p.wrong("invalid type %q: expected ANY or NONE%s", named, text.DidYouMean(named, []string{"ANY", "NONE"}))
	}
	if e.kind != some && len(values) > 0 {
		return e, p.wrong("values and type %s can't be used together; remove one of them", named)
	}
	if len(values) > 0 && action != nil && !action.HasNames() {
		return e, p.wrong(`%s can't be restricted individually here: expected {"type": "ANY"} or {"type": "NONE"}`, action.Object)
	}
	for _, value := range values {
		name, err := readName(value, action)
		if err != nil {
			return e, err
		}
		e.values = append(e.values, name)
	}
	return e, nil
}

func readName(value *jsonNode, action *rights.Action) (string, error) {
	name, err := value.text()
	switch {
	case err != nil:
		return "", err
	case name == "":
		return "", value.wrong("empty value")
	case name != text.Trim(name):
		return "", value.wrong("%q has leading or trailing blanks", name)
	case action != nil && action.Object == "roles":
		if err := resources.ValidateRole(strings.TrimSuffix(name, "/%")); err != nil {
			return "", value.wrong("%v; expected a role, or ROLE/%% for all roles below it", err)
		}
	case action != nil && action.Object == "paths" && !slices.Contains(authorizable, name) && !isService(name):
		return "", value.wrong("endpoint %q has no rule of its own; expected /services/NAME or one of %s", name, strings.Join(authorizable, ", "))
	}
	return name, nil
}

// isService reports whether a path is /services/NAME. A path below it would never match.
func isService(path string) bool {
	name, found := strings.CutPrefix(path, "/services/")
	return found && name != "" && !strings.Contains(name, "/")
}

// authorizable are the endpoints that the file can contain, as in Mesos. Not all of them are implemented.
var authorizable = []string{"/containers", "/containerizer/debug", "/files/debug", "/logging/toggle", "/metrics/snapshot", "/monitor/statistics"}
