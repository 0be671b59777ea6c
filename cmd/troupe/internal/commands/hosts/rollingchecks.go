package hosts

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// Each check returns an obstacle while the loop must wait.

// checkReady checks that the action would harm neither the quorum nor the tasks on a host. The host's agent must be deactivated. Before a
// reboot, checkReady also begins to move the instances.
func (r *rolling) checkReady(ctx context.Context, s servers, h *host) error {
	all, err := listHosts(ctx, s.leader)
	if err != nil {
		return err
	}
	now := h.in(all)
	switch err := checkQuorum(all, now); {
	case err != nil || now.agentID == "":
		return err
	case now.agent == nil:
		return r.checkLost(ctx, s, now)
	case !now.agent.GetDeactivated():
		return permanent{errReactivated}
	}
	if err := r.checkBatch(ctx, s, now); err != nil || r.action.kind() != local.HostMaintenance_REBOOT {
		return err
	}
	return r.checkMoves(ctx, s, all, now)
}

// errReactivated means that an operator or another command has reactivated the agent since it was prepared.
var errReactivated = errors.New("the agent was reactivated")

// checkLost checks that an unregistered agent is really lost. After a failover, the agent may only be about to register again, and still
// run tasks.
func (r *rolling) checkLost(ctx context.Context, s servers, h *host) error {
	agents, err := s.leader.MasterCall(ctx, masterv1.Call_GET_AGENTS)
	isOwn := func(info *mesos.AgentInfo) bool { return info.GetId().GetValue() == h.agentID }
	isRegistered := func(a *masterv1.Response_GetAgents_Agent) bool { return isOwn(a.AgentInfo) }
	if found := agents.GetGetAgents(); slices.ContainsFunc(found.GetRecoveredAgents(), isOwn) && !r.ignoreLimits || slices.ContainsFunc(found.GetAgents(), isRegistered) {
		return obstacle{fmt.Sprintf("the agent of %s hasn't registered with the new leading master", h), "--ignore_disruption_limit"}
	}
	return err
}

// checkQuorum returns an obstacle if the quorum needs the master of h because another master is absent. A cluster with fewer than three
// masters always loses its quorum, so it passes if none is absent.
func checkQuorum(all []*host, h *host) error {
	masters := where(all, (*host).hasMaster)
	absent := where(masters, func(h *host) bool { return !h.isFollowing() })
	if !h.isFollowing() || len(absent) == 0 || len(masters)-len(absent)-1 > len(masters)/2 {
		return nil
	}
	return obstacle{reason: fmt.Sprintf("the masters would lose their quorum, because the master of %s doesn't follow the leader; see `troupe masters`", names(absent))}
}

// frameworksOf returns the IDs of the frameworks of a kind, including disconnected ones.
func frameworksOf(ctx context.Context, leader cli.Endpoint, kind string) (ids []string, err error) {
	answer, err := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
	for _, f := range answer.GetGetFrameworks().GetFrameworks() {
		if service.ClaimedKind(f.FrameworkInfo) == kind {
			ids = append(ids, f.FrameworkInfo.GetId().GetValue())
		}
	}
	return ids, err
}

// checkBatch checks that the action would interrupt no batch job. A reboot stops all jobs on the host. An upgrade stops only their steps,
// which run as sessions of the agent.
func (r *rolling) checkBatch(ctx context.Context, s servers, h *host) error {
	queues, err := frameworksOf(ctx, s.leader, service.Batch)
	if err != nil || len(queues) == 0 || r.ignoreBatch || len(h.agent.AllocatedResources) == 0 {
		return err
	}
	tasks, err := s.leader.MasterCall(ctx, masterv1.Call_GET_TASKS)
	running := where(tasks.GetGetTasks().GetTasks(), func(t *mesos.Task) bool {
		return t.GetAgentId().GetValue() == h.agentID && slices.Contains(queues, t.GetFrameworkId().GetValue())
	})
	if err != nil || len(running) == 0 {
		return err
	}
	busy := obstacle{fmt.Sprintf("the batch task %s runs on %s", cli.Printable(running[0].GetTaskId().GetValue()), h), "--ignore_batch"}
	if r.action.kind() == local.HostMaintenance_REBOOT {
		return busy
	}
	agent, err := s.leader.Agent(h.agent.GetPid())
	containers := &agentv1.Response{}
	if err == nil {
		err = agent.Call(ctx, &agentv1.Call{Type: agentv1.Call_GET_CONTAINERS.Enum(), GetContainers: &agentv1.Call_GetContainers{ShowNested: new(true)}}, containers)
	}
	if err != nil {
		return obstacle{fmt.Sprintf("%s, and its steps are unknown: %v", busy.reason, err), busy.override}
	}
	for _, c := range containers.GetGetContainers().GetContainers() {
		if c.GetContainerId().GetParent() != nil && slices.Contains(queues, c.GetFrameworkId().GetValue()) {
			return obstacle{fmt.Sprintf("the batch task %s has a step on %s", cli.Printable(c.GetExecutorId().GetValue()), h), busy.override}
		}
	}
	return nil
}

// checkServices checks that the master, the agent and the other services of a host have returned.
func checkServices(ctx context.Context, s servers, h *host) error {
	all, err := listHosts(ctx, s.leader)
	if err != nil {
		return err
	}
	now := h.in(all)
	if now.hasMaster() && !now.isFollowing() {
		return obstacle{reason: fmt.Sprintf("the master of %s %s; see `troupe masters`", h, now.masterState())}
	}
	found := &trouble.Troubles{}
	if err := s.leader.Get(ctx, "/trouble?all=true", found); err != nil {
		return err
	}
	for _, one := range found.Troubles {
		if kinds.Of(one).IsAbsence() && slices.ContainsFunc(one.Hosts, func(name string) bool { return h.hasName(name) || now.hasName(name) }) {
			return obstacle{reason: fmt.Sprintf("a service of %s hasn't returned (%s); see `troupe trouble`", h, one.Kind)}
		}
	}
	return nil
}

// ignores reports whether --ignore_apps selects an app.
func (r *rolling) ignores(id string) bool {
	return slices.ContainsFunc(r.ignoredApps, func(ignored string) bool {
		return id == appid.Absolute(ignored) || appid.Inside(id, appid.Absolute(ignored))
	})
}

func appObstacle(id, reason string) obstacle {
	return obstacle{cli.Printable(id + " " + reason), text.ShellLine("--ignore_apps=" + cli.Printable(id))}
}

// workloads are the apps and pods of a cluster.
type workloads struct {
	apps []marathonapi.App
	pods []marathonapi.Pod
}

// readWorkloads returns none if the cluster has no Marathon, or the user ignores all apps.
func (r *rolling) readWorkloads(ctx context.Context, s servers) (w workloads, err error) {
	marathons, err := frameworksOf(ctx, s.leader, service.Marathon)
	if err != nil || len(marathons) == 0 || r.ignores("/") {
		return w, err
	}
	if w.apps, err = s.marathon.Client().Apps(ctx, marathonapi.EmbedTasks); err == nil {
		w.pods, err = s.marathon.Client().Pods(ctx)
	}
	if err != nil {
		r.current = nil // Marathon's address may have led through the former leading master.
		return w, obstacle{"the apps are unknown, and --ignore_apps=/ continues without checking them: " + err.Error(), "--ignore_apps=/"}
	}
	return w, nil
}

// health reports for each app and pod whether all its instances are healthy. It omits those without instances.
func (w workloads) health() map[string]bool {
	isHealthy := map[string]bool{}
	for _, a := range w.apps {
		ready := a.Running
		if len(a.HealthChecks) > 0 {
			ready = a.Healthy
		}
		if a.GetInstances() > 0 {
			isHealthy[a.GetId()] = ready+a.Finished >= a.GetInstances()
		}
	}
	for _, p := range w.pods {
		var stable int32
		for _, instance := range p.Instances {
			if instance.Status == "STABLE" {
				stable++
			}
		}
		if wanted := p.Spec.GetScaling().GetInstances(); wanted > 0 {
			isHealthy[p.ID] = stable >= wanted
		}
	}
	return isHealthy
}

func (r *rolling) healthyApps(ctx context.Context, s servers) (ids []string, err error) {
	w, err := r.readWorkloads(ctx, s)
	for id, isHealthy := range w.health() {
		if isHealthy {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, err
}

// checkApps checks that apps are healthy, unless they were deleted or stopped.
func (r *rolling) checkApps(ctx context.Context, s servers, ids []string) error {
	w, err := r.readWorkloads(ctx, s)
	health := w.health()
	for _, id := range ids {
		if isHealthy, exists := health[id]; exists && !isHealthy && !r.ignores(id) {
			return appObstacle(id, "isn't healthy again; see `troupe why "+id+"`")
		}
	}
	return err
}
