package api

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cluster/api/internal/scheduler"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/hooks"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/cluster/internal/stream"
	"github.com/troupe-project/troupe/cluster/openid"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/trouble"
)

// MasterConfig contains the settings of a Master. Messenger, Actor and Build are required.
type MasterConfig struct {
	// Messenger sends requests to the master's actor, and opens an adapter "stream-N" for each event stream.
	Messenger actors.Messenger
	// Actor is the master's actor.
	Actor actors.PID
	// Registrar provides backups; zero: they are unavailable.
	Registrar actors.PID
	// Allocator explains why agents are not offered to frameworks.
	Allocator actors.PID
	// MaxExecutors is the number of executors from which an agent gets no more offers; 0: unlimited.
	MaxExecutors int
	// MaxSubscribers is the maximum number of subscribers to the cluster's events; 0: operator.SubscribersLimit.
	MaxSubscribers int
	// Flags contains the command line flags by name, without dashes.
	Flags map[string]string
	// Unused contains flags in Flags that have no effect, with the reasons.
	Unused map[string]string
	Build  state.Build
	// LogFile is served as /master/log; empty if the master doesn't log to a file.
	LogFile string
	// Observer serves /actors; optional.
	Observer Observer
	// Counters returns the counters of the node's actors; optional.
	Counters func() map[string]int64
	// Gauges adds values from other parts, such as queue lengths and the allocator's metrics; optional.
	Gauges func(add func(name string, value float64))
	// Masters returns all masters, beginning with the leader; nil: unknown.
	Masters func(context.Context) (*local.QuorumShown, error)
	// Members returns the host:port of all masters with a built-in quorum; nil: there is no quorum.
	Members func() []string
	// Founded returns when the cluster of the quorum began, in seconds since 1970, or 0; nil: there is no quorum.
	Founded func() int64
	// Quorum sends requests of framework instances and operators to the quorum; nil: there is no quorum.
	Quorum func(ctx context.Context, question actors.Message) (actors.Message, error)
	// CheckRegistry validates the entries of a backup; nil: they aren't validated.
	CheckRegistry func([]*local.Entry) error
	// Silent returns the addresses of nodes that have not sent anything for longer than usual, with the times of their
	// last messages; nil: unknown.
	Silent func() map[string]time.Time
	// IsRevoked reports whether the host of an agent or of a scheduler's instance was revoked; nil: none was.
	IsRevoked func(hostname string) bool
	// JoinedAt returns the name of the host that has joined with an IP address, or an empty string; optional.
	JoinedAt func(ip string) string
	// Joined returns the records of the hosts and clients that have joined; optional.
	Joined func() []*local.JoinedHost
	// HostRecords returns the joined hosts that have access; optional.
	HostRecords func() ([]*local.JoinedHost, error)
	// Services records connected services; nil: they aren't recorded.
	Services *operator.Services
	// ForgetService durably removes the missing services of a type on a host from Services, and reports whether there were
	// any. Optional.
	ForgetService func(ctx context.Context, service, host string) (bool, error)
	// Versions returns those of the masters, of the instances of Marathon and Chronos, and of the instances of the given
	// framework, for version.Feature.Check. It returns no servers while they are unknown. Optional.
	Versions func(ctx context.Context, framework string) *local.ClusterVersions
	// Troubles returns problems that the master's node detected; optional.
	Troubles func() []*trouble.Trouble
	// Timers are the node's timers, which outlive this handler; nil: the handler has its own.
	Timers *metrics.MasterTimers
	// Access protects all endpoints; nil: no protection.
	Access *access.Guard
	// Grants contains the grants and tokens; nil: this master doesn't lead.
	Grants *access.Store
	// Principal returns the authenticated principal of a client, or ""; nil: the one that Access authenticated.
	Principal func(r *http.Request) string
	// ToAgents contains the settings for requests to agents.
	ToAgents ToAgents
	// Provider authenticates users; nil: there are only credentials.
	Provider *openid.Provider
	// ServicePrincipals are the principals of frameworks whose APIs are available below /services.
	ServicePrincipals []string
	// Network means that the master has a range for the network "troupe".
	Network bool
	// Secrets contains the stored secrets; nil: there are none.
	Secrets *secretstore.Store
	// Images contains the pushed images; nil: there are none.
	Images *imagestore.Store
	// Alerter decides about notifications; zero: there are none.
	Alerter actors.PID
	// Snapshotter decides about snapshots; zero: there are none.
	Snapshotter actors.PID
	// Egress returns the policy for URLs of limited users, given the host:port of other daemons and the ports of tasks; optional.
	Egress func(daemons []string, taskPorts [][2]uint16) egress.Policy
	// Hooks are called for launched tasks. LossesPID is the adapter that calls them for lost agents.
	Hooks     hooks.List
	LossesPID actors.PID
	// Fallback handles paths without an endpoint, such as those of the web UI; nil: status 404.
	Fallback http.Handler
	// Streams is the name prefix of the streams' adapters; "" means "stream", so the first one is "stream-1".
	Streams string
	// BodyLimit and StreamLimit are in bytes; 0 means web.DefaultBodyLimit and stream.DefaultLimit.
	BodyLimit   int64
	StreamLimit int
	Log         zerolog.Logger
	// Now is the clock for uptimes; nil: time.Now.
	Now func() time.Time
}

// Master is the master's http.Handler.
type Master struct {
	common
	parts
	config     MasterConfig
	view       *view.OfMaster
	schedulers *scheduler.Gateway
	calls      *operator.Master
	probes     agentProbes
	lookups    lookups
	reachable  reachability
}

// NewMaster creates the handler. All requests are rejected until View has been opened as an adapter and has received
// its first message.
func NewMaster(config MasterConfig) *Master {
	if config.Now == nil {
		config.Now = time.Now
	}
	if config.Principal == nil {
		config.Principal = access.Name
	}
	config.Streams = cmp.Or(config.Streams, "stream")
	m := &Master{config: config, view: view.NewOfMaster(time.Now)}
	m.view.Timers = cmp.Or(config.Timers, m.view.Timers)
	if len(config.Hooks) > 0 {
		m.view.Lost = func(agent *mesos.AgentInfo) { config.Messenger.Send(config.LossesPID, agent) }
	}
	m.connectParts()
	if config.Grants != nil && config.Secrets != nil {
		config.Grants.VerifyTasks(m.secrets.GroupOfScheduler)
	}
	m.prepare()
	m.endpoints().addTo(m.routes, config.Access, m.view.Fresh)
	return m
}

// View returns the adapter to which the master's actor sends local.MasterViewChanged.
func (m *Master) View() actors.Adapter { return m.view }

// Launching calls the hooks for a framework's call, before the master receives it.
func (m *Master) Launching(ctx context.Context, call *schedulerv1.Call) {
	m.config.Hooks.Launch(ctx, call, func() hooks.Known {
		m.view.CatchUp(ctx) // otherwise a framework that has just subscribed could be unknown
		return m.view
	}, m.config.Log)
}

// prepare creates the handlers of all endpoints.
func (m *Master) prepare() {
	m.common = common{
		watch: web.NewWatch(m.counters.Add, m.config.Log), routes: web.NewRoutes("master"), fallback: m.config.Fallback, group: access.MasterEndpoints,
		enforcesGrants: m.limitsUsers,
		build:          m.config.Build, flags: m.config.Flags, unused: m.config.Unused, files: files.NewTree(logFile("/master/log", m.config.LogFile)),
		processes: []string{"allocator", "master", "registrar(1)"},
		metrics:   m.metrics, prometheus: metrics.Prometheus(m.Metrics, m.view.Timers.All()), timers: m.view.Timers.All(),
		nodeCounters: m.config.Counters, nodeGauges: m.config.Gauges, guard: m.config.Access, observer: m.config.Observer,
	}
	m.schedulers = &scheduler.Gateway{
		Gateway: &stream.Gateway{
			Messenger: m.config.Messenger, Actor: m.config.Actor, Name: m.config.Streams,
			Limit: m.config.StreamLimit, Count: m.counters.Add, Log: m.config.Log,
		},
		Ready:     m.ready,
		Access:    m.config.Access,
		Principal: m.config.Principal,
		Hooks:     m.Launching,
		BodyLimit: m.config.BodyLimit,
		Cluster:   m.config.Flags["cluster"],
	}
	m.calls = &operator.Master{
		View: m.view, Files: m.files, Build: m.config.Build, Flags: m.config.Flags,
		Metrics: m.Metrics, Ready: m.ready, BodyLimit: m.config.BodyLimit,
		Ask: m.schedulers.Call, Access: m.config.Access, Principal: m.config.Principal,
		Subscribers: &operator.Subscribers{
			Messenger: m.config.Messenger, Actor: m.config.Actor, Name: m.config.Streams, Limit: m.config.MaxSubscribers, Count: m.counters.Add, Log: m.config.Log,
			Services: m.config.Services,
		},
	}
}

// logFile returns the attachment for the log, if it is a file.
func logFile(virtual, real string) files.Fixed {
	if real == "" {
		return nil
	}
	return files.Fixed{virtual: real}
}

// rights returns the caller's permissions, so that a UI can hide actions that would be rejected. Mesos doesn't have
// this endpoint. With acls=true, it also returns the rules, for daemons that accept the master's credentials. With
// grants=true, it returns the levels by group, and the grants of a limited principal.
func (m *Master) rights(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet, http.MethodHead) {
		return
	}
	who, query := access.Of(r), web.Query(r)
	if who.IsLimited() && query.Get("grants") != "true" { // A client that doesn't ask for the limits would ignore them.
		web.Refuse(http.StatusForbidden, who.Name+" is limited to groups, which the client doesn't support; upgrade it").Send(w)
		return
	}
	body := state.Text([]byte{'{'}, "principal", m.config.Principal(r))
	body = state.Texts(body, "actions", m.config.Access.May(r), func(name string) string { return name })
	if query.Get("grants") == "true" {
		body = append(state.Field(body, "levels"), web.PlainJSON(m.config.Access.Levels(r))...)
	}
	if who.IsLimited() {
		body = append(state.Field(body, "grants"), web.PlainJSON(who.Grants())...)
	}
	if group := query.Get("group"); len(group) > 1 && who.IsLimited() { // sbatch ignores an account that is not a group.
		if granted, err := m.config.Access.Grants.IsGranted(r.Context(), group); err == nil && !granted && !m.view.HasTasksIn(group) {
			body = append(body, `,"unknown_group":true`...)
		}
	}
	if users := who.HostUsers(); len(users) > 0 {
		body = append(state.Field(body, "users"), web.PlainJSON(users)...)
	}
	if len(who.Groups) > 0 {
		body = state.Texts(body, "groups", who.Groups, func(name string) string { return name })
	}
	if who.ReadsMetrics() {
		body = append(body, `,"metrics":true`...)
	}
	if who.ReadOnly {
		body = append(body, `,"read_only":true`...)
	}
	if query.Get("acls") == "true" {
		body = state.List(body, "acls", m.config.Access.AllRights(r), func(dst []byte, one *local.Rights) []byte { return codec.AppendJSON(dst, one) })
		if !who.Expires.IsZero() {
			body = strconv.AppendInt(state.Field(body, "expires"), who.Expires.Unix(), 10)
		}
	}
	web.JSON(w, r, web.NewBody(append(body, '}')))
}
