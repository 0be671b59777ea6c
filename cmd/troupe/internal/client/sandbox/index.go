package sandbox

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// Index finds the sandboxes of many tasks with one request for each host. Find needs three for each task.
type Index struct {
	master cli.Endpoint
	hosts  func() ([]*tasklogs.Host, error)
	tasks  map[string]*tasklogs.Task // by ID
	// isComplete means that no disk has other tasks of the query.
	isComplete bool
}

// NewIndex returns an empty index. It requests the list of hosts in the background, while the caller looks up the tasks.
func NewIndex(ctx context.Context, master cli.Endpoint) *Index {
	return &Index{master: master, hosts: cli.Ahead(func() ([]*tasklogs.Host, error) { return listHosts(ctx, master) })}
}

// Load lists the tasks of a query on the agents with these IDs; nil: on all. It ignores errors, because Find reports them for the
// affected tasks.
func (x *Index) Load(ctx context.Context, query tasklogs.Query, agents map[string]bool) {
	hosts, err := x.hosts()
	if err != nil {
		return
	}
	named := slices.DeleteFunc(slices.Clone(hosts), func(host *tasklogs.Host) bool { return !agents[host.ID] })
	if agents != nil && len(named) == len(agents) { // Otherwise an agent may have a new ID.
		hosts = named
	}
	found := storedOn(ctx, x.master, hosts, query)
	x.tasks, x.isComplete = map[string]*tasklogs.Task{}, len(found.Failures) == 0 && !query.Running
	for _, task := range found.Tasks {
		x.tasks[task.ID] = task
	}
}

// Find is like the function Find, for a task of the query.
func (x *Index) Find(ctx context.Context, framework, id string) (Sandbox, error) {
	switch task := x.tasks[id]; {
	case task == nil && x.isComplete:
		return findKnown(ctx, x.master, framework, id)
	case task == nil, framework != "" && task.Framework != framework:
	case task.Written > 0 || !task.Running: // Otherwise only the master knows whether it is still starting.
		return Of(x.master, task)
	}
	return Find(ctx, x.master, framework, id)
}
