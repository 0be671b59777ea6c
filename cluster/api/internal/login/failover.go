package login

import (
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// An open page follows the leader. It reads the other masters and a handover of its login in advance. When its own master doesn't lead
// any more, it asks the others, and opens the login page of the new leader with the handover.

// serveMasters handles GET /session/masters.
func (s *Server) serveMasters(w http.ResponseWriter, r *http.Request) {
	if web.Allow(w, r, http.MethodGet) {
		w.Header().Set("Cache-Control", "no-store")
		web.Value(w, http.StatusOK, map[string]any{"masters": s.Masters(r.Context()), "handover": s.Access.Handover(r)})
	}
}

// serveLeads handles GET /session/leader. The pages of other masters may read the response, which reveals less than /redirect.
func (s *Server) serveLeads(w http.ResponseWriter, r *http.Request) {
	if web.Allow(w, r, http.MethodGet) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Access-Control-Allow-Origin", "*")
		web.Value(w, http.StatusOK, map[string]any{"leads": s.View.Leads() && s.View.Self().GetRecovered()})
	}
}

func (s *Server) takeOver(w http.ResponseWriter, r *http.Request, handover string) {
	token, expires := s.Access.Logins.TakeOver(handover)
	if token == "" {
		web.Refuse(http.StatusUnauthorized, "Another master leads now. Log in again").Send(w)
		return
	}
	access.SetSession(w, r, token, expires)
	w.WriteHeader(http.StatusNoContent)
}
