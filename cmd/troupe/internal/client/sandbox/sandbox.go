// Package sandbox finds the sandbox of a task, and reads its files and its output.
package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// Sandbox is the location of a task's files.
type Sandbox struct {
	Task      cli.TaskState
	Agent     cli.Endpoint
	Directory string
}

// Find returns the sandbox of the newest task with the ID. The framework can be empty. Of several tasks with the
// same name, it is that of the best one.
func Find(ctx context.Context, master cli.Endpoint, framework, id string) (Sandbox, error) {
	defer cli.ShowActivity(func() string { return "looking up files of task " + cli.Printable(id) })()
	box, err := findKnown(ctx, master, framework, id)
	if cli.IsNotFound(err) {
		return findStored(ctx, master, cmp.Or(box.Task.FrameworkID, framework), cmp.Or(box.Task.ID, id), err)
	}
	return box, err
}

// findKnown returns the sandbox of a task that the master and its agent remember. After an error, it contains the task
// if the master knows it.
func findKnown(ctx context.Context, master cli.Endpoint, framework, id string) (Sandbox, error) {
	found, err := master.FindTasks(ctx, framework, id)
	if several, is := errors.AsType[*cli.SeveralTasks](err); is && several.SameName {
		found, err = []cli.TaskState{several.Best()}, nil
		PrintChoice(found[0], id)
	}
	if err != nil {
		return Sandbox{}, err
	}
	if i := slices.IndexFunc(found[1:], func(t cli.TaskState) bool { return !t.Ended() }); i >= 0 {
		other := found[1+i]
		fmt.Fprintf(os.Stderr, "using the newest task %s; an earlier one is still active: select it with `%s %[1]s`\n",
			cli.Printable(other.ID), cli.Printable(other.FrameworkID))
	}
	agent, err := master.AgentOf(ctx, found[0])
	if err != nil {
		return Sandbox{Task: found[0]}, err
	}
	directory, err := directoryOf(ctx, agent, found[0])
	return Sandbox{found[0], agent, directory}, err
}

func directoryOf(ctx context.Context, agent cli.Endpoint, task cli.TaskState) (string, error) {
	var state struct {
		Frameworks []cli.FrameworkState `json:"frameworks"`
		Completed  []cli.FrameworkState `json:"completed_frameworks"`
	}
	if err := agent.Get(ctx, "/state", &state); err != nil {
		return "", err
	}
	// Several runs can have the same executor ID.
	var runs []cli.ExecutorState
	for _, fw := range slices.Concat(state.Frameworks, state.Completed) {
		for _, e := range slices.Concat(fw.Executors, fw.OldExecutors) {
			if fw.ID == task.FrameworkID && e.ID == task.Executor() {
				runs = append(runs, e)
			}
		}
	}
	if len(runs) == 0 {
		return "", cli.NotFound(fmt.Errorf("agent %s no longer has a sandbox for executor %s", agent.Address, task.Executor()))
	}
	// They can also have the same task ID. The directory of a run is named after its container.
	for container := task.Container(); container != nil; container = container.Parent {
		if its := slices.IndexFunc(runs, func(e cli.ExecutorState) bool { return path.Base(e.Directory) == container.GetValue() }); its >= 0 {
			return runs[its].Sandbox(task.ID), nil
		}
	}
	// The agent only remembers a limited number of tasks per run. If none matches, use the first run.
	its := slices.IndexFunc(runs, func(e cli.ExecutorState) bool {
		return slices.ContainsFunc(slices.Concat(e.Tasks, e.CompletedTasks), func(t cli.TaskState) bool { return t.ID == task.ID })
	})
	return runs[max(0, its)].Sandbox(task.ID), nil
}

// PrintChoice tells the user which of several tasks with a name is used.
func PrintChoice(task cli.TaskState, name string) {
	fmt.Fprintf(os.Stderr, "using %s, one of several tasks of %s\n", cli.Printable(task.ID), cli.Printable(name))
}
