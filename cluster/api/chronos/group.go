package chronos

import (
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// group handles /group/GROUP, which Chronos doesn't have. PUT pauses or resumes the group's jobs, and DELETE deletes them.
func (g *Gateway) group(w http.ResponseWriter, r *http.Request, path string) {
	if !g.Allowed(w, r, http.MethodPut, http.MethodDelete) {
		return
	}
	call := &pb.ChangeGroup{Group: appid.Absolute(strings.ToValidUTF8(path, "?"))}
	switch paused := r.URL.Query().Get("paused"); {
	case r.Method == http.MethodDelete:
		call.Action = pb.ChangeGroup_DELETE
	case paused == "true":
		call.Action = pb.ChangeGroup_PAUSE
	case paused == "false":
		call.Action = pb.ChangeGroup_RESUME
	default:
		sendError(w, http.StatusBadRequest, "Expecting the parameter paused=true or paused=false")
		return
	}
	if call.Action == pb.ChangeGroup_DELETE && call.Group == "/" { // often an unset variable
		sendError(w, http.StatusBadRequest, "The group / contains all jobs; delete them one by one")
		return
	}
	if changed, ok := gateway.Ask[*pb.GroupChanged](g.API, w, r, call); ok {
		access.Note(r, changed.Jobs...)
		web.Value(w, http.StatusOK, gateway.ObjectOf(changed))
	}
}
