package api

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/requestlog"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

const (
	requestLogPath = "/request-log"
	requestLogHelp = "The requests that have failed or waited for over a second at the load balancers: app=ID or group=ID, " +
		"and optionally host=NAME, since=SECONDS, until=SECONDS, grep=REGEXP and last=NUMBER."
	// maxRequests keeps the response of an agent within the limit of agentapi.Collect.
	maxRequests = 2000
)

// keptRequests is the response of masters and agents.
type keptRequests struct {
	AgentID  string               `json:"agent_id,omitempty"`
	Requests []requestlog.Request `json:"requests"`
	// Replaced is the result of requestlog.Read; only from agents.
	Replaced map[string]time.Time `json:"replaced,omitempty"`
	// Lost is the result of requestlog.LastLoss; only from agents.
	Lost time.Time `json:"lost,omitzero"`
	// Failures are about hosts whose requests are missing, and Notes about requests that were replaced, lost or omitted.
	Failures []string `json:"failures"`
	Notes    []string `json:"notes"`
}

// mayReadRequests requires the level deployer, because paths can contain tokens. For a group, the handlers omit the other apps.
func mayReadRequests(w http.ResponseWriter, r *http.Request) bool {
	if app := web.Query(r).Get("app"); app != "" {
		return handler.Permitted(w, access.Rights(r).Require(rights.Deployer, appid.Absolute(app)))
	}
	who, group := access.Rights(r), appid.Absolute(web.Query(r).Get("group"))
	inGroup := func(granted string) bool { return appid.Inside(granted, group) }
	return slices.ContainsFunc(who.Groups(rights.Deployer), inGroup) || handler.Permitted(w, who.Require(rights.Deployer, group))
}

// parseRequestQuery reads the same parameters as a search of the logs.
func parseRequestQuery(w http.ResponseWriter, r *http.Request) (query requestlog.Query, ok bool) {
	search, err := tasklogs.ParseQuery(web.Query(r))
	var filter *regexp.Regexp
	if err == nil {
		filter, err = regexp.Compile(search.Grep)
	}
	if search.App+search.Group == "" {
		web.BadRequest("Expecting 'app=ID' or 'group=ID' in query").Send(w)
		return query, false
	} else if err != nil {
		web.BadRequest("%v", err).Send(w)
		return query, false
	}
	at := func(seconds int64) time.Time { return time.Unix(min(seconds, math.MaxUint32), 0) }
	return requestlog.Query{
		Selects: func(app string) bool {
			return search.Selects(tasklogs.Task{App: app}) && access.Rights(r).Level(app) >= rights.Deployer
		},
		Since: at(search.Since), Until: at(cmp.Or(search.Until, math.MaxUint32)).Add(time.Second),
		Matches: filter.Match, Last: int(min(cmp.Or(search.Last, maxRequests), maxRequests)),
	}, true
}

func (a *Agent) requestLog(w http.ResponseWriter, r *http.Request) {
	query, ok := parseRequestQuery(w, r)
	if !ok {
		return
	}
	kept := keptRequests{AgentID: a.ID()}
	if a.config.BalancerDir != "" {
		var err error
		kept.Lost = requestlog.LastLoss(a.config.BalancerDir, query.Since)
		query.Last++ // One more shows the master that there are earlier ones.
		if kept.Requests, kept.Replaced, err = requestlog.Read(a.config.BalancerDir, query); err != nil {
			kept.Failures = []string{err.Error()}
		}
	}
	web.Value(w, http.StatusOK, kept)
}

func (m *Master) requestLog(w http.ResponseWriter, r *http.Request) {
	query, ok := parseRequestQuery(w, r)
	if !ok {
		return
	}
	hosts, paths := m.selectedHosts(r), map[string]string{}
	for _, host := range hosts {
		paths[host.ID] = requestLogPath + "?" + r.URL.RawQuery
	}
	responses := agentapi.Collect[keptRequests](m.toAgents, r, paths)
	all := keptRequests{Requests: []requestlog.Request{}, Failures: []string{}, Notes: []string{}}
	for _, host := range hosts {
		kept := keptRequests{Failures: []string{"its agent is down, isn't upgraded, or doesn't accept your credential"}}
		if i := slices.IndexFunc(responses, func(one keptRequests) bool { return one.AgentID == host.ID }); i >= 0 {
			kept = responses[i]
		}
		name := m.hostName(host.Name)
		for _, failure := range kept.Failures {
			all.Failures = append(all.Failures, "the requests of "+name+" are missing: "+failure)
		}
		if !kept.Lost.IsZero() {
			const text = "the list may be incomplete: %s couldn't write some requests to its disk, most recently at %s UTC"
			all.Notes = append(all.Notes, fmt.Sprintf(text, name, kept.Lost.UTC().Format(time.DateTime)))
		}
		// An agent can have fewer restrictions than the master.
		isHidden := func(one requestlog.Request) bool { return !query.Selects(one.App) }
		all.Requests = append(all.Requests, slices.DeleteFunc(kept.Requests, isHidden)...)
		for _, app := range slices.Sorted(maps.Keys(kept.Replaced)) {
			if oldest := kept.Replaced[app].UTC().Format(time.DateTime); query.Selects(app) {
				all.Notes = append(all.Notes, fmt.Sprintf("%s has the requests of %s only since %s UTC", name, app, oldest))
			}
		}
	}
	if len(all.Requests) > query.Last {
		all.Notes = append(all.Notes, fmt.Sprintf("only the last %d requests are shown", query.Last))
	}
	all.Requests = requestlog.Latest(all.Requests, query.Last)
	w.Header().Set("Cache-Control", "no-store")
	web.Value(w, http.StatusOK, all)
}

// selectedHosts returns the result of logHosts, or only the one in the parameter host.
func (m *Master) selectedHosts(r *http.Request) []*tasklogs.Host {
	name := web.Query(r).Get("host")
	return slices.DeleteFunc(m.logHosts(), func(host *tasklogs.Host) bool { return name != "" && host.Name != name })
}
