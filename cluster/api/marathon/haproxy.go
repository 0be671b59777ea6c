package marathon

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/bluegreen"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// HAProxy is configured from the apps, which the credential of a balancer must not read: they contain commands and
// variables. This file serves the part that HAProxy needs.

// appsForHAProxy handles /v2/routes/apps. It is /v2/apps with only the fields of bluegreen.App, and the labels for balancers.
func (g *Gateway) appsForHAProxy(w http.ResponseWriter, r *http.Request) {
	found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, &pb.FindApps{})
	if !ok {
		return
	}
	apps := make([]bluegreen.App, len(found.Apps))
	for i, status := range found.Apps {
		if err := json.Unmarshal(g.appText(status, embeds{deployments: true, tasks: true}), &apps[i]); err != nil {
			sendError(w, http.StatusInternalServerError, err.Error())
			return
		}
		maps.DeleteFunc(apps[i].Labels, func(name, _ string) bool {
			return !strings.HasPrefix(name, "HAPROXY_") && !strings.HasPrefix(name, "TROUPE_")
		})
	}
	web.Value(w, http.StatusOK, object{"apps": apps})
}

// eventsForHAProxy handles /v2/routes/events. It is /v2/events without the content of the events. The balancer's host is
// a parameter, because masters don't pass on its header.
func (g *Gateway) eventsForHAProxy(w http.ResponseWriter, r *http.Request) {
	if host := r.URL.Query().Get("host"); host != "" && len(host) <= 255 {
		r = r.Clone(r.Context())
		r.Header.Set(calls.ServiceHeader, "lb "+strings.ToValidUTF8(host, "?"))
	}
	g.sendEvents(w, r, func(event *pb.Event) []byte { return []byte("event: " + event.GetEventType() + "\r\ndata: {}\r\n\r\n") })
}
