// Package marathon implements the REST API of Marathon. It converts requests to the messages of
// messages/marathon/call.proto, and their responses to JSON. The scheduler, actors/framework/marathon, validates and
// executes them.
package marathon

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Config contains the settings of the API.
type Config struct {
	gateway.Config
	// Secure means that clients use HTTPS.
	Secure bool
	// Version of this build.
	Version string
	// Flags are shown by /v2/info. They must not contain secrets.
	Flags map[string]any
	// ExactInfo limits /v2/info to the keys of Marathon, unless the client knows Troupe.
	ExactInfo bool
	// Origins are the origins of web pages that may use this API; "*": all.
	Origins []string
	// Abdicate makes another instance the leader; nil: there are no other instances.
	Abdicate func()
	// Now is the scheduler's clock, which the times of tasks refer to; nil: time.Now.
	Now func() time.Time
	// Certificate returns a certificate with its key as PEM. It is required if apps have domains with HTTPS.
	Certificate func(context.Context, *pb.CertificateName) ([]byte, error)
	// Passwords returns a secret in the format of htpasswd for an app of a group. It is required if apps have passwords.
	Passwords func(ctx context.Context, name, group string, confined bool) ([]byte, error)
	// MissingSecrets returns those of the names for which no agent could get a value; optional.
	MissingSecrets func(ctx context.Context, names []string) []string
}

// Gateway is the handler of the API. Create it with New.
type Gateway struct {
	*gateway.API
	config      Config
	began       time.Time
	definitions texts[pb.App]
	frames      texts[pb.Event]
	// These contain the same texts for clients of Marathon.
	exactDefinitions texts[pb.App]
	exactFrames      texts[pb.Event]
}

// New returns the API of a scheduler, which it accesses through the messenger.
func New(config Config, messenger actors.Messenger, scheduler actors.PID) *Gateway {
	if config.Now == nil {
		config.Now = time.Now
	}
	return &Gateway{
		API:    &gateway.API{Config: config.Config, Messenger: messenger, Scheduler: scheduler, Routes: access.MarathonEndpoints, SendError: sendFailure},
		config: config, began: time.Now(),
		definitions: texts[pb.App]{limit: 20_000, encode: func(app *pb.App) []byte { return web.PlainJSON(definitionJSON(app)) }},
		frames:      texts[pb.Event]{limit: outstanding, encode: func(event *pb.Event) []byte { return frame(event, nil) }},

		exactDefinitions: texts[pb.App]{limit: 20_000, encode: func(app *pb.App) []byte { return filters()["app"].apply(web.PlainJSON(definitionJSON(app))) }},
		exactFrames:      texts[pb.Event]{limit: outstanding, encode: func(event *pb.Event) []byte { return frame(event, filters()[event.GetEventType()]) }},
	}
}

// ServeHTTP implements http.Handler. It ignores double and trailing slashes, which some clients add.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	web.EnableCodes(w, r)
	header := w.Header()
	header.Set("Cache-Control", "no-cache, no-store, must-revalidate")
	header.Set("Pragma", "no-cache")
	header.Set("Expires", "0")
	header.Set("X-Frame-Options", "DENY")
	header.Set("X-XSS-Protection", "1; mode=block")
	header.Set(leaderHeader, map[bool]string{false: "http://", true: "https://"}[g.config.Secure]+g.Address)
	if g.preflight(w, r) {
		return
	}

	path := strings.FieldsFunc(r.URL.Path, func(c rune) bool { return c == '/' })
	if len(path) > 0 && path[0] == "v2" && len(path) > 1 {
		name, asked, ofAll := strings.Cut(path[1], "::") // /v2/pods::status refers to all pods.
		rest := path[2:]
		if ofAll {
			rest = append([]string{"::" + asked}, rest...)
		}
		if slices.Contains(checksConsequences, name) {
			r.Header.Add(calls.AcceptHeader, consequence.None)
		}
		if serve, found := resources[name]; found {
			g.Serve("/v2/"+name, w, r, func(w http.ResponseWriter, r *http.Request) { serve(g, w, r, rest) })
			return
		}
	}
	if len(path) == 1 || len(path) == 2 && (path[0] == "actors" || path[0] == "metrics" && path[1] == "prometheus") {
		if serve, found := roots[path[0]]; found {
			g.Serve("/"+path[0], w, r, func(w http.ResponseWriter, r *http.Request) { serve(g, w, r, path[1:]) })
			return
		}
	}
	sendFailure(w, errUnknownPath)
}

// handler handles a resource. path contains the parts after its name.
type handler func(g *Gateway, w http.ResponseWriter, r *http.Request, path []string)

// resources are the resources below /v2.
var resources = map[string]handler{
	"apps":        (*Gateway).apps,
	"tasks":       (*Gateway).tasks,
	"deployments": (*Gateway).deployments,
	"queue":       (*Gateway).queue,
	"info":        gateway.ReadOnly((*Gateway).info),
	"groups":      (*Gateway).groups,
	"history":     (*Gateway).history,
	"leader":      (*Gateway).leader,
	"events":      gateway.ReadOnly((*Gateway).events),
	"routes":      gateway.ReadOnly((*Gateway).routes),
	"balancers":   (*Gateway).balancers,
	"pods":        (*Gateway).pods,
	"plugins":     (*Gateway).plugins,
	"artifacts":   (*Gateway).artifacts,
	"backup":      func(g *Gateway, w http.ResponseWriter, r *http.Request, _ []string) { g.SendBackup(w, r) },
	"images":      (*Gateway).images,
	"runs":        (*Gateway).runs,
	"moves":       (*Gateway).moves,
	"operations":  (*Gateway).operations,
	"overview":    gateway.ReadOnly((*Gateway).overview),
	"plan":        (*Gateway).plan,
	"revisions":   gateway.ReadOnly((*Gateway).revisions),
	"apply":       (*Gateway).apply,
	"volumes":     (*Gateway).volumes,
}

// byGroup are the resources whose handlers or requests to the scheduler check the caller's levels in groups. The others
// require a level in /.
var byGroup = []string{"apps", "apply", "deployments", "events", "groups", "history", "info", "moves", "operations", "overview", "plan", "plugins", "pods", "queue", "revisions", "runs", "tasks", "volumes"}

// checksConsequences are Troupe's own resources for changes. Those of Marathon check only requests with calls.AcceptHeader.
var checksConsequences = []string{"apply", "operations", "volumes"}

// All resources require authentication, except for those that show whether Marathon responds. Guard.Admit authorizes
// the requests.
func init() {
	access.Define(access.MarathonEndpoints, func() map[string]access.Rule {
		rules := map[string]access.Rule{}
		for name := range resources {
			rules["/v2/"+name] = access.Rule{Realm: access.Marathon, Groups: slices.Contains(byGroup, name)}
		}
		for name := range roots {
			rules["/"+name] = access.Rule{Realm: access.Marathon}
		}
		rules["/ping"], rules["/health"] = access.Rule{}, access.Rule{}
		return rules
	})
}

// roots are the resources outside of /v2.
var roots = map[string]handler{
	"ping":    (*Gateway).ping,
	"health":  gateway.ReadOnly((*Gateway).health),
	"metrics": gateway.ReadOnly((*Gateway).metrics),
	"config":  gateway.ReadOnly((*Gateway).flags),
	"actors":  func(g *Gateway, w http.ResponseWriter, r *http.Request, _ []string) { g.ServeActors(w, r) },
	"logging": (*Gateway).logging,
}

// flag parses a parameter that is true or false.
func flag(r *http.Request, name string, otherwise bool) bool {
	switch strings.ToLower(r.URL.Query().Get(name)) {
	case "true":
		return true
	case "false":
		return false
	}
	return otherwise
}

// minRunningTime returns the requested time that new instances must run before they are ready, or nil. It responds to invalid values.
func minRunningTime(w http.ResponseWriter, r *http.Request) (minimum *durationpb.Duration, ok bool) {
	const name = "minRunningTime"
	text := r.URL.Query().Get(name)
	if text == "" {
		return nil, true
	}
	duration, err := time.ParseDuration(text)
	if err != nil || duration < 0 {
		sendError(w, http.StatusUnprocessableEntity, name+": expected a duration such as 10s, not '"+text+"'")
		return nil, false
	}
	return durationpb.New(duration), true
}

// preflight sets the headers with which browsers allow pages of other servers to read the response. It returns true if
// the request is a preflight request, which needs no other response.
func (g *Gateway) preflight(w http.ResponseWriter, r *http.Request) bool {
	if len(g.config.Origins) == 0 {
		return false
	}
	header := w.Header()
	for _, origin := range g.config.Origins {
		header.Add("Access-Control-Allow-Origin", origin)
	}
	header.Set("Access-Control-Allow-Methods", "GET, HEAD, OPTIONS")
	header.Set("Access-Control-Max-Age", "86400")
	if asked := r.Header.Get("Access-Control-Request-Headers"); asked != "" {
		header.Set("Access-Control-Allow-Headers", asked)
	}
	return r.Method == http.MethodOptions
}
