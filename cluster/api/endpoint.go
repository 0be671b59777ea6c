package api

import (
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
)

// endpoint is an endpoint with its path, access rule, description and handler.
type endpoint struct {
	path  string
	rule  access.Rule
	about string
	serve http.HandlerFunc
}

// endpoints contains all endpoints of a daemon.
type endpoints struct {
	// own are available with and without the name of the process as a prefix. Their handlers run after the view has
	// processed all pending changes.
	own []endpoint
	// apart are like own, but don't need the view.
	apart []endpoint
	// shared are endpoints that every libprocess process has, without a prefix.
	shared []endpoint
	// permissions is the table for the endpoints that depend on levels; see permissions.go. Only a daemon that is ready
	// decides their requests; nil: it always is.
	permissions []permission
	ready       handler.Precondition
}

// rules returns the access rules of the endpoints.
func (e endpoints) rules() map[string]access.Rule {
	rules := map[string]access.Rule{}
	for _, one := range slices.Concat(e.own, e.apart, e.shared) {
		rule := one.rule
		rule.About = one.about
		rules[one.path] = rule
	}
	return rules
}

// addTo registers the endpoints. fresh wraps handlers that need an up-to-date view.
func (e endpoints) addTo(routes *web.Routes, guard *access.Guard, fresh func(http.Handler) http.Handler) {
	routes.Guard = guard.Protect
	for _, one := range e.apart {
		routes.Own(one.path, e.authorized(one))
	}
	routes.Guard = func(path string, reads http.Handler) http.Handler { return guard.Protect(path, fresh(reads)) }
	for _, one := range e.own {
		routes.Own(one.path, e.authorized(one))
	}
	for _, one := range e.shared {
		routes.Shared(one.path, e.authorized(one))
	}
}

// when returns a handler that calls serve if a precondition holds.
func when(holds handler.Precondition, serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if holds(w, r) {
			serve(w, r)
		}
	}
}

// helpPage is a page of /help, as Markdown, or as JSON for ?format=json.
type helpPage struct{ markdown, json []byte }

// help handles /help, which lists the processes, /help/<process>, which lists their endpoints, and a page for each
// endpoint. rules is the group with the access rules of the endpoints.
func help(routes *web.Routes, rules access.Group) http.HandlerFunc {
	pages := sync.OnceValue(func() map[string]helpPage { // Generated at the first request, because they are rarely used.
		paths := slices.DeleteFunc(routes.Paths(), func(path string) bool { return path == "/help" })
		slices.Sort(paths)
		return helpPages(routes, rules, paths)
	})
	return func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimPrefix(strings.TrimSuffix(r.URL.Path, "/"), "/help")
		page, known := pages()[path]
		switch {
		case !known:
			web.BadRequest("No help available for '%s'.\n", path).Send(w)
		case page.json != nil && web.Query(r).Get("format") == "json":
			web.JSON(w, r, web.NewBody(page.json))
		default:
			web.Send(w, r, "text/x-markdown", web.NewBody(page.markdown))
		}
	}
}

// helpPages generates all pages, by their paths below /help.
func helpPages(routes *web.Routes, rules access.Group, paths []string) map[string]helpPage {
	byProcess := map[string][]string{}
	var processes []string
	for _, path := range paths {
		process, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
		if byProcess[process] == nil {
			processes = append(processes, process)
		}
		byProcess[process] = append(byProcess[process], strings.TrimPrefix(path, "/"))
	}
	pages := map[string]helpPage{}
	all := []byte(`{"processes":[`)
	for _, process := range processes {
		one := append(codec.AppendText([]byte(`{"id":`), process), `,"endpoints":[`...)
		for _, endpoint := range byProcess[process] {
			text := endpointHelp(endpoint, rules, routes.Endpoint("/"+endpoint))
			name := strings.TrimPrefix(endpoint, process)
			one = append(state.Separate(one), '{')
			one = append(state.Text(state.Text(one, "name", name), "text", text), '}')
			if name != "" { // the page of /version belongs to its process
				pages["/"+endpoint] = helpPage{markdown: []byte(text)}
			}
		}
		one = append(one, "]}"...)
		pages["/"+process] = helpPage{listInMarkdown("## `/"+process+"` ##\n", byProcess[process], ""), one}
		all = append(state.Separate(all), one...)
	}
	pages[""] = helpPage{listInMarkdown("## HELP\n", processes, "help/"), append(all, "]}"...)}
	return pages
}

func listInMarkdown(title string, names []string, target string) []byte {
	var list, links strings.Builder
	for _, name := range names {
		list.WriteString("> [/" + name + "][" + name + "]\n")
		links.WriteString("[" + name + "]: " + target + name + "\n")
	}
	return []byte(title + list.String() + "\n" + links.String())
}

// endpointHelp generates the page of an endpoint, with the headings of Mesos. path is the endpoint's path without its
// process.
func endpointHelp(full string, rules access.Group, path string) string {
	rule, _ := access.Find(rules, path)
	text := "### USAGE ###\n>        /" + full + "\n\n### TL;DR; ###\n" + rule.About + "\n\n### AUTHENTICATION ###\n"
	if rule.Realm == access.Open {
		return text + "This endpoint does not require authentication.\n"
	}
	text += "This endpoint requires authentication iff HTTP authentication is enabled for " + string(rule.Realm) + " endpoints.\n"
	if len(rule.Needs)+len(rule.Within) == 0 {
		return text
	}
	text += "\n### AUTHORIZATION ###\n"
	for _, action := range rule.Needs {
		text += "The current principal must be authorized to perform " + action.Name + ".\n"
	}
	for _, action := range rule.Within {
		text += "The result is limited to objects that " + action.Name + " allows.\n"
	}
	return text
}
