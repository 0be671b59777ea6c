package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	masterPort = "5050"
	agentPort  = "5051"
)

// observer is the client for the HTTP APIs of all daemons. It uses a new connection for each request, because existing
// ones may be broken after a fault.
var observer = &http.Client{
	Timeout:   2 * time.Second,
	Transport: &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	},
}

// leader returns the leading master. It returns an error if running masters disagree about it.
func (c *cluster) leader(ctx context.Context) (*process, error) {
	var leader *process
	for _, m := range c.masters {
		if !m.runs() {
			continue
		}
		address, err := redirect(ctx, m)
		if err != nil {
			return nil, err
		}
		for _, other := range c.masters {
			if address != other.host.Address+":"+masterPort {
				continue
			}
			if leader != nil && leader != other {
				return nil, fmt.Errorf("masters disagree on the leader: %s or %s", leader.name, other.name)
			}
			leader = other
		}
	}
	if leader == nil || !leader.runs() {
		return nil, errors.New("no running master is leading")
	}
	return leader, nil
}

// redirect returns the address of the leader according to a master.
func redirect(ctx context.Context, m *process) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.host.Address+":"+masterPort+"/master/redirect", nil)
	if err != nil {
		return "", err
	}
	response, err := observer.Do(request)
	if err != nil {
		return "", fmt.Errorf("get the leader from %s: %w", m.name, err)
	}
	response.Body.Close()
	location := strings.TrimPrefix(response.Header.Get("Location"), "//")
	if location == "" {
		return "", fmt.Errorf("%s knows no leader: %s", m.name, response.Status)
	}
	return location, nil
}

// at returns the API of the process on a port.
func (p *process) at(port string) cli.Endpoint {
	return cli.Endpoint{Access: cli.Access{Scheme: "http", Client: observer}, Address: p.host.Address + ":" + port}
}

// masterView contains the leader's state.
type masterView struct {
	agents map[string]*masterv1.Response_GetAgents_Agent // by hostname
	// live, ended and unreachable contain tasks by ID.
	live, ended, unreachable map[string]*mesos.Task
}

func (c *cluster) viewOf(ctx context.Context, leader *process) (*masterView, error) {
	answer, err := leader.at(masterPort).MasterCall(ctx, masterv1.Call_GET_STATE)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", leader.name, err)
	}
	v := &masterView{agents: map[string]*masterv1.Response_GetAgents_Agent{},
		live: map[string]*mesos.Task{}, ended: map[string]*mesos.Task{}, unreachable: map[string]*mesos.Task{}}
	state := answer.GetGetState()
	for _, agent := range state.GetGetAgents().GetAgents() {
		v.agents[agent.GetAgentInfo().GetHostname()] = agent
	}
	sortTasks(state.GetGetTasks().GetTasks(), v.live, v.ended)
	sortTasks(state.GetGetTasks().GetCompletedTasks(), v.live, v.ended)
	for _, task := range state.GetGetTasks().GetUnreachableTasks() {
		v.unreachable[task.GetTaskId().GetValue()] = task
	}
	return v, nil
}

func sortTasks(tasks []*mesos.Task, live, ended map[string]*mesos.Task) {
	for _, task := range tasks {
		if task.GetState().IsTerminal() {
			ended[task.GetTaskId().GetValue()] = task
		} else {
			live[task.GetTaskId().GetValue()] = task
		}
	}
}

// agentTasks returns an agent's active and terminated tasks by ID.
func agentTasks(ctx context.Context, agent *process) (live, ended map[string]*mesos.Task, err error) {
	answer := &agentv1.Response{}
	if err := agent.at(agentPort).Call(ctx, &agentv1.Call{Type: agentv1.Call_GET_STATE.Enum()}, answer); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", agent.name, err)
	}
	live, ended = map[string]*mesos.Task{}, map[string]*mesos.Task{}
	tasks := answer.GetGetState().GetGetTasks()
	for _, list := range [][]*mesos.Task{tasks.GetPendingTasks(), tasks.GetQueuedTasks(), tasks.GetLaunchedTasks(),
		tasks.GetTerminatedTasks(), tasks.GetCompletedTasks()} {
		sortTasks(list, live, ended)
	}
	return live, ended, nil
}

// overspending continuously checks the allocations that daemons report, including during faults.
type overspending struct {
	*cluster
	found findings
}

// watch runs the checks until ctx ends.
func (o *overspending) watch(ctx context.Context) {
	for ctx.Err() == nil {
		for _, agent := range o.agents {
			if agent.runs() {
				if live, _, err := agentTasks(ctx, agent); err == nil {
					o.checkPorts(agent.name, live)
				}
			}
		}
		if leader, err := o.leader(ctx); err == nil {
			if view, err := o.viewOf(ctx, leader); err == nil {
				o.checkMaster(leader.name, view)
			}
		}
		sleep.For(ctx, lookAgain)
	}
}

// checkPorts detects ports that are allocated to two tasks of an agent.
func (o *overspending) checkPorts(where string, live map[string]*mesos.Task) {
	owner := map[uint64]string{}
	for id, task := range live {
		for _, resource := range task.GetResources() {
			for _, r := range resource.GetRanges().GetRange() {
				if other, taken := owner[r.GetBegin()]; taken {
					o.found.add(fmt.Sprintf("%s assigned port %d to both %s and %s", where, r.GetBegin(), other, id))
				}
				owner[r.GetBegin()] = id
			}
		}
	}
}

// checkMaster detects agents with more allocated and offered resources than their total.
func (o *overspending) checkMaster(leader string, view *masterView) {
	perAgent := map[string]map[string]*mesos.Task{}
	for id, task := range view.live {
		agent := task.GetAgentId().GetValue()
		if perAgent[agent] == nil {
			perAgent[agent] = map[string]*mesos.Task{}
		}
		perAgent[agent][id] = task
	}
	for host, agent := range view.agents {
		o.checkPorts(leader+" of "+host, perAgent[agent.GetAgentInfo().GetId().GetValue()])
		total := resources.New(agent.GetTotalResources()...)
		given := resources.New(agent.GetAllocatedResources()...).Add(resources.New(agent.GetOfferedResources()...)).Unallocate()
		if !total.Contains(given) {
			o.found.add(fmt.Sprintf("%s allocated %s of %s, which has %s", leader, given, host, total))
		}
	}
}

// findings are violations that goroutines have found. Repeated ones count once.
type findings struct {
	mu   sync.Mutex
	list []string
}

func (f *findings) add(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Contains(f.list, what) {
		f.list = append(f.list, what)
	}
}

func (f *findings) all() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.list)
}
