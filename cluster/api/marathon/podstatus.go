package marathon

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// podStatus handles ::status, which returns the status of one or all pods.
func (g *Gateway) podStatus(w http.ResponseWriter, r *http.Request, id string) {
	found, ok := gateway.Find[*pb.AppsFound](g.API, w, r, g.embedsOf(r).request(&pb.FindApps{Id: id, Pods: true}))
	if !ok {
		return
	}
	all := web.Convert(found.Apps, func(status *pb.AppStatus) object {
		shown := podStatusJSON(status, g.olderDefinitions(r.Context(), status))
		if status.State != "" {
			shown["state"] = status.State
		}
		if status.Diagnosis != nil {
			shown["diagnosis"] = objectOf(status.Diagnosis, "reasons")
		}
		return shown
	})
	if id != "" {
		if g.embedsOf(r).rollout {
			all[0]["rollout"] = rolloutJSON(found.Apps[0].Rollout)
		}
		if notes := found.Apps[0].Scaling; g.embedsOf(r).scaling && len(notes) > 0 {
			all[0]["scaling"] = objectsOf(notes)
		}
		sendAs(w, r, http.StatusOK, "podStatus", all[0])
		return
	}
	sendAs(w, r, http.StatusOK, "podStatus", all)
}

func rolloutJSON(rollout *pb.Rollout) object {
	shown := objectOf(rollout)
	if rollout.GetPromotionAt() == "" {
		delete(shown, "promotionAt")
	}
	if rollout.GetClosedPort() == "" {
		delete(shown, "closedPort")
	}
	if rollout.GetAbandoned() == 0 {
		delete(shown, "abandoned")
	}
	if !rollout.GetNeverHealthy() {
		delete(shown, "neverHealthy")
	}
	return shown
}

// olderDefinitions returns previous definitions that instances of a pod may still use, by version.
func (g *Gateway) olderDefinitions(ctx context.Context, status *pb.AppStatus) map[string]*pb.App {
	older := func(record *pb.InstanceRecord) bool { return record.GetTask().GetVersion() != status.App.GetVersion() }
	if !slices.ContainsFunc(status.Instances, older) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, gateway.Timeout)
	defer cancel()
	answer, _ := g.Messenger.Ask(ctx, g.Scheduler, &pb.FindVersions{Id: status.App.GetId(), Pod: true})
	found, _ := answer.(*pb.VersionsFound) // nil if the pod was deleted in the meantime
	definitions := map[string]*pb.App{}
	for _, definition := range found.GetVersions() {
		definitions[definition.GetVersion()] = definition
	}
	return definitions
}

func podStatusJSON(status *pb.AppStatus, older map[string]*pb.App) object {
	changed, stable := status.App.GetVersion(), 0
	instances := make([]object, len(status.Instances))
	for i, record := range status.Instances {
		state, message, since := instanceStatus(record)
		if state == "STABLE" {
			stable++
		}
		changed = max(changed, since)
		instances[i] = instanceJSON(cmp.Or(older[record.GetTask().GetVersion()], status.App), record, state, since)
		if message != "" {
			instances[i]["message"] = message
		}
	}
	state := "DEGRADED"
	if stable >= int(status.App.GetInstances()) {
		state = "STABLE"
	}
	history := []object{}
	if failure := status.LastFailure; failure != nil {
		ended := object{
			"instanceID": failure.GetTaskId(), "startedAt": cmp.Or(failure.GetStartedAt(), failure.GetTimestamp()),
			"terminatedAt": failure.GetTimestamp(), "message": failure.GetMessage(), "containers": []object{},
		}
		if id := failure.GetContainerId(); id != "" {
			ended["containers"] = []object{{"containerId": id, "lastKnownState": failure.GetState()}}
		}
		history = append(history, ended)
	}
	return object{
		"id": status.App.GetId(), "spec": podJSON(status.App), "status": state, "statusSince": changed,
		"instances": instances, "terminationHistory": history, "lastUpdated": changed, "lastChanged": changed,
	}
}

// instanceStatus combines the states of the containers, and returns the time of their last change.
func instanceStatus(record *pb.InstanceRecord) (status, message, since string) {
	states := map[string]int{}
	for _, container := range record.Containers {
		since = max(since, container.GetSince())
		states[container.GetState()]++
	}
	healthy := len(record.Health) == int(record.GetHealthChecks())
	for _, result := range record.Health {
		healthy = healthy && result.GetAlive()
	}
	switch alive := states["TASK_RUNNING"] + states["TASK_FINISHED"]; {
	case record.GetSuspended(): // Its volumes wait for its next tasks.
		return "PENDING", "", since
	case record.GetKilling():
		return "TERMINAL", "", since
	case states["TASK_UNREACHABLE"] > 0:
		return "DEGRADED", "pod instance has become unreachable", since
	case alive < len(record.Containers) && alive+states["TASK_STAGING"]+states["TASK_STARTING"] == len(record.Containers):
		return "STAGING", "", since
	case alive < len(record.Containers):
		return "DEGRADED", "", since
	case !healthy:
		return "DEGRADED", "at least one container is not healthy", since
	}
	return "STABLE", "", since
}

// instanceJSON returns an instance of a pod that was created from this definition.
func instanceJSON(app *pb.App, record *pb.InstanceRecord, state, since string) object {
	task, executor := record.GetTask(), app.Pod.GetExecutorResources()
	shown := object{
		"id": task.GetId(), "status": state, "statusSince": since, "conditions": []object{}, "agentHostname": task.GetHost(), "agentId": task.GetSlaveId(),
		"resources": object{
			"cpus": math.Round((app.GetCpus()+executor.GetCpus())*1000) / 1000, "mem": app.GetMem() + executor.GetMem(), "disk": app.GetDisk() + executor.GetDisk(), "gpus": app.GetGpus(),
		},
		"networks": networksJSON(app, task), "containers": containersJSON(app, record),
		"specReference": "/v2/pods" + app.GetId() + "::versions/" + task.GetVersion(),
		"localVolumes":  objectsOf(task.GetLocalVolumes()), "role": task.GetRole(), "lastUpdated": since, "lastChanged": since,
	}
	if domain := record.GetDomain().GetFaultDomain(); domain != nil {
		shown["agentRegion"], shown["agentZone"] = domain.GetRegion().GetName(), domain.GetZone().GetName()
	}
	return shown
}

func onHost(app *pb.App) bool { return len(app.Networks) == 0 || app.Networks[0].GetMode() == "host" }

func networksJSON(app *pb.App, task *pb.Task) []object {
	if len(task.GetIpAddresses()) == 0 {
		return []object{}
	}
	network := object{"addresses": web.Convert(task.GetIpAddresses(), (*pb.IpAddress).GetIpAddress)}
	if !onHost(app) && app.Networks[0].Name != nil {
		network["name"] = app.Networks[0].GetName()
	}
	return []object{network}
}

// containersJSON assigns the instance's ports and health checks to the containers. They have the same order as in the
// definition.
func containersJSON(app *pb.App, record *pb.InstanceRecord) []object {
	hostPorts, check := record.GetTask().GetPorts(), int32(0)
	containers := make([]object, 0, len(record.Containers))
	for i, container := range record.Containers {
		if i >= len(app.Pod.Containers) {
			break // The pod was deleted in the meantime, and its definition with more ports is unavailable.
		}
		of := app.Pod.Containers[i]
		shown := object{
			"name": container.GetName(), "status": container.GetState(), "statusSince": container.GetSince(), "containerId": container.GetTaskId(),
			"resources": objectOf(of.Resources), "conditions": []object{}, "lastUpdated": container.GetSince(), "lastChanged": container.GetSince(),
		}
		var result *pb.HealthCheckResult
		if of.HealthCheck != nil {
			result = record.Health[check]
			check++
		}
		state := mesos.TaskState(mesos.TaskState_value[container.GetState()])
		if starts := state == mesos.TaskState_TASK_STAGING || state == mesos.TaskState_TASK_STARTING; of.HealthCheck != nil && !starts {
			at, reason := container.GetSince(), "health-unreported-by-mesos"
			if result != nil {
				at, reason = max(result.GetLastSuccess(), result.GetLastFailure()), "health-reported-by-mesos"
			}
			shown["conditions"] = []object{{
				"name": "healthy", "value": strconv.FormatBool(result.GetAlive()), "reason": reason, "lastUpdated": at, "lastChanged": at,
			}}
		}
		if cause := result.GetLastFailureCause(); cause != "" && !result.GetAlive() {
			shown["message"] = cause
		}
		endpoints := []object{}
		for _, endpoint := range of.Endpoints {
			its := object{"name": endpoint.GetName()}
			if (onHost(app) || endpoint.HostPort != nil) && len(hostPorts) > 0 {
				its["allocatedHostPort"], hostPorts = hostPorts[0], hostPorts[1:]
			}
			if result != nil && endpoint.GetName() == cmp.Or(of.HealthCheck.GetHttp().GetEndpoint(), of.HealthCheck.GetTcp().GetEndpoint()) {
				its["healthy"] = result.GetAlive()
			}
			endpoints = append(endpoints, its)
		}
		shown["endpoints"] = endpoints
		switch text := container.GetMessage(); {
		case text == "" || state == mesos.TaskState_TASK_RUNNING:
		case state.IsTerminal():
			shown["termination"] = object{"message": text}
		default:
			shown["message"] = text
		}
		containers = append(containers, shown)
	}
	return containers
}
