package api

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/alertapi"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The guard checks the actions in the rule of an endpoint. An endpoint that is open to groups and has no actions depends on
// levels alone. The tables in this file list its requests, and are checked before its handler. Other requests are refused.

// permission is a row of such a table.
type permission struct {
	methods string
	// path is that of the endpoint. With a trailing slash, the row applies to requests with a name below the endpoint.
	path  string
	check handler.Precondition
}

func (m *Master) permissions() []permission {
	changesGrants := m.authenticated(inAnyGroup(rights.Admin, "only admins of a group can change its grants and tokens"))
	changesAlerts := m.authenticated(inAnyGroup(rights.Admin, "only admins of a group can change its notifications"))
	usesSnapshots := m.authenticated(inAnyGroup(rights.Deployer,
		"snapshots require at least the level deployer for the group of their volume; setup, check and prune require admin for /"))
	observes := m.authenticated(inAnyGroup(rights.Deployer,
		"the actors of a framework require the level admin for /, or deployer for the group of a confined one"))
	return []permission{
		{"GET", secretstore.Path, filtered},
		{"GET PUT POST DELETE", secretstore.Path + "/", m.authenticated(m.secrets.MayUse)},
		{"POST PUT DELETE", secretstore.KeyPath, m.authenticated(adminOfRoot)},
		{"GET", "/access", filtered},
		{"POST", "/access", changesGrants},
		{"GET POST", "/access/", m.authenticated(m.onlyServices)},
		{"GET", "/tokens", filtered},
		{"POST", "/tokens", changesGrants},
		{"DELETE", "/tokens/", changesGrants},
		{"GET", alertapi.ReceiversPath, filtered},
		{"PUT POST DELETE", alertapi.ReceiversPath + "/", changesAlerts},
		{"POST", alertapi.SilencesPath, changesAlerts},
		{"GET", snapshots.Path, filtered},
		{"GET POST", snapshots.Path + "/", usesSnapshots},
		{"GET", images.DistributionPath, m.registryClient},
		{"GET POST PUT PATCH DELETE", images.DistributionPath + "/", m.registryClient},
		{"GET", images.Path, filtered},
		{"DELETE", images.Path + "/", m.authenticated(inImageStore)},
		{"POST", images.PrunePath, m.authenticated(inImageStore)},
		{"GET", images.PlatformPath, filtered},
		{"GET", diskUsagePath, filtered},
		{"GET", requestLogPath, mayReadRequests},
		{"GET", hostUsagePath, filtered},
		{"GET", "/network/state", filtered},
		{"GET", "/network/explain", levelIn(rights.Viewer, sourceOfConnection)},
		{"GET", routing.AppPortsPath, filtered},
		{"GET POST", observation.Path, observes},
		{"POST", observation.Path + "/", observes},
	}
}

func (a *Agent) permissions() []permission {
	return []permission{
		{"GET PUT", "/volume-archive", a.archives.Authorize},
		{"GET", diskUsagePath, filtered},
		{"GET", requestLogPath, mayReadRequests},
		{"GET", hostUsagePath, filtered},
		{"GET", routing.ServicePortsPath, filtered},
		{"GET", "/image-volumes", levelIn(rights.Viewer, groupOfImage)},
		{"GET", "/image-digest", levelIn(rights.Deployer, groupOfImage)},
	}
}

// dependsOnLevels reports whether an endpoint with this rule needs rows in the table.
func dependsOnLevels(rule access.Rule) bool {
	return rule.Groups && !rule.Forwards && len(rule.Needs)+len(rule.Within) == 0
}

// authorized returns the handler of an endpoint behind its rows in the table.
func (e endpoints) authorized(one endpoint) http.HandlerFunc {
	if !dependsOnLevels(one.rule) {
		return one.serve
	}
	rowsOf := func(path string) []permission {
		return slices.DeleteFunc(slices.Clone(e.permissions), func(row permission) bool { return row.path != path })
	}
	own, named := rowsOf(one.path), rowsOf(one.path+"/")
	return func(w http.ResponseWriter, r *http.Request) {
		// Clients of registries drop their credentials at a redirect, so standbys serve them.
		if e.ready != nil && one.path != images.DistributionPath && !e.ready(w, r) {
			return
		}
		rows := own
		if len(named) > 0 && handler.NameBelow(r, one.path) != "" {
			rows = named
		}
		var methods []string
		for _, row := range rows {
			methods = append(methods, strings.Fields(row.methods)...)
			if slices.Contains(methods, r.Method) || r.Method == http.MethodHead && slices.Contains(methods, http.MethodGet) {
				if row.check(w, r) {
					one.serve(w, r)
				}
				return
			}
		}
		if len(rows) == 0 {
			web.Refuse(http.StatusForbidden, "Not authorized: no permission is defined for "+one.path).Send(w)
			return
		}
		web.Allow(w, r, methods...)
	}
}

// filtered is for lists, whose handlers omit what the caller may not view.
func filtered(http.ResponseWriter, *http.Request) bool { return true }

// levelIn requires a level for the group or app that a query names. An invalid query is a bad request.
func levelIn(level rights.Level, object func(url.Values) (string, *web.Refusal)) handler.Precondition {
	return func(w http.ResponseWriter, r *http.Request) bool {
		id, invalid := object(web.Query(r))
		if invalid != nil {
			invalid.Send(w)
			return false
		}
		return handler.Permitted(w, access.Rights(r).Require(level, id))
	}
}

// authenticated also requires a credential if the cluster has any, and refuses requests of other web sites.
func (m *Master) authenticated(require func(*http.Request) error) handler.Precondition {
	return func(w http.ResponseWriter, r *http.Request) bool {
		return m.config.Access.Require(w, r) && handler.SameOrigin(w, r) && handler.Permitted(w, require(r))
	}
}

func (m *Master) onlyServices(r *http.Request) error {
	if !slices.Contains(m.config.ServicePrincipals, m.config.Principal(r)) {
		return web.Refuse(http.StatusForbidden, "this request is only for masters and the services in --service_principals").WithCode(calls.CodeNotService)
	}
	return nil
}

func adminOfRoot(r *http.Request) error { return access.Rights(r).Require(rights.Admin, "/") }

// inAnyGroup requires a level in at least one group. The handler must check the level for the objects that the body names.
func inAnyGroup(level rights.Level, rule string) func(*http.Request) error {
	return func(r *http.Request) error {
		if len(access.Rights(r).Groups(level)) == 0 {
			return web.Refuse(http.StatusForbidden, "Not authorized: "+rule)
		}
		return nil
	}
}
