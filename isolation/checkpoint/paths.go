package checkpoint

import (
	"errors"
	"fmt"
	"strings"
)

// Names of files and directories in the work directory. The comment in src/slave/paths.hpp of Mesos shows the whole
// tree.
const (
	metaFolder       = "meta"
	slavesFolder     = "slaves"
	frameworksFolder = "frameworks"
	executorsFolder  = "executors"
	runsFolder       = "runs"
	tasksFolder      = "tasks"
	resourcesFolder  = "resources"

	latestLink = "latest"

	bootIDFile         = "boot_id"
	agentInfoFile      = "slave.info"
	drainConfigFile    = "drain.config"
	frameworkInfoFile  = "framework.info"
	executorInfoFile   = "executor.info"
	sentinelFile       = "executor.sentinel"
	taskInfoFile       = "task.info"
	taskUpdatesFile    = "task.updates"
	resourceStateFile  = "resources_and_operations.state"
	resourceTargetFile = "resources_and_operations.target"
	temporaryExtension = ".tmp"

	// Only Mesos creates these files. Troupe stores process IDs in the runtime directory of containers.
	generatedFile = "executor_generated_for_command_task"
	forkedFile    = "pids/forked.pid"
	libmesosFile  = "pids/libprocess.pid"
	// Resources without operations, for agents before Mesos 1.8.
	legacyResourcesFile = "resources.info"
	legacyTargetFile    = "resources.target"

	// Only Troupe creates these files.
	reserveFolder     = "reserve"        // see Store.reserve
	retiredLink       = "retired"        // the former latestLink of a retired agent
	commandMarkerFile = "command.marker" // marks the built-in executor of a command task
	taskLaunchFile    = "task.launch"    // launch information of a task that task.info, as in Mesos, doesn't contain
)

// ErrInvalidID means that an ID can't be used as a file name.
var ErrInvalidID = errors.New("invalid id")

// run identifies a run of an executor. Its path is relative to the work directory, where the sandbox is, and to `meta`.
// If only the first IDs are set, it identifies an agent or a framework.
type run struct{ agent, framework, executor, container string }

// check verifies that the first depth IDs are set and valid file names.
func (r run) check(depth int) error {
	ids := []struct{ kind, value string }{
		{"agent", r.agent}, {"framework", r.framework}, {"executor", r.executor}, {"container", r.container}}
	for _, id := range ids[:depth] {
		if err := checkID(id.kind, id.value); err != nil {
			return err
		}
	}
	return nil
}

func checkID(kind, value string) error {
	if value == "" || value == "." || value == ".." || strings.ContainsAny(value, "/\x00") {
		return fmt.Errorf("%w of %s: %q is not a valid file name", ErrInvalidID, kind, value)
	}
	return nil
}

// updatesPath returns the path of a task's log. Each update needs it, so it is built with one allocation.
func (s *Store) updatesPath(r run, task string) string {
	return joinPath([]string{s.workDir, metaFolder, slavesFolder, r.agent, frameworksFolder, r.framework,
		executorsFolder, r.executor, runsFolder, r.container, tasksFolder, task, taskUpdatesFile})
}

// joinPath joins paths without cleaning them, because IDs are valid file names. It is called for each update, and
// filepath.Join would take most of the time for cleaning.
func joinPath(path []string) string { return strings.Join(path, "/") }

func (r run) agentPath() string { return slavesFolder + "/" + r.agent }

func (r run) frameworkPath() string {
	return r.agentPath() + "/" + frameworksFolder + "/" + r.framework
}

func (r run) executorPath() string {
	return r.frameworkPath() + "/" + executorsFolder + "/" + r.executor
}

func (r run) path() string { return r.executorPath() + "/" + runsFolder + "/" + r.container }

// Sentinel returns the file that marks the run of an executor as completed. The argument is the sandbox of the executor
// or a directory below it.
func (s *Store) Sentinel(sandbox string) string {
	path, _ := strings.CutPrefix(sandbox, s.workDir+"/")
	names := strings.Split(path, "/")
	return s.meta(append(names[:min(len(names), strings.Count(run{}.path(), "/")+1)], sentinelFile)...)
}

func (r run) taskPath(task string) string { return r.path() + "/" + tasksFolder + "/" + task }
