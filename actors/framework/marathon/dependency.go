package marathon

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// graph contains the dependencies between apps.
type graph struct {
	apps   map[string]*pb.App
	groups map[string]*pb.GroupRecord
	ids    []string // sorted, so the apps of a group are adjacent
}

func newGraph(apps map[string]*pb.App, groups map[string]*pb.GroupRecord) *graph {
	return &graph{apps: apps, groups: groups, ids: values.SortedKeys(apps)}
}

// direct returns the apps and groups that an app or its groups depend on. A group can depend on one of its own apps.
// All other apps in the group then wait for it.
func (g *graph) direct(id string) []string {
	all := slices.Clone(g.apps[id].GetDependencies())
	for at := appid.Parent(id); ; at = appid.Parent(at) {
		for _, dependency := range g.groups[at].GetDependencies() {
			if dependency != id && !appid.Inside(id, dependency) {
				all = append(all, dependency)
			}
		}
		if at == "/" {
			return all
		}
	}
}

// members returns the apps in a group.
func (g *graph) members(group string) []string {
	prefix := strings.TrimSuffix(group, "/") + "/"
	first, _ := slices.BinarySearch(g.ids, prefix)
	last := first
	for last < len(g.ids) && strings.HasPrefix(g.ids[last], prefix) {
		last++
	}
	return g.ids[first:last]
}

// needs returns the apps and groups that must be ready before this one. A group is ready when its apps are ready.
func (g *graph) needs(id string) []string {
	if g.apps[id] == nil {
		return g.members(id)
	}
	var all []string
	for _, dependency := range g.direct(id) {
		if appid.Inside(id, dependency) {
			others := slices.Clone(g.members(dependency))
			all = append(all, slices.DeleteFunc(others, func(other string) bool { return other == id })...)
		} else if dependency != id {
			all = append(all, dependency)
		}
	}
	return all
}

// walk visits all apps in dependency order. It returns the length of the longest dependency chain of each app, or a
// cycle.
func (g *graph) walk() (depths map[string]int, cycle []string) {
	const isDeploying = -1
	depths = map[string]int{}
	var path []string
	var visit func(id string) bool
	visit = func(id string) bool {
		if depth, seen := depths[id]; seen {
			if depth == isDeploying {
				cycle = append(slices.Clone(path[slices.Index(path, id):]), id)
			}
			return depth != isDeploying
		}
		depths[id], path = isDeploying, append(path, id)
		deepest, step := 0, 0
		if g.apps[id] != nil {
			step = 1
		}
		for _, other := range g.needs(id) {
			if !visit(other) {
				return false
			}
			if g.apps[other] != nil || len(g.members(other)) > 0 {
				deepest = max(deepest, step+depths[other])
			}
		}
		depths[id], path = deepest, path[:len(path)-1]
		return true
	}
	for _, id := range g.ids {
		if !visit(id) {
			return nil, cycle
		}
	}
	return depths, nil
}

// checkDependencies rejects apps with circular dependencies.
func (m *Marathon) checkDependencies(p *refusal.Problems, changes []definition.Change, groups map[string]*pb.GroupRecord) {
	depends := slices.ContainsFunc(changes, func(c definition.Change) bool { return len(c.After.GetDependencies()) > 0 })
	for _, group := range groups { // any order: this checks whether one exists
		depends = depends || len(group.GetDependencies()) > 0
	}
	if !depends {
		return
	}
	if _, cycle := newGraph(m.reachableApps(changes, groups), groups).walk(); cycle != nil {
		p.Add("/dependencies", "Dependency graph has cyclic dependencies. Each of these depends on the next one: %s", strings.Join(cycle, ", "))
	}
}

// reachableApps returns the definitions after a change that can be part of a new cycle: the changed apps, those in
// changed groups, and everything that they depend on.
func (m *Marathon) reachableApps(changes []definition.Change, groups map[string]*pb.GroupRecord) map[string]*pb.App {
	g, seen := &graph{apps: map[string]*pb.App{}, groups: groups}, map[string]bool{}
	var open []string
	add := func(id string, def *pb.App) {
		if !seen[id] && def != nil {
			g.apps[id], open = def, append(open, id)
		}
		seen[id] = true
	}
	expanded := map[string]bool{}
	expand := func(id string) { // of an app or a group
		if expanded[id] {
			return
		}
		expanded[id] = true
		add(id, m.apps.Get(id).definition())
		for a := range m.apps.Below(id) {
			add(a.id(), a.definition())
		}
	}
	for _, c := range changes {
		add(c.ID, c.After)
	}
	for id, group := range groups { // any order: the result is a set
		if group != m.groups[id] {
			expand(id)
		}
	}
	for ; len(open) > 0; open = open[1:] {
		for _, dependency := range g.direct(open[0]) {
			expand(dependency)
		}
	}
	return g.apps
}
