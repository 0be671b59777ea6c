package marathon

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// pods handles /v2/pods. A subresource follows the pod's ID: /v2/pods/shop/web::status.
func (g *Gateway) pods(w http.ResponseWriter, r *http.Request, path []string) {
	id, part, asked := strings.Cut(*join(path), "::")
	if len(path) > 0 && strings.HasPrefix(path[0], "::") {
		id = ""
	}
	id = strings.TrimSuffix(id, "/")
	part, rest, _ := strings.Cut(part, "/")
	switch {
	case asked && part == "status":
		g.podStatus(w, r, id)
	case asked && part == "versions" && id != "":
		g.versions(w, r, &pb.FindVersions{Id: id, Pod: true}, rest)
	case asked && part == "instances" && id != "":
		g.podInstances(w, r, id, rest)
	case asked && part == "restart" && id != "" && r.Method == http.MethodPost: // not in Marathon
		g.change(w, r, http.StatusOK, &pb.AppChange{App: &pb.App{Id: &id, Pod: &pb.Pod{}}, Kind: pb.AppChange_RESTART})
	case asked:
		sendError(w, http.StatusNotFound, "Expected ::status, ::versions or ::instances, not '::"+part+"'")
	case id == "":
		g.allPods(w, r)
	default:
		g.onePod(w, r, id)
	}
}

func (g *Gateway) allPods(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodHead: // Clients use this to check whether pods are supported.
		w.WriteHeader(http.StatusOK)
	case r.Method == http.MethodPost:
		g.changePod(w, r, "", pb.AppChange_CREATE)
	case g.Allowed(w, r, http.MethodGet, http.MethodPost):
		if found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, &pb.FindApps{Pods: true, WithoutTasks: true}); ok {
			sendAs(w, r, http.StatusOK, "pod", web.Convert(found.Apps, func(status *pb.AppStatus) object { return podJSON(status.App) }))
		}
	}
}

func (g *Gateway) onePod(w http.ResponseWriter, r *http.Request, id string) {
	switch r.Method {
	case http.MethodPut:
		g.changePod(w, r, id, pb.AppChange_UPDATE)
	case http.MethodDelete:
		if changed, ok := g.deploy(w, r, false, &pb.AppChange{App: &pb.App{Id: &id, Pod: &pb.Pod{}}, Kind: pb.AppChange_DELETE}); ok {
			w.Header().Set("Location", "/v2/deployments/"+changed.DeploymentId)
			w.Header().Set(deploymentHeader, changed.DeploymentId)
			w.WriteHeader(http.StatusAccepted)
		}
	default:
		if !g.Allowed(w, r, http.MethodGet, http.MethodPut, http.MethodDelete) {
			return
		}
		if found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, &pb.FindApps{Id: id, Pods: true}); ok {
			sendAs(w, r, http.StatusOK, "pod", podJSON(found.Apps[0].App))
		}
	}
}

// changePod creates or changes a pod according to the request's body, and returns it.
func (g *Gateway) changePod(w http.ResponseWriter, r *http.Request, id string, kind pb.AppChange_Kind) {
	pod, fields := &pb.Pod{}, []string(nil)
	if !g.read(w, r, func(body []byte) (err error) { fields, err = decode(body, pod); return err }) {
		return
	}
	if id != "" && pod.Id != nil && appid.Absolute(pod.GetId()) != id {
		sendError(w, http.StatusBadRequest, "The id in the path, "+id+", differs from the one in the body, "+pod.GetId())
		return
	}
	id = cmp.Or(id, pod.GetId())
	changed, ok := g.deploy(w, r, false, &pb.AppChange{App: &pb.App{Id: &id, Pod: pod}, Fields: fields, Kind: kind, Whole: true})
	if !ok {
		return
	}
	w.Header().Set(deploymentHeader, changed.DeploymentId)
	status := http.StatusOK
	if kind == pb.AppChange_CREATE {
		status = http.StatusCreated
		w.Header().Set("Location", "/v2/pods"+changed.Apps[0].App.GetId())
	}
	sendAs(w, r, status, "pod", podJSON(changed.Apps[0].App))
}

func podJSON(app *pb.App) object {
	pod := objectOf(app.Pod, "labels", "volumes", "containers", "networks", "environment")
	pod["version"], pod["networks"] = app.GetVersion(), objectsOf(app.Networks)
	return pod
}

// podInstances kills instances, which are then replaced: the one in the path, or those in the body.
func (g *Gateway) podInstances(w http.ResponseWriter, r *http.Request, id, instance string) {
	if !g.Allowed(w, r, http.MethodDelete) {
		return
	}
	call := &pb.KillTasks{AppId: id, TaskIds: []string{instance}, Wipe: flag(r, "wipe", false), Pod: true}
	if instance == "" {
		if !g.readInto(w, r, &call.TaskIds) {
			return
		}
		if len(call.TaskIds) == 0 {
			web.Value(w, http.StatusOK, []object{})
			return
		}
	}
	killed, ok := gateway.Ask[*pb.TasksKilled](g.API, w, r, call)
	switch {
	case !ok:
	case instance == "":
		web.Value(w, http.StatusOK, web.Convert(killed.Instances, endedJSON))
	case len(killed.Instances) == 0:
		sendError(w, http.StatusNotFound, "Instance '"+instance+"' does not exist")
	default:
		web.Value(w, http.StatusOK, endedJSON(killed.Instances[0]))
	}
}

func endedJSON(record *pb.InstanceRecord) object {
	return object{"instanceId": object{"idString": record.GetTask().GetId()}, "agentInfo": object{"host": record.GetTask().GetHost()}}
}
