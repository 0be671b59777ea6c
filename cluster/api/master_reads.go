package api

import (
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// read returns a handler that sends a body, on the leading master only. As in Mesos, it accepts all methods, because
// some clients use POST.
func (m *Master) read(body func(r *http.Request) *web.Body) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if m.leads(w, r) {
			web.JSON(w, r, body(r))
		}
	}
}

// method is a handler for one method.
type method struct {
	name  string
	serve http.HandlerFunc
}

// get returns a handler that sends a body only for GET, for endpoints that also support changes. Otherwise clients
// could mistake the current state for a successful change.
func (m *Master) get(body func(r *http.Request) *web.Body, writes ...method) http.HandlerFunc {
	methods := append([]method{{http.MethodGet, m.read(body)}}, writes...)
	var names []string
	for _, method := range methods {
		names = append(names, method.name)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if !m.leads(w, r) || !web.Allow(w, r, names...) {
			return
		}
		at := slices.Index(names, r.Method) // HEAD is treated like GET
		methods[max(at, 0)].serve(w, r)
	}
}

// shared shares the body between clients with the same permissions until something changes. The body must depend only
// on the view.
func (m *Master) shared(body func(who rights.Set) *web.Body) func(*http.Request) *web.Body {
	answers := &view.Answers{}
	return func(r *http.Request) *web.Body {
		who := access.Rights(r)
		body, hit := answers.For(who).Get(m.view, func() *web.Body { return body(who) })
		if hit {
			m.counters.Add("master/http_cache_hits", 1)
		}
		return body
	}
}

func (m *Master) state(who rights.Set) *web.Body {
	return m.view.StateBody(who, m.config.Build, m.config.Flags)
}

func (m *Master) stateSummary(who rights.Set) *web.Body {
	return m.view.SummaryBody(who, m.config.Flags["cluster"])
}

func (m *Master) agents(r *http.Request) *web.Body {
	query := web.Query(r)
	if query.Get("impeded") == "true" {
		return m.view.ImpededAgentsBody(access.Rights(r))
	}
	return m.view.AgentsBody(access.Rights(r), query.Get("slave_id"))
}

func (m *Master) frameworks(r *http.Request) *web.Body {
	return m.view.FrameworksBody(access.Rights(r), web.Query(r).Get("framework_id"))
}

func (m *Master) roles(r *http.Request) *web.Body { return m.view.RolesBody(access.Rights(r)) }

// message returns a function that encodes a message as a body.
func message[M proto.Message](get func(who rights.Set) M) func(*http.Request) *web.Body {
	return func(r *http.Request) *web.Body { return web.NewBody(codec.AppendJSON(nil, get(access.Rights(r)))) }
}

func (m *Master) weights(r *http.Request) *web.Body { return m.view.WeightsBody(access.Rights(r)) }

// defaultTaskLimit is the default limit of /tasks.
const defaultTaskLimit = 100

func (m *Master) tasks(r *http.Request) *web.Body {
	query := web.Query(r)
	return m.view.TasksBody(access.Rights(r), view.TaskSelection{
		Limit:       taskLimit(query.Get("limit")),
		Offset:      count(query.Get("offset"), 0),
		Ascending:   query.Get("order") == "asc",
		FrameworkID: query.Get("framework_id"),
		TaskID:      query.Get("task_id"),
	})
}

// taskLimit parses the limit of /tasks. As in Mesos, a negative one selects all tasks.
func taskLimit(text string) int {
	if n, err := strconv.Atoi(text); err == nil && n < 0 {
		return math.MaxInt
	}
	return count(text, defaultTaskLimit)
}

// count parses an optional number. As in Mesos, an invalid number is treated as missing.
func count(text string, missing int) int {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return missing
	}
	return n
}

// metrics handles /metrics/snapshot. Most of the response are gauges of frameworks, of which there may be thousands.
// They are already sorted, and sent while they are encoded.
func (m *Master) metrics(out *web.Output) {
	before, after := m.ownMetrics().JSONAround(frameworkGauges)
	out.Append(func(dst []byte) []byte { return append(dst, before...) })
	if m.showsFrameworks() {
		m.view.FrameworkGauges(out, m.activity(), frameworkGauges)
	}
	out.Append(func(dst []byte) []byte { return append(dst, after...) })
}

// frameworkGauges is the name prefix of all frameworks' gauges, and of no others.
const frameworkGauges = "master/frameworks/"

func (m *Master) showsFrameworks() bool {
	return m.config.Flags["publish_per_framework_metrics"] != "false"
}

// countTimeout is how long metrics wait for an actor. If it is busy, the response omits its values.
const countTimeout = time.Second

// countedBy returns the counters of an actor on the leading master. ok is false if there is none or it doesn't respond
// in time.
func countedBy[A actors.Message](m *Master, actor actors.PID, question actors.Message) (counted A, ok bool) {
	if m.config.Messenger == nil || !m.view.Leads() {
		return counted, false
	}
	counted, err := handler.Ask[A](context.Background(), m.config.Messenger, actor, question, countTimeout)
	return counted, err == nil
}

// activity returns the counters of the frameworks.
func (m *Master) activity() view.Activity {
	counted, ok := countedBy[*local.FrameworksCounted](m, m.config.Actor, &local.CountFrameworks{})
	if !ok {
		return nil
	}
	activity := make(view.Activity, len(counted.Frameworks))
	for _, framework := range counted.Frameworks {
		activity[framework.FrameworkId] = framework
	}
	return activity
}

// addFilters adds the number of offer filters of each role, if the allocator responds in time.
func (m *Master) addFilters(s metrics.Snapshot, roles []*view.Role) {
	counted, ok := countedBy[*local.FiltersCounted](m, m.config.Allocator, &local.CountFilters{})
	if !ok {
		return
	}
	for _, role := range roles {
		s["allocator/mesos/offer_filters/roles/"+role.Name+"/active"] = float64(counted.Active[role.Name])
	}
}

// Metrics returns the current values of all metrics.
func (m *Master) Metrics() metrics.Snapshot {
	s := m.ownMetrics()
	if m.showsFrameworks() {
		m.view.EachFramework(m.activity(), func(name string, value int) { s[frameworkGauges+name] = float64(value) })
	}
	return s
}

// ownMetrics returns all metrics except for those of frameworks.
func (m *Master) ownMetrics() metrics.Snapshot {
	return m.collect(masterCounters, m.addGauges)
}

func (m *Master) addGauges(s metrics.Snapshot) {
	gauge := func(name string, value int) { s["master/"+name] = float64(value) }
	m.troubles.Gauges(func(name string, value float64) { s["master/"+name] = value })
	g := m.view.Gauges()
	gauge("elected", 0)
	if m.view.Leads() {
		gauge("elected", 1)
	}
	gauge("slaves_connected", g.AgentsConnected)
	gauge("slaves_disconnected", g.AgentsDisconnected)
	gauge("slaves_active", g.AgentsActive)
	gauge("slaves_inactive", g.AgentsInactive)
	gauge("slaves_unreachable", g.AgentsUnreachable)
	gauge("frameworks_connected", g.FrameworksConnected)
	gauge("frameworks_disconnected", g.FrameworksDisconnected)
	gauge("frameworks_active", g.FrameworksActive)
	gauge("frameworks_inactive", g.FrameworksInactive)
	gauge("outstanding_offers", g.Offers)
	gauge("operator_event_stream_subscribers", m.view.Subscribers())
	gauge("tasks_staging", g.Tasks.Get(mesos.TaskState_TASK_STAGING))
	gauge("tasks_starting", g.Tasks.Get(mesos.TaskState_TASK_STARTING))
	gauge("tasks_running", g.Tasks.Get(mesos.TaskState_TASK_RUNNING))
	gauge("tasks_killing", g.Tasks.Get(mesos.TaskState_TASK_KILLING))
	gauge("tasks_unreachable", g.Tasks.Get(mesos.TaskState_TASK_UNREACHABLE))
	view.EachResource(&g.Total, &g.Used, func(name string, value float64) { s["master/"+name] = value })
	g.EachAllocatable(func(name string, value float64) { s["allocator/mesos/resources/"+name] = value })
	roles := m.view.Roles(nil)
	view.EachRole(roles, &g.Total, func(name string, value float64) { s["allocator/mesos/"+name] = value })
	m.addFilters(s, roles)
	m.snapshots.AddGauges(s)
}
