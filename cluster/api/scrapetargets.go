package api

import (
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/scrape"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// scrapeTargets handles scrape.TargetsPath. A standby returns the list of the leader instead of a redirect, because HTTP clients may
// drop their credentials when the host changes. After a failure, Prometheus keeps its last list.
func (m *Master) scrapeTargets(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	if leader := m.OtherLeader(); leader != "" && !web.Query(r).Has("relayed") {
		toMaster := *m.toAgents
		toMaster.Proven = true // Masters always trust each other with credentials.
		toMaster.Relay(w, r, leader, scrape.TargetsPath+"?relayed", "")
		return
	}
	if !m.ready(w, r) {
		return
	}
	masters := m.members(r.Context())
	if len(masters) == 0 {
		masters = m.addresses(r.Context())
	}
	web.Value(w, http.StatusOK, scrape.Targets(m.view, access.Rights(r), masters))
}
