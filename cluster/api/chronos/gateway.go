// Package chronos implements the REST API of Chronos. It converts HTTP requests to the messages of
// messages/chronos/call.proto, which the scheduler handles.
package chronos

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/standby"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

// Gateway is the handler of the API. Create it with New.
type Gateway struct{ *gateway.API }

// New returns the API of a scheduler, which it accesses through the messenger.
func New(config gateway.Config, messenger actors.Messenger, scheduler actors.PID) *Gateway {
	return &Gateway{&gateway.API{Config: config, Messenger: messenger, Scheduler: scheduler, Routes: access.ChronosEndpoints, SendError: sendFailure}}
}

// ViaHeader is the header of requests that a standby has forwarded to the leader.
const ViaHeader = "X-Chronos-Via"

// Standing returns the API of an instance that may be a standby. Each instance responds to health checks itself.
func Standing(front *standby.Front) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Trim(r.URL.Path, "/") == "ping" {
			w.Header().Set("Content-Type", "text/plain")
			w.Write([]byte("pong"))
			return
		}
		front.ServeHTTP(w, r)
	})
}

// prefixes are the path prefixes of Chronos 3 and 2.
var prefixes = []string{"/v1/scheduler", "/scheduler"}

// byGroup are the resources whose requests to the scheduler check the caller's levels in groups. The others require a
// level in /.
var byGroup = []string{
	"calendar", "dependency", "edit", "graph", "group", "history", "iso8601", "job", "jobs", "overview", "plan", "revisions", "runs",
	"schedule", "stats", "task",
}

// All resources require authentication, except for /ping. Guard.Admit authorizes the requests.
func init() {
	access.Define(access.ChronosEndpoints, func() map[string]access.Rule {
		rules := map[string]access.Rule{"/ping": {}, "/metrics": {Realm: access.Marathon}, "/actors": {Realm: access.Marathon}}
		for _, prefix := range prefixes {
			for name := range resources {
				rules[prefix+"/"+name] = access.Rule{Realm: access.Marathon, Groups: slices.Contains(byGroup, name)}
			}
		}
		return rules
	})
}

// ServeHTTP implements http.Handler.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	web.EnableCodes(w, r)
	path := "/" + strings.Join(strings.FieldsFunc(r.URL.Path, func(c rune) bool { return c == '/' }), "/")
	if path == "/metrics" || path == "/metrics/prometheus" {
		g.Serve("/metrics", w, r, func(w http.ResponseWriter, r *http.Request) { g.metrics(w, r, path != "/metrics") })
		return
	}
	if strings.HasPrefix(path+"/", "/actors/") {
		g.Serve("/actors", w, r, g.ServeActors)
		return
	}
	for _, prefix := range prefixes {
		rest, below := strings.CutPrefix(path, prefix+"/")
		if !below {
			continue
		}
		name, rest, _ := strings.Cut(rest, "/")
		if serve, found := resources[name]; found {
			g.Serve(prefix+"/"+name, w, r, func(w http.ResponseWriter, r *http.Request) { serve(g, w, r, rest) })
			return
		}
	}
	sendFailure(w, web.Refuse(http.StatusNotFound, "Unknown path "+path).WithCode(calls.CodeUnknownPath))
}

// handler handles a resource. path is the part after its name.
type handler func(g *Gateway, w http.ResponseWriter, r *http.Request, path string)

// resources are the resources below the prefixes.
var resources = map[string]handler{
	"iso8601":    func(g *Gateway, w http.ResponseWriter, r *http.Request, path string) { g.put(w, r, path, false) },
	"dependency": func(g *Gateway, w http.ResponseWriter, r *http.Request, path string) { g.put(w, r, path, true) },
	"backup":     func(g *Gateway, w http.ResponseWriter, r *http.Request, _ string) { g.SendBackup(w, r) },
	"edit":       (*Gateway).edit,
	"plan":       (*Gateway).plan,
	"revisions":  (*Gateway).revisions,
	"group":      (*Gateway).group,
	"history":    (*Gateway).groupHistory,
	"jobs":       gateway.ReadOnly((*Gateway).jobs),
	"job":        (*Gateway).job,
	"runs":       gateway.ReadOnly((*Gateway).runs),
	"task":       (*Gateway).task,
	"stats":      gateway.ReadOnly((*Gateway).stats),
	"graph":      (*Gateway).graph,
	"overview":   gateway.ReadOnly((*Gateway).overview),
	"calendar":   gateway.ReadOnly((*Gateway).calendar),
	"schedule":   gateway.ReadOnly((*Gateway).schedule),
	"leader":     gateway.ReadOnly((*Gateway).leader),
}

// change sends a change to the scheduler, and confirms it to the client.
func (g *Gateway) change(w http.ResponseWriter, r *http.Request, call proto.Message) {
	if put, ok := call.(*pb.PutJob); ok {
		access.Note(r, put.Job.GetName())
	}
	if _, ok := gateway.Ask[*pb.Done](g.API, w, r, call); ok {
		w.WriteHeader(http.StatusNoContent)
	}
}

func (g *Gateway) metrics(w http.ResponseWriter, r *http.Request, text bool) {
	found, ok := gateway.Find[*pb.MetricsFound](g.API, w, r, &pb.FindMetrics{})
	var visible *pb.JobsFound
	if ok && !text {
		visible, ok = gateway.Ask[*pb.JobsFound](g.API, w, r, &pb.FindJobs{})
	}
	if ok {
		gateway.Metrics{Prefix: "chronos.", Gauges: found.Gauges, Counters: found.Counters, OnlyInJSON: jobMetrics(visible.GetJobs())}.Send(w, r, text)
	}
}

// leader returns the leading instance. Standbys forward the request to it.
func (g *Gateway) leader(w http.ResponseWriter, r *http.Request, _ string) {
	web.Value(w, http.StatusOK, object{"leader": g.Address})
}

type object = gateway.Object

func sendError(w http.ResponseWriter, status int, message string) {
	sendFailure(w, web.Refuse(status, message))
}

func sendFailure(w http.ResponseWriter, err error) {
	if refused, _ := errors.AsType[*pb.Refused](err); len(refused.GetConsequences()) > 0 {
		web.SendUnaccepted(w, refused.Consequences)
		return
	}
	status, message := gateway.Describe(err)
	web.SetCode(w, status, err)
	web.Value(w, status, object{"status": http.StatusText(status), "message": message})
}

// jobJSON returns a job in the format of Chronos, with either a schedule or parents. Clients use this to distinguish
// the two types.
func jobJSON(job *pb.Job) object {
	shown := gateway.ObjectOf(job)
	if len(job.Parents) > 0 {
		delete(shown, "schedule")
		delete(shown, "scheduleTimeZone")
	} else {
		delete(shown, "parents")
	}
	return shown
}

// decode parses the JSON of a request. If it is invalid, it sends the error and returns false.
func (g *Gateway) decode(w http.ResponseWriter, r *http.Request, into proto.Message) bool {
	return g.ReadJSON(w, r, func(body []byte) error {
		unknown, err := read(body, into)
		if len(unknown) > 0 {
			g.Log.Warn().Str("path", r.URL.Path).Strs("fields", unknown).Msg("ignored unknown fields of a request")
		}
		return err
	})
}
