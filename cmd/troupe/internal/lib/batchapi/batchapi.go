// Package batchapi converts HTTP requests to the messages of the batch queue, which checks the caller's levels.
package batchapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/secretstore"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// Endpoints are those of this API.
const Endpoints access.Group = "batch queue's endpoints"

// Those without Groups require a level in /.
func init() {
	access.Define(Endpoints, func() map[string]access.Rule {
		return map[string]access.Rule{
			"/v1/jobs": {Realm: access.Marathon, Groups: true}, "/v1/backup": {Realm: access.Marathon}, "/metrics": {Realm: access.Marathon}, "/health": {},
		}
	})
}

type handlers struct {
	*gateway.API
	beforeSubmit func()
	environments *sealer
}

// New returns the API of a queue. It calls beforeSubmit before it passes on a job.
func New(config gateway.Config, messenger actors.Messenger, queue actors.PID, masters secretstore.Client, beforeSubmit func()) http.Handler {
	h := handlers{&gateway.API{Config: config, Messenger: messenger, Scheduler: queue, Routes: Endpoints, SendError: sendError}, beforeSubmit, &sealer{masters: masters}}
	mux := http.NewServeMux()
	route := func(method, endpoint, rest string, handler http.HandlerFunc) {
		mux.HandleFunc(method+" "+endpoint+rest, func(w http.ResponseWriter, r *http.Request) { h.Serve(endpoint, w, r, handler) })
	}
	route(http.MethodGet, "/v1/jobs", "", h.list)
	route(http.MethodPost, "/v1/jobs", "", h.submit)
	route(http.MethodGet, "/v1/jobs", "/{id}", h.show)
	route(http.MethodPost, "/v1/jobs", "/{id}/{action}", h.change)
	route(http.MethodGet, "/v1/backup", "", h.SendBackup)
	route(http.MethodGet, "/metrics", "", h.metrics)
	route(http.MethodGet, "/health", "", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	return mux
}

func (h handlers) list(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	latest, err := strconv.ParseUint(cmp.Or(query.Get("latest"), "0"), 10, 31)
	if err != nil {
		sendError(w, web.BadRequest("invalid parameter latest=%.40q: expected a number", query.Get("latest")))
	} else if after, ok := jobID(w, cmp.Or(query.Get("after"), "0")); ok {
		answer[*pb.JobsFound](h, w, r, &pb.FindJobs{Active: query.Get("active") == "true", After: after, Latest: uint32(latest), WithItems: query.Get("items") == "true"})
	}
}

func (h handlers) submit(w http.ResponseWriter, r *http.Request) {
	call := &pb.Submit{Job: &pb.Job{}, Key: url.QueryEscape(r.URL.Query().Get("key")), Numbered: r.URL.Query().Get("numbered") == "true"}
	if h.ReadJSON(w, r, func(body []byte) error { return protojson.Unmarshal(body, call.Job) }) {
		if err := h.environments.seal(r, call.Job); err != nil {
			sendError(w, err)
			return
		}
		h.beforeSubmit()
		answer[*pb.Status](h, w, r, call)
	}
}

// maxUnfolded limits the size of a response.
const maxUnfolded = 100_000

// show returns a job. With unfold=N, it includes up to N of the items that the queue doesn't store.
func (h handlers) show(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	limit, err := strconv.ParseUint(cmp.Or(query.Get("unfold"), "0"), 10, 31)
	if err != nil {
		sendError(w, web.BadRequest("invalid parameter unfold=%.40q: expected a number", query.Get("unfold")))
		return
	}
	id, ok := jobID(w, r.PathValue("id"))
	if !ok {
		return
	}
	status, ok := gateway.Ask[*pb.Status](h.API, w, r, &pb.FindJob{Id: id, WithItems: limit > 0 || query.Get("items") == "true"})
	if !ok {
		return
	}
	if limit > 0 {
		status = proto.CloneOf(status) // Sent messages must not change.
		status.Unfold(min(int(limit), maxUnfolded))
	}
	send(w, r, status)
}

func (h handlers) change(w http.ResponseWriter, r *http.Request) {
	if id, ok := jobID(w, r.PathValue("id")); ok {
		action := pb.ChangeJob_Action(pb.ChangeJob_Action_value[strings.ToUpper(r.PathValue("action"))])
		answer[*pb.Status](h, w, r, &pb.ChangeJob{Id: id, Action: action, Items: strings.ToValidUTF8(r.URL.Query().Get("items"), "?")})
	}
}

func (h handlers) metrics(w http.ResponseWriter, r *http.Request) {
	if found, ok := gateway.Ask[*pb.MetricsFound](h.API, w, r, &pb.FindMetrics{}); ok {
		gateway.Metrics{Prefix: "batch.", Gauges: found.Gauges, Counters: found.Counters}.Send(w, r, true)
	}
}

func jobID(w http.ResponseWriter, digits string) (uint32, bool) {
	id, err := strconv.ParseUint(digits, 10, 32)
	if err != nil {
		sendError(w, web.BadRequest("invalid job ID %.40q: expected a number", digits))
	}
	return uint32(id), err == nil
}

func answer[Answer proto.Message](h handlers, w http.ResponseWriter, r *http.Request, call proto.Message) {
	if found, ok := gateway.Ask[Answer](h.API, w, r, call); ok {
		send(w, r, found)
	}
}

func send(w http.ResponseWriter, r *http.Request, found proto.Message) {
	body, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(found)
	if err != nil {
		sendError(w, web.Refuse(http.StatusInternalServerError, err.Error()))
		return
	}
	web.JSON(w, r, web.NewBody(body))
}

func sendError(w http.ResponseWriter, err error) {
	status, message := gateway.Describe(err)
	web.Value(w, status, gateway.Object{"message": message})
}
