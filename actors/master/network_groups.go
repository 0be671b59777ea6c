package master

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// A router gets the part of the table for the groups of its host's tasks and members. It gets that of a new group before the launch, on the
// same connection, so a container's first query finds its names.

// groupLinger is the longest time for which a router keeps a group that its host no longer uses. A series of jobs or restarts doesn't
// transfer the group each time.
const groupLinger = 30 * time.Second

// prepareRouter must be called before a task is sent to an agent.
func (m *Master) prepareRouter(ctx actors.Context, a *agent, task *mesos.TaskInfo) {
	m.addGroups(ctx, a.id, slices.Concat(networkGroups(task.GetContainer()), networkGroups(task.GetExecutor().GetContainer())))
}

func networkGroups(container *mesos.ContainerInfo) []string {
	return routing.Joined(container).GetGroups()
}

// addGroups sends a router what it lacks for these groups.
func (m *Master) addGroups(ctx actors.Context, id string, groups []string) {
	n := &m.network
	if len(groups) == 0 {
		return
	}
	r := m.reachableRouter(id)
	if r == nil {
		return
	}
	if n.requested.Has(id) && n.feed.Hosts().Get(id) != nil {
		m.sendSnapshot(ctx, id, r, false)
	}
	if r.subscribed && slices.ContainsFunc(groups, func(group string) bool { return !slices.Contains(r.groups, group) }) {
		m.setGroups(ctx, id, r, slices.Concat(r.groups, groups))
		n.reviewLater(ctx, id)
	}
}

func (m *Master) setGroups(ctx actors.Context, id string, r *router, groups []string) {
	r.groups = slices.Compact(slices.Sorted(slices.Values(groups)))
	if change := m.network.feed.Subscribe(id, r.groups); change != nil {
		m.network.send(ctx, r, change, false, false)
	}
}

// usedGroups returns the groups of an agent's members, executors and tasks. isSettled means that its members have all of them, so that
// the agent reports their end.
func (m *Master) usedGroups(id string) (groups []string, isSettled bool) {
	for _, member := range m.network.table.MembersOn(id) {
		groups = append(groups, member.Groups...)
	}
	a, groups := m.agents.Get(id), slices.Compact(slices.Sorted(slices.Values(groups)))
	ofMembers := len(groups)
	for _, t := range a.tasks.list {
		if t.holdsResources() {
			groups = append(groups, networkGroups(t.proto.Container)...)
		}
	}
	for e := range a.executors.Values() {
		groups = append(groups, networkGroups(e.info.Container)...)
	}
	groups = slices.Compact(slices.Sorted(slices.Values(groups)))
	return groups, len(groups) == ofMembers
}

// reviewLater notes that a router may have a group that its host no longer uses.
func (n *network) reviewLater(ctx actors.Context, id string) {
	if n.unreviewed.Len() == 0 {
		ctx.After(groupLinger, &local.RouterGroupsDue{})
	}
	n.unreviewed.Set(id, true)
}

// reviewGroups removes the unused groups from the routers.
func (m *Master) reviewGroups(ctx actors.Context) {
	n, due := &m.network, m.network.unreviewed
	n.unreviewed = ordered.Map[string, bool]{}
	for id := range due.All() {
		if r := m.reachableRouter(id); r != nil && r.subscribed {
			groups, isSettled := m.usedGroups(id)
			if m.setGroups(ctx, id, r, groups); !isSettled {
				n.reviewLater(ctx, id)
			}
		}
	}
}
