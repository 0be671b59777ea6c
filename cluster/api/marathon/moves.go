package marathon

import (
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// moves handles /v2/moves, /v2/moves/restart and /v2/moves/rebalance/ID, which Marathon doesn't have.
func (g *Gateway) moves(w http.ResponseWriter, r *http.Request, path []string) {
	switch {
	case len(path) == 0:
		if found, ok := gateway.Find[*pb.MovesFound](g.API, w, r, &pb.FindMoves{AgentIds: r.URL.Query()["agentId"]}); ok {
			web.Value(w, http.StatusOK, objectOf(found, "moves", "rebalancing"))
		}
	case len(path) == 1 && path[0] == "restart":
		g.restartListed(w, r)
	case path[0] != "rebalance":
		sendFailure(w, errUnknownPath)
	case g.Allowed(w, r, http.MethodPost):
		minimum, ok := minRunningTime(w, r)
		if !ok {
			return
		}
		if found, ok := gateway.Ask[*pb.MovesFound](g.API, w, r, &pb.Rebalance{Id: *join(path[1:]), MinRunningTime: minimum}); ok {
			web.Value(w, http.StatusOK, objectOf(found, "moves", "rebalancing"))
		}
	}
}

// restartListed restarts apps and pods one after the other, in one deployment, such as the users of a changed secret.
func (g *Gateway) restartListed(w http.ResponseWriter, r *http.Request) {
	var listed struct{ Apps, Pods []string }
	if !g.Allowed(w, r, http.MethodPost) || !g.readInto(w, r, &listed) {
		return
	}
	var changes []*pb.AppChange
	for i, id := range slices.Concat(listed.Apps, listed.Pods) {
		change := &pb.AppChange{App: &pb.App{Id: &id}, Kind: pb.AppChange_RESTART, OwnStep: true}
		if i >= len(listed.Apps) {
			change.App.Pod = &pb.Pod{}
		}
		changes = append(changes, change)
	}
	if changes == nil {
		sendError(w, http.StatusUnprocessableEntity, "Expected the IDs of apps or pods in the members apps and pods")
		return
	}
	g.change(w, r, http.StatusOK, changes...)
}

// replaceListed handles /v2/tasks/delete?replace=true.
func (g *Gateway) replaceListed(w http.ResponseWriter, r *http.Request, tasks, agents []string) {
	if flag(r, "scale", false) || flag(r, "wipe", false) {
		sendError(w, http.StatusBadRequest, "replace can't be used with scale or wipe")
		return
	}
	minimum, ok := minRunningTime(w, r)
	if !ok {
		return
	}
	if found, ok := gateway.Ask[*pb.MovesFound](g.API, w, r, &pb.MoveInstances{TaskIds: tasks, AgentIds: agents, MinRunningTime: minimum}); ok {
		web.Value(w, http.StatusOK, object{"tasks": tasksJSON(found.Tasks), "moves": objectsOf(found.Moves)})
	}
}
