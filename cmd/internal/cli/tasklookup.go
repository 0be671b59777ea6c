package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/rights"
)

// TaskState contains the relevant fields of a task in the master's /tasks and the agent's /state.
type TaskState struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	FrameworkID string `json:"framework_id"`
	ExecutorID  string `json:"executor_id"`
	AgentID     string `json:"slave_id"`
	State       string `json:"state"`
	Info        struct {
		Terminal *struct{}    `json:"tty_info"`
		Docker   portMapper   `json:"docker"`
		Networks []portMapper `json:"network_infos"`
	} `json:"container"`
	Resources struct {
		Ports string `json:"ports"`
	} `json:"resources"`
	Statuses []struct {
		State     string  `json:"state"`
		Timestamp float64 `json:"timestamp"`
		Healthy   *bool   `json:"healthy"`
		Container struct {
			ID containerID `json:"container_id"`
		} `json:"container_status"`
	} `json:"statuses"`
}

// portMapper is a network in which a task has its own ports.
type portMapper struct {
	Mappings []struct {
		Port int `json:"container_port"`
	} `json:"port_mappings"`
}

// Ports returns the ports on which the task listens: those in its own network or, on the network of the host, the ones
// that are assigned to it.
func (t TaskState) Ports() (ports []int) {
	for _, network := range append(t.Info.Networks, t.Info.Docker) {
		for _, mapping := range network.Mappings {
			ports = append(ports, mapping.Port)
		}
	}
	if len(ports) > 0 {
		return ports
	}
	for first := range strings.SplitSeq(strings.Trim(t.Resources.Ports, "[]"), ",") {
		first, _, _ = strings.Cut(strings.TrimSpace(first), "-")
		if port, err := strconv.Atoi(first); err == nil {
			ports = append(ports, port)
		}
	}
	return ports
}

type containerID struct {
	Value  string       `json:"value"`
	Parent *containerID `json:"parent"`
}

func (id *containerID) message() *mesos.ContainerID {
	if id == nil {
		return nil
	}
	return &mesos.ContainerID{Value: &id.Value, Parent: id.Parent.message()}
}

// Executor returns the ID of the task's executor. For a command task, the agent uses the task's ID, and the master
// reports none.
func (t TaskState) Executor() string { return cmp.Or(t.ExecutorID, t.ID) }

// Ended reports whether the task is in a terminal state.
func (t TaskState) Ended() bool { return mesos.TaskState(mesos.TaskState_value[t.State]).IsTerminal() }

// Container returns the last reported container of the task; nil if there is none yet.
func (t TaskState) Container() *mesos.ContainerID {
	for _, status := range slices.Backward(t.Statuses) {
		if status.Container.ID.Value != "" {
			return status.Container.ID.message()
		}
	}
	return nil
}

// EachTask calls a function for each task of a framework, including ended ones, oldest first. It doesn't keep all of
// them in memory.
func (e Endpoint) EachTask(ctx context.Context, framework string, each func(TaskState) error) error {
	query := url.Values{"framework_id": {framework}, "order": {"asc"}, "limit": {strconv.Itoa(math.MaxInt32)}}
	answer, err := e.Open(ctx, http.MethodGet, "/master/tasks?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	defer answer.Close()
	list := json.NewDecoder(answer)
	for range 3 { // {"tasks":[
		if _, err = list.Token(); err != nil {
			break
		}
	}
	for err == nil && list.More() {
		var task TaskState
		if err = list.Decode(&task); err == nil {
			err = each(task)
		}
	}
	if err != nil {
		return fmt.Errorf("read tasks of framework %s: %w", framework, err)
	}
	return nil
}

// BeginsWith reports whether a text is the beginning of the task's ID. Users can omit the word instance in it.
func (t TaskState) BeginsWith(given string) bool { return beginsWith(t.ID, given) }

func beginsWith(id, given string) bool {
	return strings.HasPrefix(id, given) || strings.HasPrefix(strings.Replace(id, ".instance-", ".", 1), given)
}

// runningSince returns the time of the first status with which the task was running; zero if there is none.
func (t TaskState) runningSince() time.Time {
	for _, status := range t.Statuses {
		if status.State == mesos.TaskState_TASK_RUNNING.String() {
			return time.UnixMilli(int64(status.Timestamp * 1e3))
		}
	}
	return time.Time{}
}

func (t TaskState) isUnhealthy() bool {
	last := len(t.Statuses) - 1
	return last < 0 || t.Statuses[last].Healthy != nil && !*t.Statuses[last].Healthy
}

// SeveralTasks is the error for a name or the beginning of an ID that several active tasks have.
type SeveralTasks struct {
	given string
	tasks []TaskState
	// hosts waits for the names of the hosts, which only the message needs.
	hosts func() (*Directory, error)
	// SameName means that the user specified the name of an app, and not the beginning of an ID.
	SameName bool
}

func (s *SeveralTasks) Error() string {
	text := fmt.Sprintf("%d tasks match %s; use one of these ids:", len(s.tasks), Printable(s.given))
	hosts, _ := s.hosts() // Without names, it has the IDs of the agents.
	for _, t := range s.tasks {
		text += "\n  "
		if t.ID == s.given { // The ID alone would be ambiguous again.
			text += Printable(t.FrameworkID) + " "
		}
		text += fmt.Sprintf("%s on %s", Printable(t.ID), Printable(hosts.Host(t.AgentID)))
		if since := t.runningSince(); !since.IsZero() {
			text += ", running for " + time.Since(since).Round(time.Second).String()
		}
	}
	return text
}

// Best returns the healthy and reachable task that has run longest, and is not being stopped.
func (s *SeveralTasks) Best() TaskState {
	return slices.MinFunc(s.tasks, func(a, b TaskState) int {
		order := func(t TaskState) (is int) {
			switch {
			case t.State == mesos.TaskState_TASK_UNREACHABLE.String():
				is = 3
			case t.State == mesos.TaskState_TASK_KILLING.String():
				is = 2
			case t.isUnhealthy() || t.runningSince().IsZero():
				is = 1
			}
			return is
		}
		return cmp.Or(cmp.Compare(order(a), order(b)), a.runningSince().Compare(b.runningSince()))
	})
}

// All returns the tasks.
func (s *SeveralTasks) All() []TaskState { return s.tasks }

// PreviousTask returns the last ended task before the current one of the same name, such as the instance of an app that
// was replaced.
func (e Endpoint) PreviousTask(ctx context.Context, framework, id string) (TaskState, error) {
	found, err := e.FindTasks(ctx, framework, id)
	if several, is := errors.AsType[*SeveralTasks](err); is && several.SameName {
		found, err = several.tasks, nil
	}
	if err != nil {
		return TaskState{}, err
	}
	current := found[0]
	var previous *TaskState
	isLater := false // than an ended task; for a running one, all ended tasks count
	err = e.EachTask(ctx, framework, func(t TaskState) error {
		isSame := t.ID == current.ID && t.FrameworkID == current.FrameworkID
		isLater = isLater || isSame && t.Ended()
		if t.Ended() && !isLater && t.Name == current.Name && (t.FrameworkID == current.FrameworkID || t.ID == current.ID) {
			previous = &t
		}
		return nil
	})
	if err == nil && previous == nil {
		err = NotFound(fmt.Errorf("no task before %s is known", current.ID))
	}
	if err != nil {
		return TaskState{}, err
	}
	return *previous, nil
}

type labeledTask struct {
	TaskState
	Labels []taskLabel `json:"labels"`
}

type taskLabel struct{ Key string }

// hasDeployersID reports whether a deployer's framework may have chosen the ID of a task.
func (t labeledTask) hasDeployersID() bool {
	return slices.Contains(t.Labels, taskLabel{rights.ConfinedLabel}) && !strings.Contains(t.ID, ".instance-")
}

// FindTasks returns the tasks with an ID, newest first: several frameworks can use the same ID, and `troupe execute`
// reuses it. The framework can be empty. Instead of an ID, users can specify the name of a task or app, or the beginning
// of an ID. If several active tasks match, the error is a *SeveralTasks.
func (e Endpoint) FindTasks(ctx context.Context, framework, id string) ([]TaskState, error) {
	query := url.Values{"task_id": {id}}
	if framework != "" {
		query.Set("framework_id", framework)
	}
	var answer struct{ Tasks []labeledTask }
	if err := e.Get(ctx, "/master/tasks?"+query.Encode(), &answer); err != nil {
		return nil, err
	}
	var byID []TaskState
	chosenByDeployers := true
	for _, t := range answer.Tasks {
		if t.ID == id && (framework == "" || t.FrameworkID == framework) {
			byID, chosenByDeployers = append(byID, t.TaskState), chosenByDeployers && t.hasDeployersID()
		}
	}
	if len(byID) > 0 && (framework != "" || !chosenByDeployers) {
		return byID, nil
	}
	found, err := e.tasksNamed(ctx, framework, id)
	several, isSeveral := errors.AsType[*SeveralTasks](err)
	isName := isSeveral && several.SameName || len(found) > 0 && (found[0].Name == id || found[0].Name == chronos.TaskPrefix+id)
	if isSeveral {
		found = several.tasks
	}
	isName = isName || slices.ContainsFunc(found, func(t TaskState) bool { return strings.HasPrefix(t.ID, id+".instance-") })
	if isSeveral && len(byID) > 0 && slices.ContainsFunc(found, func(t TaskState) bool { return t.FrameworkID != found[0].FrameworkID }) {
		several.SameName = false // They aren't the instances of one app, so no command may pick one.
	}
	switch {
	case len(byID) > 0 && !isName && (err == nil || isSeveral): // Otherwise, the task could pose as the app or job with this name.
		return byID, nil
	case err != nil:
		return nil, err
	case len(found) > 0:
		return found, nil
	case framework != "":
		return nil, NotFound(fmt.Errorf("task %[2]s of framework %[1]s not found; `troupe ps --all` lists tasks", framework, id))
	}
	return nil, NotFound(fmt.Errorf("task %s not found; `troupe ps --all` lists tasks", id))
}

// tasksNamed returns the only active task with that name or, if there is none, the last ended one. Frameworks such as
// Marathon use the same name for many tasks. The names of the tasks of apps and jobs are derived from their IDs. If no task has the
// name, it can be the beginning of an ID: web.88 for the task web.instance-88bf72cc-….
func (e Endpoint) tasksNamed(ctx context.Context, framework, given string) ([]TaskState, error) {
	name := given
	if strings.Contains(name, "/") {
		parts := strings.Split(strings.Trim(name, "/"), "/")
		slices.Reverse(parts)
		name = strings.Join(parts, ".") // the tasks of /shop/web are named web.shop
	}
	var named, begun matchingTasks
	err := e.EachTask(ctx, framework, func(t TaskState) error {
		switch {
		case t.Name == name, t.Name == chronos.TaskPrefix+given:
			named.add(t)
		case t.BeginsWith(given):
			begun.add(t)
		}
		return nil
	})
	found := named
	if named == nil {
		found = begun
	}
	if err != nil || len(found) < 2 {
		return found, err
	}
	hosts := Ahead(func() (*Directory, error) { return e.Directory(ctx) })
	return nil, &SeveralTasks{given: given, tasks: found, hosts: hosts, SameName: named != nil}
}

// ServiceNames returns the names by which users know a task: its own one, and that of its Marathon app or Chronos job.
func ServiceNames(task string) []string {
	if job, isJob := strings.CutPrefix(task, chronos.TaskPrefix); isJob {
		return []string{task, job}
	}
	parts := strings.Split(task, ".")
	slices.Reverse(parts)
	id := strings.Join(parts, "/") // The tasks of /shop/web are named web.shop.
	return []string{task, id, "/" + id}
}

// matchingTasks are all active tasks or, if there is none, the last ended one.
type matchingTasks []TaskState

func (m *matchingTasks) add(t TaskState) {
	switch areActive := len(*m) > 0 && !(*m)[0].Ended(); {
	case !t.Ended() && areActive:
		*m = append(*m, t)
	case !t.Ended() || !areActive:
		*m = matchingTasks{t}
	}
}

// AgentOf returns the agent on which the task runs.
func (e Endpoint) AgentOf(ctx context.Context, task TaskState) (Endpoint, error) {
	var answer struct {
		Agents []struct{ ID, PID string } `json:"slaves"`
	}
	if err := e.Get(ctx, "/master/slaves?"+url.Values{"slave_id": {task.AgentID}}.Encode(), &answer); err != nil {
		return Endpoint{}, err
	}
	for _, agent := range answer.Agents {
		if agent.ID == task.AgentID {
			return e.Access.Agent(agent.PID)
		}
	}
	return Endpoint{}, NotFound(fmt.Errorf("agent %s of task %s not found", task.AgentID, task.ID))
}

// Agent returns the agent with that PID.
func (a Access) Agent(pid string) (Endpoint, error) {
	return a.Endpoint(actors.AddressOf(pid))
}

// FrameworkState contains the relevant fields of a framework in an agent's /state.
type FrameworkState struct {
	ID           string          `json:"id"`
	Executors    []ExecutorState `json:"executors"`
	OldExecutors []ExecutorState `json:"completed_executors"`
}

// ExecutorState is an executor in /state.
type ExecutorState struct {
	ID             string      `json:"id"`
	Type           string      `json:"type"`
	Directory      string      `json:"directory"`
	Tasks          []TaskState `json:"tasks"`
	CompletedTasks []TaskState `json:"completed_tasks"`
}

// Sandbox returns the directory of one of the executor's tasks. In a task group, each task has its own directory within
// that of the executor.
func (e ExecutorState) Sandbox(task string) string {
	if e.Type == "DEFAULT" {
		return path.Join(e.Directory, "tasks", task)
	}
	return e.Directory
}

// Directory contains the names of the agents and frameworks in a cluster.
type Directory struct {
	Agents     map[string]*masterv1.Response_GetAgents_Agent // by ID
	Frameworks map[string]*mesos.FrameworkInfo               // by ID, including completed ones
}

// Directory requests both lists from the master.
func (e Endpoint) Directory(ctx context.Context) (*Directory, error) {
	var agents, frameworks *masterv1.Response
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		agents, err = e.MasterCall(ctx, masterv1.Call_GET_AGENTS)
		return err
	})
	both.Go(func() (err error) {
		frameworks, err = e.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
		return err
	})
	err := both.Wait()
	return DirectoryOf(agents.GetGetAgents(), frameworks.GetGetFrameworks()), err
}

// DirectoryOf creates a directory from the master's responses.
func DirectoryOf(agents *masterv1.Response_GetAgents, frameworks *masterv1.Response_GetFrameworks) *Directory {
	d := &Directory{Agents: map[string]*masterv1.Response_GetAgents_Agent{}, Frameworks: map[string]*mesos.FrameworkInfo{}}
	for _, agent := range agents.GetAgents() {
		d.AddAgent(agent)
	}
	for _, list := range [][]*masterv1.Response_GetFrameworks_Framework{frameworks.GetCompletedFrameworks(), frameworks.GetFrameworks()} {
		for _, framework := range list {
			d.AddFramework(framework.GetFrameworkInfo())
		}
	}
	return d
}

// AddAgent adds a new agent.
func (d *Directory) AddAgent(agent *masterv1.Response_GetAgents_Agent) {
	d.Agents[agent.GetAgentInfo().GetId().GetValue()] = agent
}

// AddFramework adds a new or changed framework.
func (d *Directory) AddFramework(info *mesos.FrameworkInfo) {
	d.Frameworks[info.GetId().GetValue()] = info
}

// Host returns the hostname of an agent, or its ID if the hostname is unknown.
func (d *Directory) Host(agent string) string {
	return cmp.Or(d.Agents[agent].GetAgentInfo().GetHostname(), agent)
}

// Framework returns the name of a framework, or its ID if the name is unknown.
func (d *Directory) Framework(id string) string {
	return cmp.Or(d.Frameworks[id].GetName(), id)
}
