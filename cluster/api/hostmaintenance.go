package api

import (
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
)

// hostMaintenance handles local.HostMaintenancePath. If the master refuses a change, the response has the status 200, and its body
// contains the refusal.
func (m *Master) hostMaintenance(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodGet, http.MethodPost) {
		return
	}
	if r.Method == http.MethodGet {
		handler.SendMessage(w, r, &local.SetHostMaintenance{Maintenance: m.view.HostMaintenance(access.Rights(r))})
		return
	}
	call := &local.HandleHostMaintenance{Request: &local.ChangeHostMaintenance{}, Principal: access.Name(r)}
	if refusal := web.ReadCall(w, r, call.Request, m.config.BodyLimit); refusal != nil {
		refusal.Send(w)
		return
	}
	if begin := call.Request.GetBegin(); begin != nil {
		access.Note(r, "begin="+begin.Action.Verb())
	} else if host := call.Request.GetAdvance(); host != nil {
		access.Note(r, "host="+host.Name, "phase="+host.Phase.String())
	}
	decision, err := askMaster[*local.HostMaintenanceDecided](r.Context(), m, call)
	if err != nil {
		web.Unavailable("the master doesn't respond: " + err.Error()).Send(w)
		return
	}
	handler.SendMessage(w, r, decision)
}
