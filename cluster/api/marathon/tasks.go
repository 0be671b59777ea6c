package marathon

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func tasksJSON(tasks []*pb.Task) []object {
	return objectsOf(tasks, "ports", "servicePorts", "ipAddresses")
}

// tasks handles /v2/tasks and /v2/tasks/delete.
func (g *Gateway) tasks(w http.ResponseWriter, r *http.Request, path []string) {
	if len(path) == 1 && path[0] == "delete" {
		if g.Allowed(w, r, http.MethodPost) {
			g.killListed(w, r)
		}
		return
	}
	if len(path) > 0 {
		sendFailure(w, errUnknownPath)
		return
	}
	if !g.Allowed(w, r, http.MethodGet) {
		return
	}
	var states []string
	for _, name := range append(r.URL.Query()["status"], r.URL.Query()["status[]"]...) {
		state := "TASK_" + strings.ToUpper(name)
		if _, known := mesos.TaskState_value[state]; known { // Unknown states are ignored.
			states = append(states, state)
		}
	}
	g.sendTasks(w, r, &pb.FindApps{}, states)
}

// sendTasks sends the tasks of apps that have one of these states, or all tasks if there are none.
func (g *Gateway) sendTasks(w http.ResponseWriter, r *http.Request, of *pb.FindApps, states []string) {
	found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, of)
	if !ok {
		return
	}
	if wantsTable(r) {
		sendTable(w, found.Apps)
		return
	}
	tasks := []*pb.Task{}
	for _, app := range found.Apps {
		for _, task := range app.Tasks {
			if len(states) == 0 || slices.Contains(states, task.GetState()) {
				tasks = append(tasks, task)
			}
		}
	}
	sendAs(w, r, http.StatusOK, "tasks", object{"tasks": tasksJSON(tasks)})
}

func (g *Gateway) killListed(w http.ResponseWriter, r *http.Request) {
	var list struct {
		IDs      []string `json:"ids"`
		AgentIDs []string `json:"agentIds"` // only with replace
	}
	if !g.readInto(w, r, &list) {
		return
	}
	for _, id := range list.IDs {
		if !strings.Contains(id, ".") || strings.ContainsAny(id, "/ ") {
			sendError(w, http.StatusBadRequest, "Invalid task id '"+id+"'. /v2/tasks lists the existing tasks")
			return
		}
	}
	if flag(r, "replace", false) {
		g.replaceListed(w, r, list.IDs, list.AgentIDs)
		return
	}
	g.kill(w, r, &pb.KillTasks{TaskIds: list.IDs}, func(killed []*pb.Task) any { return object{"tasks": tasksJSON(killed)} })
}

// appTasks handles /v2/apps/ID/tasks.
func (g *Gateway) appTasks(w http.ResponseWriter, r *http.Request, id []string) {
	if r.Method == http.MethodDelete {
		host := r.URL.Query().Get("host")
		if host == "*" {
			host = ""
		}
		g.kill(w, r, &pb.KillTasks{AppId: *join(id), Host: host}, func(killed []*pb.Task) any { return object{"tasks": tasksJSON(killed)} })
		return
	}
	if !g.Allowed(w, r, http.MethodGet, http.MethodDelete) {
		return
	}
	call := &pb.FindApps{Id: *join(id)}
	if id[len(id)-1] == "*" {
		call = &pb.FindApps{Group: *join(id[:len(id)-1])}
	}
	g.sendTasks(w, r, call, nil)
}

// appTask handles /v2/apps/ID/tasks/TASK.
func (g *Gateway) appTask(w http.ResponseWriter, r *http.Request, id []string, task string) {
	if !g.Allowed(w, r, http.MethodDelete) {
		return
	}
	g.kill(w, r, &pb.KillTasks{AppId: *join(id), TaskIds: []string{task}}, func(killed []*pb.Task) any {
		if len(killed) == 0 {
			return nil
		}
		return object{"task": tasksJSON(killed)[0]}
	})
}

// kill kills tasks. If the app is not scaled down, show returns the response, or nil if the task doesn't exist.
func (g *Gateway) kill(w http.ResponseWriter, r *http.Request, call *pb.KillTasks, show func(killed []*pb.Task) any) {
	call.Scale, call.Force, call.Wipe = flag(r, "scale", false), flag(r, "force", false), flag(r, "wipe", false)
	if call.Scale && call.Wipe {
		sendError(w, http.StatusBadRequest, "You cannot use scale and wipe at the same time.")
		return
	}
	if flag(r, "replace", false) { // The client expects that the tasks keep running for now.
		sendError(w, http.StatusBadRequest, "replace is only supported by POST /v2/tasks/delete")
		return
	}
	if call.Scale {
		if changed, ok := gateway.Ask[*pb.AppsChanged](g.API, w, r, call); ok {
			sendDeployment(w, http.StatusOK, changed)
		}
		return
	}
	killed, ok := gateway.Ask[*pb.TasksKilled](g.API, w, r, call)
	if !ok {
		return
	}
	if body := show(killed.Tasks); body != nil {
		sendAs(w, r, http.StatusOK, "tasks", body)
		return
	}
	sendError(w, http.StatusNotFound, "Task '"+strings.Join(call.TaskIds, ", ")+"' does not exist")
}

// wantsTable reports whether a client accepts only plain text, as scripts do that configure load balancers.
func wantsTable(r *http.Request) bool {
	accept := r.Header.Get("Accept")
	return strings.Contains(accept, "text/plain") && !strings.Contains(accept, "json") && !strings.Contains(accept, "*/*")
}

// sendTable sends a line for each service port, with the app, the port, and the addresses of its tasks.
func sendTable(w http.ResponseWriter, apps []*pb.AppStatus) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	for _, status := range apps {
		name := strings.ReplaceAll(strings.TrimPrefix(status.App.GetId(), "/"), "/", "_")
		var services []int32
		var published []int // indexes of the ports in the task's host ports; -1: none
		add := func(service int32, onHost bool) {
			at := -1
			if onHost {
				at = len(slices.DeleteFunc(slices.Clone(published), func(at int) bool { return at < 0 }))
			}
			services, published = append(services, service), append(published, at)
		}
		for _, port := range status.App.PortDefinitions {
			add(port.GetPort(), true)
		}
		for _, port := range status.App.GetContainer().GetPortMappings() {
			add(port.GetServicePort(), port.HostPort != nil)
		}
		if len(services) == 0 {
			fmt.Fprintf(w, "%s\t \t", name)
			for _, task := range status.Tasks {
				if task.GetState() == "TASK_RUNNING" {
					fmt.Fprintf(w, "%s\t", task.GetHost())
				}
			}
			fmt.Fprintln(w)
		}
		for i, service := range services {
			fmt.Fprintf(w, "%s\t%d\t", name, service)
			for _, task := range status.Tasks {
				if at := published[i]; task.GetState() == "TASK_RUNNING" && at >= 0 && at < len(task.Ports) {
					fmt.Fprintf(w, "%s:%d\t", task.GetHost(), task.Ports[at])
				}
			}
			fmt.Fprintln(w)
		}
	}
}

// taskStats returns the number and lifetime of an app's tasks, separately for those before and after its last changes.
func taskStats(status *pb.AppStatus, now time.Time) object {
	info := status.App.GetVersionInfo()
	latest := func(t *pb.Task) bool { return t.GetVersion() >= info.GetLastConfigChangeAt() }
	stats := object{}
	for name, belongs := range map[string]func(*pb.Task) bool{
		"startedAfterLastScaling": func(t *pb.Task) bool { return t.GetStagedAt() >= info.GetLastScalingAt() },
		"withLatestConfig":        latest,
		"withOutdatedConfig":      func(t *pb.Task) bool { return !latest(t) },
		"totalSummary":            func(*pb.Task) bool { return true },
	} {
		tasks := slices.DeleteFunc(slices.Clone(status.Tasks), func(t *pb.Task) bool { return !belongs(t) })
		if len(tasks) > 0 {
			stats[name] = object{"stats": statsOf(tasks, now)}
		}
	}
	return stats
}

func statsOf(tasks []*pb.Task, now time.Time) object {
	var staged, running, healthy, unhealthy int
	var ages []float64
	for _, task := range tasks {
		switch task.GetState() {
		case "TASK_RUNNING":
			running++
		case "TASK_STAGING", "TASK_STARTING":
			staged++
		}
		alive := func(r *pb.HealthCheckResult) bool { return r.GetAlive() }
		switch results := task.HealthCheckResults; {
		case len(results) == 0:
		case slices.ContainsFunc(results, func(r *pb.HealthCheckResult) bool { return !alive(r) }):
			unhealthy++
		default:
			healthy++
		}
		if started, err := time.Parse(time.RFC3339, task.GetStartedAt()); err == nil {
			ages = append(ages, max(0, now.Sub(started).Seconds()))
		}
	}
	stats := object{"counts": object{"staged": staged, "running": running, "healthy": healthy, "unhealthy": unhealthy}}
	if len(ages) > 0 {
		slices.Sort(ages)
		sum := 0.0
		for _, age := range ages {
			sum += age
		}
		stats["lifeTime"] = object{"averageSeconds": sum / float64(len(ages)), "medianSeconds": ages[len(ages)/2]}
	}
	return stats
}
