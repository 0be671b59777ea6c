package view

import (
	"cmp"
	"iter"
	"os"
	"path"
	"strings"

	"github.com/troupe-project/troupe/messages/hosttask"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// The view forgets executors long before their sandboxes are removed. The agent's disk describes the older ones.

// Disk provides the sandboxes in an agent's work directory.
type Disk interface {
	// All iterates over the sandboxes, with the IDs of their executors.
	All() iter.Seq2[string, string]
	// Describe returns the checkpoint of a sandbox. The framework and the executor are nil if there is none.
	Describe(sandbox string) (*mesos.FrameworkInfo, *mesos.ExecutorInfo, []*mesos.Task)
}

// UseDisk makes all sandboxes in a work directory accessible. Call it before the view is used.
func (v *OfAgent) UseDisk(workDir string, disk Disk) { v.workDir, v.disk = path.Clean(workDir), disk }

// isStored reports whether a path is that of a sandbox in the work directory, under any ID of the agent.
func (v *OfAgent) isStored(virtual string) bool {
	below, found := strings.CutPrefix(virtual, v.workDir)
	isRun, _ := path.Match("/slaves/*/frameworks/*/executors/*/runs/*", below) // The pattern is valid.
	return v.disk != nil && found && isRun
}

// StoredRun is a run of an executor whose sandbox exists.
type StoredRun struct {
	Sandbox, FrameworkID, ExecutorID string
	// Framework and Executor are nil if the run is only known by its path.
	Framework *mesos.FrameworkInfo
	Executor  *mesos.ExecutorInfo
	Tasks     []*mesos.Task
	// Owner is nil if it is unknown.
	Owner *rights.Owner
}

// StoredRuns iterates over the runs on the disk whose executor IDs are wanted.
func (v *OfAgent) StoredRuns(wanted func(executor string) bool) iter.Seq[StoredRun] {
	return func(yield func(StoredRun) bool) {
		if v.disk == nil {
			return
		}
		for sandbox, executor := range v.disk.All() {
			if wanted(executor) && !yield(v.describe(sandbox)) {
				return
			}
		}
	}
}

// OutputFile is a file outside of a sandbox to which a task on the hosts' file system redirects its output.
type OutputFile struct {
	Path, User   string
	IsRestricted bool
}

// OutputFile returns the file that a virtual path stands for; nil for ordinary paths.
func (v *OfAgent) OutputFile(virtual string) *OutputFile {
	if hosttask.OutputLabels[path.Base(virtual)] == "" {
		return nil
	}
	sandbox, found := v.Attached(path.Dir(virtual))
	if !found {
		return nil
	}
	run := v.describe(sandbox)
	for _, task := range run.Tasks {
		if file := hosttask.OutputFile(task.Labels, path.Base(virtual)); file != "" && run.Owner != nil && run.Owner.Submitter != "" {
			return &OutputFile{file, run.Owner.User, hosttask.IsRestricted(task.Labels)}
		}
	}
	return nil
}

// describe returns the run of a sandbox from the history, or else from its checkpoint.
func (v *OfAgent) describe(sandbox string) StoredRun {
	executor := path.Dir(path.Dir(sandbox))
	stored := StoredRun{Sandbox: sandbox, FrameworkID: path.Base(path.Dir(path.Dir(executor))), ExecutorID: path.Base(executor)}
	v.mu.RLock()
	if run := v.runIn(sandbox); run != nil && run.fact != nil {
		stored.Framework, stored.Executor = v.frameworks.Get(stored.FrameworkID).fact.GetFramework(), run.fact.Executor
		stored.Owner = new(rights.ExecutorOwner(stored.Executor, stored.Framework))
		for task := range run.tasks.Read {
			stored.Tasks = append(stored.Tasks, task.Task)
		}
	}
	v.mu.RUnlock()
	if stored.Owner != nil || v.disk == nil {
		return stored
	}
	if stored.Framework, stored.Executor, stored.Tasks = v.disk.Describe(sandbox); stored.Executor == nil {
		return stored
	}
	// The description of an executor is that of its last run. An earlier run can have had another user.
	if latest, _ := os.Readlink(path.Join(path.Dir(sandbox), "latest")); path.Base(cmp.Or(latest, sandbox)) == path.Base(sandbox) {
		stored.Owner = new(rights.ExecutorOwner(stored.Executor, stored.Framework))
	} else if len(stored.Tasks) > 0 {
		stored.Owner = new(rights.TaskOwner(stored.Tasks[0], stored.Framework))
	}
	return stored
}
