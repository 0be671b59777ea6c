package container

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/pattern"
)

// sessionsFile contains the sessions of a container that mesos-agent started.
const sessionsFile = "sessions.json"

var uuid = pattern.Of(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// mesosProcesses finds the processes of a container that mesos-agent started. It has no shim that adopts orphans, and
// executors start their tasks in new sessions, so these processes are not related to the executor after its exit. A
// process belongs to the container if
//   - it is in a cgroup with the container's ID as its name, whichever isolators this agent has,
//   - its environment names the container's sandbox, as that of each task does,
//   - it is in a session that a process of the container has started, or
//   - its parent belongs to the container.
type mesosProcesses struct {
	id, sandbox string
	// sessions contains the start time of each session's leader, because its ID can be reused.
	sessions map[int]uint64
}

func newMesosProcesses(order *local.LaunchContainer) *mesosProcesses {
	return &mesosProcesses{id: order.GetContainerId().GetValue(), sandbox: order.GetSandbox(), sessions: map[int]uint64{}}
}

// trackMesosProcesses adds the current sessions of a recovered container to those that earlier agents have found.
func (ct *container) trackMesosProcesses(executor shim.State) {
	found := newMesosProcesses(ct.order)
	found.sessions[executor.FirstPID] = executor.FirstStart
	ct.fromMesos = found
	err := host.ReadJSON(ct.directory.file(sessionsFile), &found.sessions)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	if first, _ := process.ReadStat(executor.FirstPID); first.StartTime == executor.FirstStart {
		for _, pid := range process.Descendants(executor.FirstPID) {
			if stat, err := process.ReadStat(pid); err == nil {
				found.addSession(pid, stat)
			}
		}
		err = errors.Join(err, host.WriteJSON(ct.directory.file(sessionsFile), found.sessions))
	}
	if err != nil {
		ct.containerizer.options.Log.Warn().Err(err).Str("container", ct.key).Msg("failed to record the sessions of a container")
	}
}

func (c *Containerizer) killMesosProcesses(processes *mesosProcesses) {
	if err := processes.kill(); err != nil {
		c.cleanupErrors.Add(1)
		c.options.Log.Error().Err(err).Str("container", processes.id).Msg("failed to kill the remaining processes of a container")
	}
}

// addSession adds the session of a process of the container, if the process has started it.
func (m *mesosProcesses) addSession(pid int, stat process.Stat) {
	if stat.Session == pid {
		m.sessions[pid] = stat.StartTime
	}
}

// kill kills all processes, and waits until they have exited. It returns an error for those that it may not kill.
func (m *mesosProcesses) kill() error {
	for {
		tree := process.ReadTable().Tree()
		members := m.find(tree)
		var refused []error
		for _, pid := range members {
			m.addSession(pid, tree.Table[pid])
			if err := signalProcess(pid, tree.Table[pid].StartTime, syscall.SIGKILL); err != nil {
				refused = append(refused, err)
			}
		}
		if len(refused) == len(members) {
			return errors.Join(refused...)
		}
		time.Sleep(10 * time.Millisecond) // Wait for the killed processes.
	}
}

// find returns the running processes. A task may have started this agent, which is never among them.
func (m *mesosProcesses) find(tree process.Tree) []int {
	var members []int
	for pid := range tree.Table {
		if m.hasSession(tree.Table, pid) || m.hasCgroup(pid) || m.hasEnvironment(pid) {
			members = append(append(members, pid), tree.Descendants(pid)...)
		}
	}
	slices.Sort(members)
	agent := append(tree.Descendants(os.Getpid()), os.Getpid())
	if !slices.Contains(members, os.Getpid()) {
		agent = nil
	}
	return slices.DeleteFunc(slices.Compact(members), func(pid int) bool { return !tree.Table[pid].Alive() || slices.Contains(agent, pid) })
}

func (m *mesosProcesses) hasSession(table process.Table, pid int) bool {
	session := table[pid].Session
	started, known := m.sessions[session]
	leader, exists := table[session]
	return known && (!exists || leader.StartTime == started)
}

// hasCgroup recognizes ROOT/ID in all hierarchies, and the groups below it. The IDs of mesos-agent are UUIDs. Other IDs
// could be the name of any group.
func (m *mesosProcesses) hasCgroup(pid int) bool {
	if !uuid().MatchString(m.id) {
		return false
	}
	groups, _ := host.Cgroups(fmt.Sprintf("/proc/%d", pid))
	for _, group := range groups {
		if strings.Contains(group+"/", "/"+m.id+"/") {
			return true
		}
	}
	return false
}

func (m *mesosProcesses) hasEnvironment(pid int) bool {
	content, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	return m.sandbox != "" && slices.Contains(strings.Split(string(content), "\x00"), "MESOS_SANDBOX="+m.sandbox)
}
