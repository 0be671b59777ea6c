package checkpoint

import (
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Sandboxes reads which sandboxes a work directory contains, including those of the agent's earlier IDs. It changes
// nothing, and can be used while a Store uses the directory.
type Sandboxes struct{ WorkDir string }

// All iterates over the directories of all runs, with the IDs of their executors.
func (s Sandboxes) All() iter.Seq2[string, string] {
	return func(yield func(sandbox, executor string) bool) {
		var executors []string
		for _, agent := range folders(filepath.Join(s.WorkDir, slavesFolder)) {
			if agent != trashFolder {
				executors = append(executors, host.Glob(filepath.Join(s.WorkDir, slavesFolder, agent), frameworksFolder+"/*/"+executorsFolder+"/*")...)
			}
		}
		for _, executor := range executors {
			runs := filepath.Join(executor, runsFolder)
			for _, container := range folders(runs) {
				if !yield(filepath.Join(runs, container), filepath.Base(executor)) {
					return
				}
			}
		}
	}
}

// Describe returns the checkpoint of a sandbox. The framework and the executor are nil if they were not stored. Runs with
// the same executor ID share one description, which is that of the last run.
func (s Sandboxes) Describe(sandbox string) (framework *mesos.FrameworkInfo, executor *mesos.ExecutorInfo, tasks []*mesos.Task) {
	relative, err := filepath.Rel(s.WorkDir, sandbox)
	names := strings.Split(relative, "/")
	if err != nil || len(names) != strings.Count(run{}.path(), "/")+1 {
		return nil, nil, nil
	}
	at, meta := run{names[1], names[3], names[5], names[7]}, filepath.Join(s.WorkDir, metaFolder)
	if at.path() != relative {
		return nil, nil, nil
	}
	framework, executor = &mesos.FrameworkInfo{}, &mesos.ExecutorInfo{}
	if readRecord(filepath.Join(meta, at.frameworkPath(), frameworkInfoFile), framework) != nil ||
		readRecord(filepath.Join(meta, at.executorPath(), executorInfoFile), executor) != nil ||
		framework.GetUser() == "" && framework.GetName() == "" { // closeAbandoned knows only the IDs.
		return nil, nil, nil
	}
	for _, id := range folders(filepath.Join(meta, at.path(), tasksFolder)) {
		if task := (&mesos.Task{}); readRecord(filepath.Join(meta, at.taskPath(id), taskInfoFile), task) == nil {
			tasks = append(tasks, task)
		}
	}
	return framework, executor, tasks
}

// folders returns the names of subdirectories, without links. A directory that was just removed has none.
func folders(path string) (names []string) {
	entries, _ := os.ReadDir(path)
	for _, entry := range entries {
		if entry.IsDir() {
			names = append(names, entry.Name())
		}
	}
	return names
}
