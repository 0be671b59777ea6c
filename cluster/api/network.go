package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cluster/internal/lookup"
	"github.com/troupe-project/troupe/cluster/internal/stream"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// The endpoints of the network "troupe". Its table is large and rarely read, so the view has no copy of it.

// networkTimeout is the time limit for the master's actor, and for a router that probes a port.
const networkTimeout = 5 * time.Second

func askMaster[Answer actors.Message](ctx context.Context, m *Master, question actors.Message) (answer Answer, err error) {
	return handler.Ask[Answer](ctx, m.config.Messenger, m.config.Actor, question, networkTimeout)
}

// joinNetwork handles POST /network.
func (m *Master) joinNetwork(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	call := &local.HandleJoinNetwork{Request: &wire.JoinNetwork{}, Principal: m.config.Principal(r), StreamId: r.Header.Get(stream.IDHeader)}
	if refusal := web.ReadCall(w, r, call.Request, m.config.BodyLimit); refusal != nil {
		refusal.Send(w)
		return
	}
	joined, err := askMaster[*wire.NetworkJoined](r.Context(), m, call)
	if err != nil {
		web.Unavailable("the master doesn't respond: " + err.Error()).Send(w)
		return
	}
	handler.SendMessage(w, r, joined)
}

// showNetwork returns the state of the network. If it fails, it sends the error and returns nil.
func (m *Master) showNetwork(w http.ResponseWriter, r *http.Request, withTable bool) *routing.Network {
	shown, err := askMaster[*routing.Network](r.Context(), m, &local.ShowNetwork{WithTable: withTable})
	if err != nil {
		web.Unavailable("the master doesn't respond: " + err.Error()).Send(w)
	}
	return shown
}

// networkState handles GET /network/state. Users of single groups only learn whether they can use the network.
func (m *Master) networkState(w http.ResponseWriter, r *http.Request) {
	seesAll := access.Rights(r).Level("/") >= rights.Viewer
	shown := m.showNetwork(w, r, seesAll && web.Query(r).Get("table") == "true")
	if shown == nil {
		return
	}
	if !seesAll {
		shown = &routing.Network{Unavailable: shown.Unavailable, Starting: shown.Starting, Range: shown.Range}
	}
	handler.SendMessage(w, r, shown)
}

func sourceOfConnection(query url.Values) (string, *web.Refusal) {
	connection, err := explain.ParseConnection(query.Get("app"), query.Get("to"))
	if err != nil {
		return "", web.BadRequest("%v", err)
	}
	return connection.From, nil
}

// explainConnection handles GET /network/explain.
func (m *Master) explainConnection(w http.ResponseWriter, r *http.Request) {
	shown := m.showNetwork(w, r, true)
	if shown == nil {
		return
	}
	who, query := access.Rights(r), web.Query(r)
	connection, _ := explain.ParseConnection(query.Get("app"), query.Get("to")) // sourceOfConnection has validated it.
	if groups := m.view.ConfinedGroups(connection.From); groups != nil {
		connection.IsConfined, connection.IsClosed = true, m.view.ClosesPort(connection.Name, connection.Port, groups)
	}
	explanation := connection.Explain(shown, who, func(probe *wire.ProbePort) *wire.PortProbed {
		probed, err := askMaster[*wire.PortProbed](r.Context(), m, probe)
		if err != nil {
			return &wire.PortProbed{Error: "the router doesn't respond"}
		}
		return probed
	})
	web.Value(w, http.StatusOK, explain.Answer{Explanations: []*explain.Explanation{explanation}})
}

// closeTunnel handles POST /network/revoke.
func (m *Master) closeTunnel(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	call := &local.CloseTunnel{Hostname: web.Query(r).Get("hostname"), Ip: web.Query(r).Get("ip")}
	if call.Hostname == "" && call.Ip == "" {
		web.BadRequest("Expecting the query parameter 'hostname' or 'ip'").Send(w)
		return
	}
	m.schedulers.Call(w, r, call)
}

func (m *Master) networkTroubles(ctx context.Context) ([]*trouble.Trouble, error) {
	if !m.config.Network || !m.view.Self().GetRecovered() {
		return nil, lookup.ErrSkipped
	}
	shown, err := askMaster[*routing.Network](ctx, m, &local.ShowNetwork{})
	return explain.NetworkTroubles(shown), err
}
