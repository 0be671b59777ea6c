package view

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/sets"
)

// Set is a set that a framework has declared with at least one member.
type Set struct {
	Name                 string
	Size, MaxUnavailable int
	Vacancies            []Vacancy
}

// Vacancy is a member of a set that has no active task.
type Vacancy struct {
	Member int
	// Since is when this master last saw a task of the member, or else when it received the member's declaration.
	Since time.Time
	// Hostname belongs to the agent of that task; empty if this master has seen none.
	Hostname string
}

// setNode follows the members of a set. Completed tasks can't serve this purpose, because the master keeps only the latest ones.
type setNode struct {
	maxUnavailable int
	members        []Vacancy // by number; valid while the member has no task
}

func declaresSet(group *references.Group) bool {
	return slices.ContainsFunc(group.GetDefinitions(), func(d *references.Definition) bool { return d.Set != nil })
}

// declareSets updates the sets after a change of the references. Of two declarations with one name, the larger one counts.
func (n *frameworkNode) declareSets(now time.Time) {
	declared := map[string]setNode{}
	for group := range n.references.Read {
		for _, d := range group.Definitions {
			if int(d.Set.GetSize()) <= len(declared[d.Id].members) {
				continue
			}
			members := make([]Vacancy, d.Set.Size)
			for number := copy(members, n.sets[d.Id].members); number < len(members); number++ {
				members[number] = Vacancy{Member: number, Since: now}
			}
			declared[d.Id] = setNode{int(d.Set.MaxUnavailable), members}
		}
	}
	n.sets = declared
}

// noteMember records that a task is active, or was until now.
func (v *OfMaster) noteMember(framework *frameworkNode, task *mesos.Task) {
	if len(framework.sets) == 0 {
		return
	}
	name, number, ok := sets.MemberOf(task.Labels)
	if !ok || number >= len(framework.sets[name].members) {
		return
	}
	member := &framework.sets[name].members[number]
	member.Since = v.now()
	if agent := v.agents.Get(task.AgentId.GetValue()); agent != nil {
		member.Hostname = cmp.Or(agent.fact.GetAgent().GetHostname(), member.Hostname)
	}
}

// Sets returns the sets of a registered framework, sorted by name.
func (v *OfMaster) Sets(framework string) (all []Set) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	node := v.frameworks.Get(framework)
	if node == nil || len(node.sets) == 0 {
		return nil
	}
	type member struct {
		set    string
		number int
	}
	active := map[member]bool{}
	for task := range node.tasks[local.TaskChanged_ACTIVE].Read {
		if name, number, ok := sets.MemberOf(task.Labels); ok && !task.GetState().IsTerminal() {
			active[member{name, number}] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(node.sets)) {
		set := node.sets[name]
		vacancies := slices.DeleteFunc(slices.Clone(set.members), func(one Vacancy) bool { return active[member{name, one.Member}] })
		all = append(all, Set{name, len(set.members), set.maxUnavailable, vacancies})
	}
	return all
}
