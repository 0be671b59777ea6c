package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// Masters forget finished tasks, and a new leader knows none. Agents find them on their disks.

// Stored lists the tasks of a query on all agents. A master of Mesos is reported as a failure.
func Stored(ctx context.Context, master cli.Endpoint, query tasklogs.Query) (*tasklogs.Found, error) {
	hosts, err := listHosts(ctx, master)
	if isUnknownPath(err) {
		return &tasklogs.Found{Failures: []error{tasklogs.Failure{Host: master.Address, Err: tasklogs.ErrUnsupported}}}, nil
	} else if err != nil {
		return nil, err
	}
	return storedOn(ctx, master, hosts, query), nil
}

func listHosts(ctx context.Context, master cli.Endpoint) (hosts []*tasklogs.Host, err error) {
	err = master.Get(ctx, "/master"+tasklogs.Path+"?hosts=true", &hosts)
	return hosts, err
}

func storedOn(ctx context.Context, master cli.Endpoint, hosts []*tasklogs.Host, query tasklogs.Query) *tasklogs.Found {
	found := tasklogs.Find(ctx, hosts, func(ctx context.Context, host *tasklogs.Host, path string) (io.ReadCloser, error) {
		agent, err := master.Access.Agent(host.PID)
		if err != nil {
			return nil, err
		}
		body, err := agent.Open(ctx, http.MethodGet, path, nil)
		if isUnknownPath(err) {
			err = tasklogs.ErrUnsupported
		}
		return body, err
	}, query)
	if query.Task != "" { // As for running tasks, an ID has precedence over a name, and a name over the beginning of an ID.
		keepIfAny(&found.Tasks, func(t *tasklogs.Task) bool { return t.ID == query.Task || t.HasName(query.Task) })
		keepIfAny(&found.Tasks, func(t *tasklogs.Task) bool { return t.App != "" || t.Job != "" })
	}
	return found
}

func keepIfAny(tasks *[]*tasklogs.Task, wanted func(*tasklogs.Task) bool) {
	if slices.ContainsFunc(*tasks, wanted) {
		*tasks = slices.DeleteFunc(*tasks, func(t *tasklogs.Task) bool { return !wanted(t) })
	}
}

func isUnknownPath(err error) bool {
	refused, is := errors.AsType[*cli.HTTPError](err)
	return is && refused.Status == http.StatusNotFound
}

// Incomplete returns an error that names the hosts whose output is missing, or nil.
func Incomplete(found *tasklogs.Found) error {
	if len(found.Failures) == 0 {
		return nil
	}
	text := "output can be missing:"
	for _, failure := range found.Failures {
		text += "\n  " + cli.Printable(failure.Error())
	}
	return errors.New(text)
}

// Of returns the sandbox of a stored task.
func Of(master cli.Endpoint, task *tasklogs.Task) (Sandbox, error) {
	state := cli.TaskState{ID: task.ID, Name: task.Name, FrameworkID: task.Framework, AgentID: task.Host.ID, State: "TASK_GONE"}
	if task.Running {
		state.State = "TASK_RUNNING"
	}
	agent, err := master.Access.Agent(task.Host.PID)
	return Sandbox{state, agent, task.Directory}, err
}

// findStored returns the sandbox of the last stored task with an ID or a name. Without one, it returns notFound.
func findStored(ctx context.Context, master cli.Endpoint, framework, id string, notFound error) (Sandbox, error) {
	found, err := Stored(ctx, master, tasklogs.Query{Task: id, Framework: framework})
	if err != nil {
		return Sandbox{}, notFound
	}
	if len(found.Tasks) > 0 {
		last := found.Tasks[len(found.Tasks)-1]
		if len(found.Tasks) > 1 && last.ID != id {
			PrintChoice(cli.TaskState{ID: last.ID}, id)
		}
		return Of(master, last)
	}
	found.Failures = slices.DeleteFunc(found.Failures, func(err error) bool { return errors.Is(err, tasklogs.ErrUnsupported) })
	if missing := Incomplete(found); missing != nil {
		notFound = cli.NotFound(fmt.Errorf("no connected host has the task %s; %w", cli.Printable(id), missing))
	}
	return Sandbox{}, notFound
}

// Previous returns the sandbox of the last finished task before the current one of the same name.
func Previous(ctx context.Context, master cli.Endpoint, framework, id string) (Sandbox, error) {
	task, notFound := master.PreviousTask(ctx, framework, id)
	if notFound == nil {
		return Find(ctx, master, task.FrameworkID, task.ID)
	} else if !cli.IsNotFound(notFound) {
		return Sandbox{}, notFound
	}
	box, err := Find(ctx, master, framework, id)
	if err != nil {
		return Sandbox{}, err
	}
	current := box.Task
	found, err := Stored(ctx, master, tasklogs.Query{Task: current.Name, Framework: current.FrameworkID, Finished: true})
	if err != nil {
		return Sandbox{}, notFound
	}
	earlier := slices.DeleteFunc(found.Tasks, func(t *tasklogs.Task) bool { return t.Name != current.Name })
	if at := slices.IndexFunc(earlier, func(t *tasklogs.Task) bool { return t.Directory == box.Directory }); at >= 0 {
		earlier = earlier[:at]
	}
	if len(earlier) == 0 {
		return Sandbox{}, cli.NotFound(fmt.Errorf("no task before %s is known", current.ID))
	}
	return Of(master, earlier[len(earlier)-1])
}
