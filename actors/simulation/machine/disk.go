package machine

import (
	"fmt"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// disk is the work directory of an agent with the structure of isolation/checkpoint. Directories are maps, and files
// are messages, which are nil if the file doesn't exist. Everything except `writing` is durable.
type disk struct {
	workDir string
	// boot is the contents of meta/boot_id; 0 if it doesn't exist.
	boot int
	// latest is the target of the link meta/slaves/latest and the time since which it is set.
	latest string
	since  time.Time

	// sandboxes are the agents with a directory in slaves/, runs those of the executors in them, and agents those with
	// a directory in meta/slaves/.
	sandboxes map[string]bool
	runs      map[location]bool
	agents    map[string]*agentFolder

	resources *local.ResourceState
	volumes   volumedisk.Volumes
	// named contains the sorted persistence IDs of the named volumes in resources.
	named []string
	// writing is the batch that a crash would interrupt now.
	writing []*write
}

type agentFolder struct {
	info       *mesos.AgentInfo
	drain      *mesos.DrainConfig
	frameworks map[string]*frameworkFolder
}

type frameworkFolder struct {
	info      *mesos.FrameworkInfo
	executors map[string]*executorFolder
}

type executorFolder struct {
	info *mesos.ExecutorInfo
	runs map[string]*runFolder
	// latest is the target of the link in the runs directory.
	latest string
}

type runFolder struct {
	commandExecutor bool
	// completed is the time at which the sentinel file was written; zero if it wasn't.
	completed time.Time
	tasks     map[string]*taskFolder
}

type taskFolder struct {
	task    *mesos.Task
	launch  *local.TaskLaunch
	updates []*wire.StatusUpdateRecord
}

func newDisk(workDir string) *disk {
	return &disk{volumes: volumedisk.Volumes{}, workDir: workDir, sandboxes: map[string]bool{}, runs: map[location]bool{}}
}

// in returns the directory with that name, and creates it if necessary.
func in[T any](folders *map[string]*T, name string) *T {
	if *folders == nil {
		*folders = map[string]*T{}
	}
	folder := (*folders)[name]
	if folder == nil {
		folder = new(T)
		(*folders)[name] = folder
	}
	return folder
}

func (d *disk) agent(id string) *agentFolder { return in(&d.agents, id) }

func (d *disk) framework(at location) *frameworkFolder {
	return in(&d.agent(at.agent).frameworks, at.framework)
}

func (d *disk) executor(at location) *executorFolder {
	return in(&d.framework(at).executors, at.executor)
}

func (d *disk) run(at location) *runFolder { return in(&d.executor(at).runs, at.container) }

func (d *disk) task(at location) *taskFolder { return in(&d.run(at).tasks, at.task) }

// location is the path of an object. Unused IDs are empty.
type location struct{ agent, framework, executor, container, task string }

func (d *disk) makeSandbox(at location) { d.sandboxes[at.agent], d.runs[at] = true, true }

// sandbox returns the directory of an executor's run.
func (d *disk) sandbox(at location) string {
	return path.Join(d.workDir, "slaves", at.agent, "frameworks", at.framework, "executors", at.executor, "runs", at.container)
}

// remove deletes a path in the work directory.
func (d *disk) remove(name string) error {
	relative, below := strings.CutPrefix(path.Clean(name), d.workDir+"/")
	if !below || relative == "meta" {
		return fmt.Errorf("remove '%s': not below work_dir", name)
	}
	parts := strings.Split(relative, "/")
	switch {
	case parts[0] == "meta":
		d.removeMeta(parts[1:])
	case parts[0] == "slaves":
		if len(parts) == 2 {
			delete(d.sandboxes, parts[1])
		}
		maps.DeleteFunc(d.runs, func(at location, _ bool) bool { return strings.HasPrefix(d.sandbox(at)+"/", path.Clean(name)+"/") })
	}
	return nil
}

// removeMeta deletes slaves/A, slaves/A/frameworks/F, slaves/A/frameworks/F/executors/E, or …/runs/R.
func (d *disk) removeMeta(parts []string) {
	if len(parts)%2 != 0 || len(parts) == 0 {
		return
	}
	ids := make([]string, 4)
	for i := 1; i < len(parts) && i/2 < len(ids); i += 2 {
		ids[i/2] = parts[i]
	}
	agent := d.agents[ids[0]]
	if len(parts) == 2 || agent == nil {
		delete(d.agents, ids[0])
		return
	}
	framework := agent.frameworks[ids[1]]
	if len(parts) == 4 || framework == nil {
		delete(agent.frameworks, ids[1])
		return
	}
	executor := framework.executors[ids[2]]
	if len(parts) == 6 || executor == nil {
		delete(framework.executors, ids[2])
		return
	}
	delete(executor.runs, ids[3])
}
