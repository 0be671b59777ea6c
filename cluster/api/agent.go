package api

import (
	"cmp"
	"context"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cluster/api/internal/executor"
	"github.com/troupe-project/troupe/cluster/api/internal/historyapi"
	"github.com/troupe-project/troupe/cluster/api/internal/scrape"
	"github.com/troupe-project/troupe/cluster/api/internal/secretapi"
	"github.com/troupe-project/troupe/cluster/api/internal/volumearchive"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cluster/api/usage"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/stream"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// AgentConfig contains the settings of an Agent. Messenger, Actor, Build and Containers are required.
type AgentConfig struct {
	// Messenger sends requests to the agent's actor, and opens an adapter "executor-stream-N" for each event stream.
	Messenger actors.Messenger
	// Actor is the agent's actor, "agent(1)" on its node. Its endpoints are below /slave(1)/.
	Actor actors.PID
	// Flags contains the command line flags by name, without dashes.
	Flags map[string]string
	// Unused contains flags in Flags that have no effect, with the reasons.
	Unused map[string]string
	Build  state.Build
	// Containers provides data that only the containerizer has.
	Containers operator.Containers
	// Disk provides the sandboxes in WorkDir after the agent has forgotten their executors; optional.
	Disk    view.Disk
	WorkDir string
	// BalancerDir is the work directory of the load balancer on this host; empty: there is none.
	BalancerDir string
	// OpenOutput opens a file to which a task has redirected its output; optional.
	OpenOutput func(view.OutputFile) (*os.File, error)
	// Volumes provides the archives of named volumes; optional.
	Volumes Volumes
	// Transfers sends the files of a volume to the agent that it is moved to, and authenticates that agent; optional.
	Transfers http.Handler
	// SecretTimes returns the latest received change of each secret, for a master that sends TokenDigest; optional.
	SecretTimes func() map[string]int64
	TokenDigest []byte
	// Masters returns a client of the leading master and the agent's token, for the logins of registries and the keys of frameworks.
	Masters func() (client rest.Client, token string)
	// StartSnapshotJob claims a job from the leading master, and starts it; optional.
	StartSnapshotJob func(ctx context.Context, id string) error
	// MemoryGroup returns the memory cgroup of a process, and the bytes of its inactive file cache; optional.
	MemoryGroup func(pid uint32) (group string, inactiveFile uint64, err error)
	// CgroupRoot is the directory that contains these groups.
	CgroupRoot string
	// VolumeBytes returns the size of the files in the volume with a persistence ID; optional.
	VolumeBytes func(id string) uint64
	// ServicePorts returns the ports of the troupe-* services on this host, with the name of each service; optional.
	ServicePorts func() map[routing.HostPort]string
	// DiskSpace returns the bytes of the file system with WorkDir; optional.
	DiskSpace func() (used, total uint64, err error)
	// Sampler returns a function that measures only the CPU time and the working set of a container, or nil; optional.
	Sampler func(id *mesos.ContainerID, pid uint32) func() (statistics *mesos.ResourceStatistics, workingSet uint64, err error)
	// Connections counts the connections that other containers have opened to one; optional.
	Connections func(container string) (int, error)
	// Heartbeat is the interval of heartbeats in the output streams of containers; 0: 30 seconds.
	Heartbeat time.Duration
	// LaunchSteps returns the steps of a container's launch, which /task-usage contains; optional.
	LaunchSteps func(*mesos.ContainerID) any
	// Pending adds the containerizer's pending operations; optional.
	Pending func(add func(operation string, container *mesos.ContainerID, since time.Time))
	// LogFile is served as /slave/log; empty if the agent doesn't log to a file.
	LogFile string
	// Observer serves /actors; optional.
	Observer Observer
	// Counters returns the counters of the node's actors; optional.
	Counters func() map[string]int64
	// Gauges adds values from other parts, such as the fetcher's cache and the number of scheduled removals; optional.
	Gauges func(add func(name string, value float64))
	// Timers measure durations on this agent; nil: new ones.
	Timers *metrics.AgentTimers
	// Access protects all endpoints; nil: no protection.
	Access *access.Guard
	// VerifyExecutor returns an error unless a call comes from the executor that it names; optional.
	VerifyExecutor func(r *http.Request, framework, executor string) error
	// Principal returns the authenticated principal of a client, or ""; nil: the one that Access authenticated.
	Principal func(r *http.Request) string
	// Fallback handles paths without an endpoint, such as those of the web UI; nil: status 404.
	Fallback http.Handler
	// BodyLimit and StreamLimit are in bytes; 0 means web.DefaultBodyLimit and stream.DefaultLimit.
	BodyLimit   int64
	StreamLimit int
	Log         zerolog.Logger
	// Now is the clock for uptimes; nil: time.Now.
	Now func() time.Time
}

// Volumes provides the archives of an agent's named volumes.
type Volumes = volumearchive.Volumes

// Agent is the agent's http.Handler.
type Agent struct {
	common
	config    AgentConfig
	view      *view.OfAgent
	reads     operator.Agent
	executors *executor.Gateway
	usage     *usage.History
	archives  *volumearchive.Server
	nodeKeys  nodeKeys
}

// NewAgent creates the handler. Most endpoints are unavailable until View has been opened as an adapter and has
// received its first message.
func NewAgent(config AgentConfig) *Agent {
	if config.Now == nil {
		config.Now = time.Now
	}
	if config.Principal == nil {
		config.Principal = access.Name
	}
	a := &Agent{config: config, view: view.NewOfAgent()}
	a.view.Timers = cmp.Or(config.Timers, a.view.Timers)
	a.view.UseDisk(config.WorkDir, config.Disk)
	a.prepare()
	a.endpoints().addTo(a.routes, config.Access, a.view.Fresh)
	return a
}

// View returns the adapter to which the agent's actor sends local.AgentViewChanged.
func (a *Agent) View() actors.Adapter { return a.view }

// Changed returns a channel that receives a value after changes of the view. It supports only one reader.
func (a *Agent) Changed() <-chan struct{} { return a.view.Changed }

// ID returns the agent's ID, or "" before its first registration.
func (a *Agent) ID() string { return a.view.Self().GetAgent().GetId().GetValue() }

// IsRegistered reports whether the agent has a master.
func (a *Agent) IsRegistered() bool { return a.view.Self().GetRegistered() }

// SampleUsage records the resource usage of the host and of all tasks until ctx ends.
func (a *Agent) SampleUsage(ctx context.Context) { a.usage.Run(ctx) }

// RecentTasks returns the running tasks, and those that ended after a time. It returns false until the agent has
// recovered its tasks.
func (a *Agent) RecentTasks(ended time.Time) (list []view.TaskRun, known bool) {
	after := float64(ended.UnixMicro()) / 1e6
	for _, t := range a.view.TaskRuns(local.LocalTaskChanged_LAUNCHED, local.LocalTaskChanged_TERMINATED, local.LocalTaskChanged_COMPLETED) {
		last := len(t.Task.Statuses) - 1
		if t.Shelf == local.LocalTaskChanged_LAUNCHED || last >= 0 && t.Task.Statuses[last].GetTimestamp() > after {
			list = append(list, t)
		}
	}
	return list, a.recovered()
}

// ExecutorContainer returns the container of an active executor, or nil. During the agent's recovery, executors can be
// missing.
func (a *Agent) ExecutorContainer(framework, executor string) (container *mesos.ContainerID, recovered bool) {
	recovered = a.recovered()
	return a.activeExecutor(framework, executor).GetContainerId(), recovered
}

func (a *Agent) activeExecutor(framework, executor string) *local.LocalExecutorChanged {
	active, _ := a.view.Executors(nil)
	for _, one := range active {
		if info := one.Executor; info.GetFrameworkId().GetValue() == framework && info.GetExecutorId().GetValue() == executor {
			return one
		}
	}
	return nil
}

// Master returns the host:port of the leading master, or "" without one.
func (a *Agent) Master() string {
	master, err := actors.ParsePID(a.view.Self().GetMasterPid())
	if err != nil {
		return ""
	}
	return master.Address
}

// prepare creates the handlers of all endpoints.
func (a *Agent) prepare() {
	a.common = common{
		watch: web.NewWatch(a.counters.Add, a.config.Log), routes: web.NewRoutes("slave(1)"), fallback: a.config.Fallback, group: access.AgentEndpoints,
		enforcesGrants: a.config.Access.EnforcesGrants,
		build:          a.config.Build, flags: a.config.Flags, unused: a.config.Unused, files: a.fileTree(),
		processes: []string{"agent-garbage-collector(1)", "slave(1)", "task-status-update-manager(1)"},
		metrics:   a.metrics, prometheus: metrics.Prometheus(a.Metrics, a.view.Timers.All()), timers: a.view.Timers.All(),
		nodeCounters: a.config.Counters, nodeGauges: a.config.Gauges, guard: a.config.Access, observer: a.config.Observer,
	}
	a.executors = &executor.Gateway{
		Gateway: &stream.Gateway{
			Messenger: a.config.Messenger, Actor: a.config.Actor, Name: "executor-stream",
			Limit: a.config.StreamLimit, Count: a.counters.Add, Log: a.config.Log,
		},
		Recovered: a.recovered,
		Ended:     a.ended,
		Verify:    a.config.VerifyExecutor,
		Access:    a.config.Access,
		Principal: a.config.Principal,
		BodyLimit: a.config.BodyLimit,
	}
	a.reads = operator.Agent{
		View: a.view, Files: a.files, Build: a.config.Build, Flags: a.config.Flags,
		Metrics: a.Metrics, Containers: a.config.Containers, Heartbeat: a.config.Heartbeat, BodyLimit: a.config.BodyLimit, Access: a.config.Access,
	}
	a.archives = &volumearchive.Server{Volumes: a.config.Volumes, Recovered: a.recovered, Log: a.config.Log}
	a.usage = &usage.History{
		Meter:   usage.Meter{View: a.view, Containers: a.config.Containers, MemoryGroup: a.config.MemoryGroup},
		Sampler: a.config.Sampler, Connections: a.config.Connections, WorkDir: a.config.WorkDir, CgroupRoot: a.config.CgroupRoot,
		DiskSpace: a.config.DiskSpace, VolumeBytes: a.config.VolumeBytes, Log: a.config.Log,
	}
}

// pending returns the response of /containerizer/debug.
func (a *Agent) pending() []byte {
	list := []byte(`{"pending":[`)
	if a.config.Pending != nil {
		a.config.Pending(func(operation string, container *mesos.ContainerID, since time.Time) {
			list = state.Text(append(state.Separate(list), '{'), "operation", operation)
			list = codec.AppendJSON(append(state.Field(list, "args"), `{"containerId":`...), container)
			list = append(codec.AppendDouble(append(list, `},"since":`...), float64(since.UnixNano())/1e9), '}')
		})
	}
	return append(list, "]}"...)
}

// ended reports whether an executor's container is known to have exited. A container that has just started may be
// unknown.
func (a *Agent) ended(container string) bool {
	if container == "" {
		return false
	}
	_, completed := a.view.Executors(nil)
	return slices.ContainsFunc(completed, func(e *local.LocalExecutorChanged) bool { return e.ContainerId.GetValue() == container })
}

func (a *Agent) recovered() bool { return a.view.Self().Recovered }

// startSnapshotJob handles the master's notification at an agent.
func (a *Agent) startSnapshotJob(w http.ResponseWriter, r *http.Request) {
	switch id := web.Query(r).Get("id"); {
	case !web.Allow(w, r, http.MethodPost):
	case id == "":
		web.BadRequest("Expecting 'id=value' in query, with the ID of a job.\n").Send(w)
	case a.config.StartSnapshotJob == nil || !a.recovered():
		web.Recovering("Agent").Send(w)
	default:
		if err := a.config.StartSnapshotJob(r.Context(), id); err != nil {
			web.Refuse(http.StatusBadGateway, err.Error()).Send(w)
			return
		}
		web.Empty(w, http.StatusOK)
	}
}

func init() {
	access.Define(access.AgentEndpoints, func() map[string]access.Rule { return NewAgent(AgentConfig{}).endpoints().rules() })
}

// endpoints returns all endpoints of an agent.
func (a *Agent) endpoints() endpoints {
	all := a.commonEndpoints(access.Within(access.Files...).In(access.ReadOnly).ByGroup()) // the path determines which of the actions is required
	all.permissions = a.permissions()
	containers := access.Rule{Realm: access.ReadOnly, Needs: access.ByPath("").Needs, Within: []rights.Action{rights.ViewContainer}, Groups: true}
	// The usage of tasks, which Mesos doesn't have, requires the permissions for both /monitor/statistics and /state.
	taskUsage := access.Rule{Realm: access.ReadOnly, Needs: containers.Needs, Path: "/monitor/statistics", Groups: true, Within: []rights.Action{
		rights.ViewContainer, rights.ViewFramework, rights.ViewExecutor, rights.ViewTask,
	}}
	usageMetrics := taskUsage.ForMetrics()
	usageMetrics.Path = "/metrics/snapshot"
	inside := access.Within(rights.LaunchNestedSession, rights.LaunchSessionUnder).In(access.ReadWrite).ByGroup()
	all.apart = append(all.apart, endpoint{
		"/api/v1/executor", access.Rule{Realm: access.Executor, Executors: true}, "The v1 executor API: SUBSCRIBE opens a stream of events, other calls report.",
		a.executors.ServeHTTP}, endpoint{
		nodekey.Path, access.Rule{Realm: access.Executor, Executors: true},
		"POST returns the proof for a connection to a node of a framework, to the executor or task in framework_id=ID&executor_id=ID.", a.nodeProof})
	all.own = append(all.own, []endpoint{
		// Each call has its own rule.
		{"/api/v1", access.Rule{Realm: access.ReadWrite, Executors: true, Forwards: true}.ByGroup(), "The v1 operator API: one call in a POST, in JSON or protobuf.", a.reads.ServeHTTP},
		{"/state", access.Within(append([]rights.Action{rights.ViewFlags}, access.Cluster...)...).In(access.ReadOnly).ByGroup(),
			"All agents, frameworks, tasks and executors that the daemon knows.", a.state},
		{"/containers", containers, "Containers on this agent with their status and usage. container_id=ID selects one.", a.containers},
		{"/monitor/statistics", containers, "Resource usage of the executors on this agent.", a.statistics},
		{"/task-usage", taskUsage, taskUsageHelp, a.taskUsage},
		{"/usage-history", taskUsage, usageHistoryHelp, a.usage.ServeHTTP},
		{diskUsagePath, hostUsageRule, "The used and total bytes of the file system with the work directory.", a.diskUsage},
		{hostUsagePath, hostUsageRule, "The used and total CPUs and memory of the host, now and in the last hour.", a.hostUsage},
		{history.SamplesPath, historyapi.Rule, "The samples of the agent and the load balancer of this host, in protobuf, for the master's /history.",
			historyapi.ServeSamples(a.config.WorkDir, a.config.BalancerDir)},
		{tasklogs.Path, access.Within(rights.AccessSandbox).In(access.ReadOnly).ByGroup(), taskLogsHelp, a.taskLogs},
		{requestLogPath, access.Rule{Realm: access.ReadWrite, Identify: true}.ByGroup(), requestLogHelp, a.requestLog},
		{"/forward", inside, "Connects a client to a port in a container, with container_id=ID&port=NUMBER and the header Upgrade: tcp.", a.reads.Forward},
		{"/container-file", inside, "Reads or writes a file in a running container, with container_id=ID&path=PATH.", a.reads.File},
		{"/volume-archive", access.Rule{Realm: access.ReadWrite, Identify: true}.ByGroup(),
			"Reads the files of a named volume as a tar archive, or fills a new one with PUT: id=PERSISTENCE_ID.", a.archives.ServeHTTP},
		{"/volume-transfer", access.Rule{}, "The files of a named volume, only for the agent that it is being moved to.",
			cmp.Or(a.config.Transfers, http.NotFoundHandler()).ServeHTTP},
		{snapshots.JobsPath, access.Rule{}, "POST makes the agent ask the leading master for a job of snapshots: id=ID.", a.startSnapshotJob},
		{secretapi.TimesPath, access.Rule{}, "The times of the secrets that this agent has received, only for the leading master.",
			secretapi.TimesHandler(a.config.SecretTimes, a.config.TokenDigest)},
		{"/image-volumes", access.Rule{Realm: access.ReadWrite, Identify: true}.ByGroup(),
			"Paths that an image declares with VOLUME: image=NAME&group=GROUP. With lookup=true, the image need not be stored.", a.imageVolumes},
		{"/image-digest", access.Rule{Realm: access.ReadWrite, Identify: true}.ByGroup(),
			"Digest to which a tag refers in its registry: image=NAME&group=GROUP.", a.imageDigest},
		{routing.ServicePortsPath, access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(),
			"Ports of the troupe-* services on this host, which containers can't publish.", a.servicePorts},
		{"/containerizer/debug", access.ByPath("").In(access.ReadOnly), "Pending operations of the containerizer.", get(a.pending)},
	}...)
	relay := scrape.Relay{View: a.view, BalancerDir: a.config.BalancerDir}
	relay.Containers, _ = a.config.Containers.(operator.ContainerAccess)
	all.shared = append(all.shared, endpoint{
		scrape.TasksPath, usageMetrics, "Resource usage of the tasks on this agent for Prometheus, with the names of cAdvisor.",
		a.usage.Prometheus().ServeHTTP}, endpoint{
		scrape.BalancerPath, metricsRule, "Metrics of the load balancer on this host for Prometheus; empty without one.", relay.ServeBalancer}, endpoint{
		scrape.AppPath, usageMetrics, "Metrics that an instance of an app with the label TROUPE_METRICS serves: framework_id=ID&task_id=ID.", relay.ServeApp})
	return all
}

func (a *Agent) fileTree() *files.Tree {
	tree := files.NewTree(files.Join(a.view, logFile("/slave/log", a.config.LogFile)))
	tree.Redirect = func(virtual string) (*os.File, error) {
		if file := a.view.OutputFile(virtual); file != nil && a.config.OpenOutput != nil {
			return a.config.OpenOutput(*file)
		}
		return nil, nil
	}
	return tree
}
