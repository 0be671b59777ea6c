package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// ErrMesosExecutors means that the work directory belongs to a mesos-agent with running executors that this agent can't
// take over. Starting anyway would report their tasks as lost while their containers continue.
var ErrMesosExecutors = errors.New("running executors of mesos-agent can't be taken over")

// mesosRunsPattern matches the current runs of a mesos-agent. Only mesos-agent creates a file with the process ID.
const mesosRunsPattern = slavesFolder + "/" + latestLink + "/" + frameworksFolder + "/*/" + executorsFolder + "/*/" + runsFolder + "/" + latestLink + "/" + forkedFile

// MesosExecutor is an executor that was started by mesos-agent.
type MesosExecutor struct {
	AgentID, ContainerID, Sandbox string
	// PID is the ID of its first process, or 0 if it has exited.
	PID int
	// Libmesos is the address where the executor waits for the agent, such as executor(1)@10.0.0.2:41265. It is empty
	// if the executor connects to the agent itself.
	Libmesos string
	// Status is the file that will contain the raw wait status. It is empty if the status can't be determined.
	Status string
	// InDocker means that the executor, or the task that it manages, runs in a Docker container.
	InDocker bool

	at   run
	info *mesos.ExecutorInfo
}

// findMesosExecutors returns the running executors in a work directory of mesos-agent, and the exited ones whose
// tasks may still be running.
func findMesosExecutors(workDir, bootID string) (running, exited []MesosExecutor, err error) {
	meta := os.DirFS(filepath.Join(workDir, metaFolder))
	if readWord(meta, bootIDFile) != bootID {
		return nil, nil, nil // The machine was rebooted, or the directory is new.
	}
	files, err := fs.Glob(meta, mesosRunsPattern)
	if err != nil || len(files) == 0 {
		return nil, nil, err
	}
	agent, err := os.Readlink(filepath.Join(workDir, metaFolder, slavesFolder, latestLink))
	if err != nil {
		return nil, nil, err
	}
	var refusals []string
	for _, file := range files {
		folder := path.Dir(path.Dir(file))
		if _, err := fs.Stat(meta, path.Join(folder, sentinelFile)); err == nil {
			continue
		}
		names := strings.Split(file, "/")
		container, linkErr := os.Readlink(filepath.Join(workDir, metaFolder, folder))
		at := run{agent: filepath.Base(agent), framework: names[3], executor: names[5], container: filepath.Base(container)}
		info := &mesos.ExecutorInfo{}
		err := errors.Join(linkErr, readRecord(filepath.Join(workDir, metaFolder, at.executorPath(), executorInfoFile), info))
		one := MesosExecutor{AgentID: at.agent, ContainerID: at.container, Sandbox: filepath.Join(workDir, at.path()),
			PID: runningPID(meta, file), InDocker: isInDocker(info), at: at, info: info}
		if one.PID == 0 { // Its damaged files must not keep the agent from starting.
			if err == nil {
				exited = append(exited, one)
			}
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		one.Libmesos, one.Status = readWord(meta, path.Join(folder, libmesosFile)), statusFile(one.PID, at.container)
		if why := cmp.Or(unsupportedReason(info), one.unreachableReason()); why != "" {
			refusals = append(refusals, fmt.Sprintf("executor %s of framework %s: %s", at.executor, at.framework, why))
			continue
		}
		running = append(running, one)
	}
	if len(refusals) > 0 {
		return nil, nil, fmt.Errorf("%w:\n%s\nStart mesos-agent again and drain it, or use another --work_dir for this agent", ErrMesosExecutors, strings.Join(refusals, "\n"))
	}
	return running, exited, nil
}

// OrderOf builds the LaunchContainer message for an executor of mesos-agent. Its only resources are CPUs and memory,
// because mesos-agent has set up the others. After an error, the message lacks the user and resources.
func (s *Store) OrderOf(executor MesosExecutor, config *local.AgentConfig) (*local.LaunchContainer, error) {
	order := &local.LaunchContainer{
		ContainerId: &mesos.ContainerID{Value: &executor.ContainerID}, Command: &mesos.CommandInfo{}, Sandbox: executor.Sandbox, Checkpoint: true,
	}
	framework, info := &mesos.FrameworkInfo{}, executor.info
	if err := readRecord(s.meta(executor.at.frameworkPath(), frameworkInfoFile), framework); err != nil {
		return order, err
	}
	if config.GetSwitchUser() {
		order.User = cmp.Or(info.GetCommand().GetUser(), framework.GetUser())
	}
	tasks, held := s.activeTasks(executor.at), slices.Clone(info.GetResources())
	for _, task := range tasks {
		held = append(held, task.GetResources()...)
	}
	order.Resources = slices.DeleteFunc(resources.UpgradeAll(held), func(r *mesos.Resource) bool {
		return r.GetName() != "cpus" && r.GetName() != "mem"
	})
	order.Limits = resources.ContainerLimits(info.GetResources(), tasks, config.GetCgroupsEnableCfs())
	return order, nil
}

// activeTasks returns the tasks of a run that haven't terminated. It ignores damaged files, which load reports.
func (s *Store) activeTasks(at run) (active []resources.Consumer) {
	entries, _ := os.ReadDir(s.meta(at.path(), tasksFolder))
	for _, entry := range entries {
		content, _ := os.ReadFile(s.updatesPath(at, entry.Name()))
		updates, _, _ := readUpdates(content)
		terminated := slices.ContainsFunc(updates, func(record *wire.StatusUpdateRecord) bool {
			return record.GetUpdate().GetStatus().GetState().IsTerminal()
		})
		if task := (&mesos.Task{}); !terminated && readRecord(s.meta(at.taskPath(entry.Name()), taskInfoFile), task) == nil {
			active = append(active, task)
		}
	}
	return active
}

// Since Mesos 1.2, mesos-containerizer gets its arguments in these environment variables
// (src/slave/containerizer/mesos/launch.cpp).
const (
	runtimeVariable = "MESOS_CONTAINERIZER_RUNTIME_DIRECTORY"
	launchVariable  = "MESOS_CONTAINERIZER_LAUNCH_INFO"
)

func processVariable(pid int, name string) string {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	for variable := range strings.SplitSeq(string(environment), "\x00") {
		if value, found := strings.CutPrefix(variable, name+"="); found {
			return value
		}
	}
	return ""
}

// statusFile returns the file where mesos-containerizer stores the wait status of a container. It is empty if there is
// none.
func statusFile(pid int, container string) string {
	folder := processVariable(pid, runtimeVariable)
	if filepath.Base(folder) != container {
		return ""
	}
	return filepath.Join(folder, "status")
}

// unreachableReason returns the reason why the executor can't connect to this agent. It is empty if it can.
func (r MesosExecutor) unreachableReason() string {
	if r.Libmesos == "" && strings.Contains(processVariable(r.PID, launchVariable), `"MESOS_DOMAIN_SOCKET"`) {
		return "it connects to its agent through a Unix socket (--http_executor_domain_sockets)"
	}
	return ""
}

// readWord returns the trimmed content of a file, or an empty string if the file can't be read.
func readWord(meta fs.FS, file string) string {
	content, _ := fs.ReadFile(meta, file)
	return strings.TrimSpace(string(content))
}

// runningPID returns the process ID in a file if the process is still running, otherwise 0. A mesos-agent starts each
// executor in its own session and immediately writes the file. A process that started later reuses the ID.
func runningPID(meta fs.FS, file string) int {
	pid, err := strconv.Atoi(readWord(meta, file))
	if err != nil || pid <= 1 {
		return 0
	}
	noted, err := fs.Stat(meta, file)
	if err != nil {
		return 0
	}
	stat, err := process.ReadStat(pid)
	if err != nil || !stat.Alive() || stat.Session != pid {
		return 0
	}
	var uptime unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime); err != nil {
		return 0
	}
	const tick, clockError = 10 * time.Millisecond, time.Minute // clock tick in /proc; tolerance for changes of the host's clock
	if age := time.Duration(uptime.Nano()) - time.Duration(stat.StartTime)*tick; age+clockError < time.Since(noted.ModTime()) {
		return 0
	}
	return pid
}

// unsupportedReason returns the reason why only the original agent can manage an executor. It is empty if this agent
// can, too.
func unsupportedReason(info *mesos.ExecutorInfo) string {
	container := info.GetContainer()
	switch {
	case info.GetType() == mesos.ExecutorInfo_DEFAULT:
		return "a pod, whose containers are known only to mesos-agent"
	case isInDocker(info):
		return "" // Docker manages its file system and networks.
	case container.GetMesos().GetImage() != nil:
		return "a container with an image, whose root file system would not be removed"
	case slices.ContainsFunc(container.GetNetworkInfos(), func(n *mesos.NetworkInfo) bool { return n.GetName() != "" }):
		return "a container with its own network, whose address would not be released"
	}
	return ""
}

func isInDocker(info *mesos.ExecutorInfo) bool {
	return info.GetContainer().GetType() == mesos.ContainerInfo_DOCKER && info.GetContainer().GetDocker() != nil
}

// isGeneratedByMesos reports whether mesos-agent generated the executor for a command task. Since Mesos 1.10, a file in
// the executor's directory contains this information.
func isGeneratedByMesos(folder string, info *mesos.ExecutorInfo) bool {
	if content, err := os.ReadFile(filepath.Join(folder, generatedFile)); err == nil {
		return strings.TrimSpace(string(content)) == "1"
	}
	return strings.HasPrefix(info.GetName(), "Command Executor ") && strings.HasSuffix(info.GetCommand().GetValue(), "mesos-executor")
}
