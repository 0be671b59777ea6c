package api

import (
	"encoding/json"
	"io"
	"net/http"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/routing"
)

const maxPortReport = 1 << 20

// portTable handles POST /port-table, with which agents of version 0.2.0 report their hosts and poll the table. Later
// agents use messages.
func (m *Master) portTable(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	var report routing.PortReport
	if err := json.NewDecoder(io.LimitReader(r.Body, maxPortReport)).Decode(&report); err != nil {
		web.BadRequest("expected the report of an agent").Send(w)
		return
	}
	if refusal := m.toAgents.CheckToken(report.AgentID, report.Token); refusal != nil {
		refusal.Send(w)
		return
	}
	poll := &local.PollPortTable{AgentId: report.AgentID, Version: report.Version}
	poll.Report, poll.Subscription = porttable.ReportOf(report)
	response, _ := m.config.Messenger.Ask(r.Context(), m.config.Actor, poll)
	switch polled, ok := response.(*local.PortTablePolled); {
	case !ok:
		web.Unavailable("this master no longer leads").Send(w)
	case polled.Table == nil:
		w.WriteHeader(http.StatusNoContent)
	default:
		var table porttable.Table
		table.Apply(polled.Table)
		web.Value(w, http.StatusOK, table.ForFilters(polled.Version))
	}
}
