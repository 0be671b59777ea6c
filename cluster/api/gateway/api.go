// Package gateway contains the common code for the REST APIs of Troupe's frameworks: authentication, communication with
// the scheduler, and JSON.
package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/variables"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// Config contains the settings of an API.
type Config struct {
	// Address is the host:port of the API.
	Address string
	// Access protects the API; nil: no protection.
	Access *access.Guard
	// Service identifies the framework in the ACLs of the masters.
	Service access.Service
	// Reader is a principal with read-only access; empty: none.
	Reader string
	// Cluster returns the name of the master's cluster, or "" if it has none; nil: unknown.
	Cluster func() string
	// Master returns a client for the leading master, with the framework's credential; nil: there is no cluster.
	Master func() rest.Client
	// Observer shows and records the actors of the scheduler's node; optional.
	Observer http.Handler
	// Log receives errors that are not shown to clients.
	Log zerolog.Logger
}

// ClusterName returns the name of the cluster, or "" if it has none or is unknown.
func (c Config) ClusterName() string {
	if c.Cluster == nil {
		return ""
	}
	return c.Cluster()
}

// API contains the connection to the scheduler, and the error format of an API.
type API struct {
	Config
	Messenger actors.Messenger
	Scheduler actors.PID
	// Routes contains the rules of the API's endpoints.
	Routes access.Group
	// SendError sends an error in the API's format. The error can be a Refused message of the scheduler.
	SendError func(w http.ResponseWriter, err error)
}

// Serve authenticates and authorizes a request, and calls the handler.
func (a *API) Serve(endpoint string, w http.ResponseWriter, r *http.Request, handler http.HandlerFunc) {
	// Commands send their version only in the request that precedes a change with a field of version.Features.
	if reported := r.Header.Get(version.Header); reported != "" {
		w.Header().Set(version.Header, version.Reported())
		if err := version.CheckFloor("this command", reported); err != nil {
			a.SendError(w, web.Refuse(http.StatusBadRequest, err.Error()))
			return
		}
	}
	a.Access.Protect(endpoint, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if who := access.Of(r); a.Reader != "" && who.Name == a.Reader {
			who.ReadOnly = true
			r = r.WithContext(access.With(r.Context(), who))
		}
		service := a.Service
		rule, _ := access.Find(a.Routes, endpoint)
		service.Groups = rule.Groups
		r, done, err := a.Access.Admit(r, service, r.URL.Path)
		if err != nil {
			a.SendError(w, web.Refuse(http.StatusForbidden, err.Error()))
			return
		}
		defer done()
		handler(w, r)
	})).ServeHTTP(w, r)
}

// Allowed responds with status 405 and returns false if the request has another method.
func (a *API) Allowed(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if web.HasMethod(w, r, methods...) {
		return true
	}
	a.SendError(w, web.Refuse(http.StatusMethodNotAllowed, "Expected "+strings.Join(methods, " or ")+", not "+r.Method))
	return false
}

// ReadOnly returns a handler for a resource that only supports GET.
func ReadOnly[Gateway interface {
	Allowed(w http.ResponseWriter, r *http.Request, methods ...string) bool
}, Path any](serve func(Gateway, http.ResponseWriter, *http.Request, Path)) func(Gateway, http.ResponseWriter, *http.Request, Path) {
	return func(g Gateway, w http.ResponseWriter, r *http.Request, path Path) {
		if g.Allowed(w, r, http.MethodGet) {
			serve(g, w, r, path)
		}
	}
}

const (
	// Timeout is the timeout for a scheduler's response, which it sends after a change was written to disk.
	Timeout = 30 * time.Second
	// askAgain is the delay before a request to a starting scheduler is repeated.
	askAgain = 20 * time.Millisecond
)

// refused is implemented by messages with which schedulers reject a call. They contain an HTTP status.
type refused interface {
	error
	GetStatus() int32
}

// Ask sends a call to the scheduler. If it doesn't return the expected response, an error is sent to the client, and ok
// is false. The response contains the values of variables only for the groups in which the client may deploy.
func Ask[Answer proto.Message](a *API, w http.ResponseWriter, r *http.Request, call proto.Message) (answer Answer, ok bool) {
	who := access.Rights(r)
	if err := addCaller(call, r); err != nil {
		a.SendError(w, web.Refuse(http.StatusForbidden, err.Error()))
		return answer, false
	}
	addAcceptance(call, r)
	// The plans of other clients contain hidden values on purpose.
	if (who.Level("/") >= rights.Deployer || !access.OnlyReads(r)) && variables.AreHidden(call) {
		a.SendError(w, web.Refuse(http.StatusUnprocessableEntity, "A variable or a command has the value "+rights.HiddenValue+
			", because the definition was read without the permission to change it. Set the real value, or read the definition again"))
		return answer, false
	}
	if err := a.checkVolumes(r, call); err != nil {
		a.SendError(w, err)
		return answer, false
	}
	ctx, done, err := awaitTurn(r)
	if err != nil {
		a.SendError(w, err)
		return answer, false
	}
	defer done()
	received, err := AskStarted(ctx, a.Messenger, a.Scheduler, call, func(answer actors.Message) bool {
		refused, isRefused := answer.(refused)
		return isRefused && refused.GetStatus() == http.StatusServiceUnavailable
	})
	refused, isRefused := received.(refused)
	answer, ok = received.(Answer)
	switch {
	case errors.Is(err, actors.ErrNoSuchActor):
		a.SendError(w, web.Unavailable("The scheduler has stopped. Check its log and `troupe trouble`"))
	case err != nil:
		a.SendError(w, web.Unavailable("The scheduler doesn't respond: "+err.Error()))
	case isRefused:
		a.SendError(w, refused)
	case !ok:
		a.SendError(w, web.Refuse(http.StatusInternalServerError, "unexpected response of the scheduler"))
	default:
		answer = variables.HideFrom(who, answer)
	}
	return answer, ok
}

// Find is like Ask, for resources that only support GET.
func Find[Answer proto.Message](a *API, w http.ResponseWriter, r *http.Request, call proto.Message) (answer Answer, ok bool) {
	if !a.Allowed(w, r, http.MethodGet) {
		return answer, false
	}
	return Ask[Answer](a, w, r, call)
}

// AskStarted sends a call to a scheduler, and repeats it while the scheduler is starting and reads its stored state.
func AskStarted(ctx context.Context, messenger actors.Messenger, scheduler actors.PID, call proto.Message,
	starting func(actors.Message) bool) (actors.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for {
		answer, err := messenger.Ask(ctx, scheduler, call)
		if err != nil || !starting(answer) {
			return answer, err
		}
		if !sleep.For(ctx, askAgain) {
			return nil, ctx.Err()
		}
	}
}

// Metrics contains the metrics of a scheduler, whose names begin with the prefix.
type Metrics struct {
	Prefix           string
	Gauges, Counters map[string]int64
	// OnlyInJSON contains further metrics by their section, such as "histograms", and their complete name.
	OnlyInJSON map[string]Object
}

// Send sends the metrics in the JSON format of JVM programs, or as text for Prometheus.
func (m Metrics) Send(w http.ResponseWriter, r *http.Request, text bool) {
	if text || wantsPrometheus(r) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		m.write(w, "gauge", m.Gauges)
		m.write(w, "counter", m.Counters)
		return
	}
	type object map[string]any
	gauges, counters := object{}, object{}
	for name, value := range m.Gauges {
		gauges[m.Prefix+name] = object{"value": value}
	}
	for name, value := range m.Counters {
		counters[m.Prefix+name] = object{"count": value}
	}
	response := object{"version": "4.0.0"}
	for name, section := range map[string]object{"gauges": gauges, "counters": counters, "histograms": {}, "meters": {}, "timers": {}} {
		maps.Copy(section, m.OnlyInJSON[name])
		response[name] = section
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(response)
}

// wantsPrometheus recognizes a Prometheus server by its Accept header.
func wantsPrometheus(r *http.Request) bool {
	accept := r.Header.Get("Accept")
	return strings.Contains(accept, "openmetrics") || strings.Contains(accept, "text/plain") && strings.Contains(accept, "version=0.0.4")
}

func (m Metrics) write(w http.ResponseWriter, kind string, metrics map[string]int64) {
	for _, key := range slices.Sorted(maps.Keys(metrics)) {
		name := strings.NewReplacer(".", "_", "-", "_").Replace(m.Prefix + key)
		fmt.Fprintf(w, "# TYPE %s %s\n%s %d\n", name, kind, name, metrics[key])
	}
}
