package marathon

import (
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// runs handles /v2/runs and /v2/runs/ID, which Marathon doesn't have.
func (g *Gateway) runs(w http.ResponseWriter, r *http.Request, path []string) {
	switch {
	case len(path) > 1:
		sendFailure(w, errUnknownPath)
	case len(path) == 1 && r.Method == http.MethodPut:
		g.sendRun(w, r, http.StatusOK, &pb.RenewRun{Id: path[0]})
	case len(path) == 1 && r.Method == http.MethodDelete:
		g.sendRun(w, r, http.StatusOK, &pb.DeleteRun{Id: path[0], Force: flag(r, "force", false)})
	case len(path) == 1:
		if g.Allowed(w, r, http.MethodGet, http.MethodPut, http.MethodDelete) {
			g.sendRun(w, r, http.StatusOK, &pb.FindRuns{Id: path[0]})
		}
	case r.Method == http.MethodPost:
		g.startRun(w, r)
	case g.Allowed(w, r, http.MethodGet, http.MethodPost):
		if found, ok := gateway.Ask[*pb.RunsFound](g.API, w, r, &pb.FindRuns{AppId: r.URL.Query().Get("appId")}); ok {
			web.Value(w, http.StatusOK, object{"runs": objectsOf(found.Runs)})
		}
	}
}

func (g *Gateway) startRun(w http.ResponseWriter, r *http.Request) {
	var request struct {
		AppID          string            `json:"appId"`
		Cmd            string            `json:"cmd"`
		Args           []string          `json:"args"`
		Env            map[string]string `json:"env"`
		TTY            bool              `json:"tty"`
		TimeoutSeconds float64           `json:"timeoutSeconds"`
		Detached       bool              `json:"detached"`
	}
	if !g.readInto(w, r, &request) {
		return
	}
	if request.AppID == "" {
		sendError(w, http.StatusUnprocessableEntity, "appId: expected the id of an app")
		return
	}
	g.sendRun(w, r, http.StatusCreated, &pb.StartRun{
		AppId: request.AppID, Cmd: request.Cmd, Args: request.Args, Env: request.Env, Tty: request.TTY,
		TimeoutSeconds: request.TimeoutSeconds, Detached: request.Detached,
	})
}

func (g *Gateway) sendRun(w http.ResponseWriter, r *http.Request, status int, call proto.Message) {
	if found, ok := gateway.Ask[*pb.RunsFound](g.API, w, r, call); ok {
		web.Value(w, status, objectOf(found.Runs[0]))
	}
}

// promote handles /v2/deployments/ID/promote.
func (g *Gateway) promote(w http.ResponseWriter, r *http.Request, id string) {
	if !g.Allowed(w, r, http.MethodPost) || !g.noteAffected(w, r, id) {
		return
	}
	if changed, ok := gateway.Ask[*pb.AppsChanged](g.API, w, r, &pb.PromoteDeployment{Id: id, Force: flag(r, "force", false)}); ok {
		sendDeployment(w, http.StatusOK, changed)
	}
}

// aborts handles /v2/deployments?aborted=true.
func (g *Gateway) aborts(w http.ResponseWriter, r *http.Request) {
	if found, ok := gateway.Find[*pb.DeploymentsFound](g.API, w, r, &pb.FindDeployments{Aborted: true}); ok {
		web.Value(w, http.StatusOK, objectsOf(found.Aborts))
	}
}
