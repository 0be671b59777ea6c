package api

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/version"
)

// common contains the common parts of master and agent, and handles all their requests.
type common struct {
	watch  *web.Watch
	routes *web.Routes
	// fallback handles paths without an endpoint; nil: status 404.
	fallback      http.Handler
	group         access.Group
	build         state.Build
	flags, unused map[string]string
	files         *files.Tree
	guard         *access.Guard
	observer      Observer // optional
	// processes are the names that clients of Mesos expect in /__processes__.
	processes []string
	// enforcesGrants is reported by agents to the leading master, and by the leading master to the others.
	enforcesGrants func() bool

	metrics    func(*web.Output)
	prometheus http.Handler
	counters   metrics.Counters
	timers     []*metrics.Timer
	// nodeCounters and nodeGauges are optional.
	nodeCounters func() map[string]int64
	nodeGauges   func(add func(name string, value float64))
}

// ServeHTTP implements http.Handler.
func (c *common) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	web.EnableCodes(w, r)
	handler := c.routes.Find(r.URL.Path)
	if handler == nil {
		handler = c.fallback
	}
	if handler == nil {
		handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { web.NotFound().Send(w) })
	}
	c.watch.Serve(w, r, handler)
}

// metricsRule is for the endpoints of Prometheus that contain data of all groups.
var metricsRule = access.ByPath("/metrics/snapshot").In(access.ReadOnly).ForMetrics()

// commonEndpoints returns the endpoints that master and agent have in common. files is the rule for reading files.
func (c *common) commonEndpoints(files access.Rule) endpoints {
	return endpoints{
		apart: []endpoint{
			{"/health", access.Rule{}, "Returns status 200 while the daemon responds.", c.health},
			c.actorsEndpoint(),
		},
		own: []endpoint{
			{"/flags", access.Needs(rights.ViewFlags).In(access.ReadOnly), "The flags of the daemon. flags_without_effect has the reasons why some are not used.",
				get(c.flagsJSON)},
		},
		shared: []endpoint{ // as in libprocess
			{"/version", access.Rule{}, "Version and build of the daemon.", get(func() []byte { return state.AppendVersion(nil, c.build) })},
			{"/metrics/snapshot", access.ByPath("").In(access.ReadOnly), "All metrics with the names of Mesos.", c.snapshot},
			{"/metrics", metricsRule, "All metrics for Prometheus.", c.prometheus.ServeHTTP},
			{"/system/stats.json", access.Rule{}, "Load, CPUs and memory of the host.", get(func() []byte { return metrics.ReadSystem().JSON() })},
			{"/files/browse", files, "The files in a directory: path=PATH.", c.files.Browse},
			{"/files/read", files, "A part of a file: path=PATH, offset=BYTES, length=BYTES. cursor=CURSOR continues after a previous part, across rotated files.",
				c.files.ReadPiece},
			{"/files/download", files, "A whole file: path=PATH.", c.files.Download},
			{"/files/debug", access.ByPath("").In(access.ReadOnly), "Virtual paths and their real paths.", c.files.Debug},
			{"/__processes__", access.Rule{}, "The processes of Mesos. Admins of / also get the actors of the daemon.", c.serveProcesses},
			{"/logging/toggle", access.ByPath("").In(access.ReadWrite), "The log verbosity in addition to --logging_level. level=1&duration=10mins raises it temporarily.",
				operator.ToggleLogging},
			{"/help", access.Rule{}, "This list, and a page for each endpoint.", help(c.routes, c.group)},
		},
	}
}

// get returns a handler that sends JSON. It accepts all methods, as all read-only endpoints of Mesos do.
func get(text func() []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { web.JSON(w, r, web.NewBody(text())) }
}

// collect returns the metrics of the daemon, its node and its host. Missing counters get the value zero.
func (c *common) collect(counters []string, addGauges func(metrics.Snapshot)) metrics.Snapshot {
	s := metrics.Snapshot{}
	s.Zero(counters...)
	c.counters.AddTo(s)
	if c.nodeCounters != nil {
		s.AddCounters(c.nodeCounters())
	}
	addGauges(s)
	for _, timer := range c.timers {
		timer.AddTo(s)
	}
	metrics.ReadSystem().AddTo(s)
	if c.nodeGauges != nil {
		c.nodeGauges(func(name string, value float64) { s[name] = value })
	}
	return s
}

// snapshot accepts a timeout as in Mesos, where metrics come from many processes. Here it has no effect, because they
// are immediately available.
func (c *common) snapshot(w http.ResponseWriter, r *http.Request) {
	if query := web.Query(r); query.Has("timeout") {
		if _, err := units.ParseDuration(query.Get("timeout")); err != nil {
			web.BadRequest("Invalid timeout '%s': %v.\n", query.Get("timeout"), err).Send(w)
			return
		}
	}
	web.StreamJSON(w, r, c.metrics)
}

// health responds while the process is running. It accepts all methods.
func (c *common) health(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get(enforcesHeader) != "" {
		w.Header().Set(enforcesHeader, strconv.FormatBool(c.enforcesGrants()))
	}
	if r.Header.Get(version.Header) != "" {
		w.Header().Set(version.Header, version.Reported())
	}
	web.Empty(w, http.StatusOK)
}

func (c *common) flagsJSON() []byte {
	dst := state.Flags([]byte{'{'}, c.flags)
	if len(c.unused) > 0 {
		dst = state.TextMap(dst, "flags_without_effect", c.unused)
	}
	return append(dst, '}')
}

// Server returns an http.Server with timeouts for a public endpoint. It has no WriteTimeout, which would end event
// streams. Instead, handlers set a deadline for each write. The transport determines the idle timeout of connections,
// because it depends on the type of client.
func Server(handler http.Handler) *http.Server {
	return &http.Server{
		Handler: handler,
		// Limits how long an incomplete request occupies a goroutine and some kilobytes of memory.
		ReadHeaderTimeout: 10 * time.Second,
		// Timeout for the whole request, which allows half a megabyte per second for the largest accepted body.
		ReadTimeout:    time.Minute,
		MaxHeaderBytes: 64 << 10,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			transport.LimitSilence(conn)
			return ctx
		},
	}
}
