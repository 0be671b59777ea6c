package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/agent"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/detector"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cluster/webui"
	"github.com/troupe-project/troupe/cmd/node/internal/portfeed"
	"github.com/troupe-project/troupe/cmd/node/internal/snapshotjobs"
	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/disk"
	"github.com/troupe-project/troupe/isolation/docker"
	"github.com/troupe-project/troupe/isolation/filesystem"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/linux"
	"github.com/troupe-project/troupe/isolation/namespaces"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/isolation/tasklinks"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// AgentOptions configures an agent. PIDs, addresses and resources in the config are filled in.
type AgentOptions struct {
	Place
	API
	Agent *local.AgentConfig
	// Master provides the address of the leading master.
	Master election.Source
	// Resources and Attributes are text or JSON. Missing cpus, mem, disk and ports are detected.
	Resources, DefaultRole, Attributes string
	// Share is the number of agents on this machine that divide the detected resources, and ShareIndex is the index of
	// this agent; 0: there are no others.
	Share, ShareIndex int

	// RuntimeDir and FetcherCacheDir default to run/ and fetch/ below the work_dir.
	RuntimeDir, FetcherCacheDir string
	FetcherCacheSize            int64
	FetcherStallTimeout         time.Duration
	FrameworksHome, HadoopHome  string
	// Isolation lists the isolators in the format of the flag --isolation; empty: isolators.Default.
	Isolation string
	Cgroups   cgroups.Options
	Disk      disk.Options
	GPU       gpu.Options
	// Images configures the image store; nil: containers can't use images. Its Dir defaults to images/ below the
	// work_dir.
	Images *image.Options
	// ImageGarbage configures the removal of unused images from the store and from the Docker engine.
	ImageGarbage image.GarbageConfig
	// SandboxDirectory is the path of the sandbox in containers with an image; empty: /mnt/mesos/sandbox.
	SandboxDirectory string
	// Docker configures the engine for containers of type DOCKER; nil: there is none. The agent sets its directories,
	// fetcher and log.
	Docker *docker.Options
	// Secrets resolves the secrets that tasks refer to, before the masters are asked; optional.
	Secrets secret.Resolver
	// OnlyDocker: containers of other types can't run.
	OnlyDocker bool
	// Rights contains the privileges of containers, for the isolators that limit them.
	Rights linux.Options
	// Network configures the networks that containers can join, and PID which processes of the host they see.
	Network network.Options
	PID     namespaces.PIDOptions
	IPC     namespaces.IPCOptions
	// Heartbeat is the interval of heartbeats in the output streams of containers; 0: 30 seconds.
	Heartbeat time.Duration
	// Files configures Docker volumes and the use of images. The agent adds its image store.
	Files filesystem.Options
	// CreateHostPaths contains directories of the host below which volumes create missing directories.
	CreateHostPaths []string
	// CollectNestedSandboxes: the sandboxes of terminated nested containers are deleted after the same time as those of
	// executors, even if their executor is still running.
	CollectNestedSandboxes bool
	// VolumeGroups is a range of group IDs for volumes that containers of different users share; empty: none.
	VolumeGroups string
	// PrivateTaskFiles closes sandboxes and volumes on disk to all users but the agent's and the task's.
	PrivateTaskFiles bool
	// Attended means that a user starts and stops the agent, so that frequent starts are normal.
	Attended bool
	// Systemd lets containers outlive the agent's systemd service, if the host supports it.
	Systemd   bool
	Recording Recording
	// ExecutorTokens creates the tokens with which executors authenticate; nil: they get none.
	ExecutorTokens *access.Tokens
	// VerifyExecutors accepts the calls of an executor only with its token, or over a connection of its container or its user.
	// On this host, they need no TLS. Without ExecutorTokens, the agent keeps a key for tokens in its work directory.
	VerifyExecutors bool
	// Masters authenticates clients by asking the leading master, which the agent sets; nil: unused.
	Masters *access.Masters
	// AnyPeerAddress applies to Mesos masters and executors like MasterOptions.AnyPeerAddress to schedulers.
	AnyPeerAddress bool
	// TaskLogLinks is the directory for links to the output of tasks; empty: there are none.
	TaskLogLinks string
	// BalancerDir is the work directory of the load balancer on this host; empty: there is none.
	BalancerDir string
	// Hooks are notified of containers, and Logger determines where their output is written; nil: to the sandbox.
	Hooks  container.Hooks
	Logger container.Logger

	Log zerolog.Logger

	inject injection

	// egress applies to requests to addresses that limited users have chosen. The agent sets it.
	egress egress.Policy
	// endpoint is the host:port of the agent.
	endpoint string
	// pushedImages reads the images of the masters. The agent sets it.
	pushedImages *imagestore.Client
}

// ErrRetired is the result of Wait for an agent with StayGone whose host an operator has removed from the cluster.
var ErrRetired = errors.New("this agent was marked as gone")

// StartAgent starts an agent with its actor, containers, disk and port. Wait returns when the agent's actor reports
// that it has ended.
func StartAgent(ctx context.Context, options AgentOptions) (*Node, error) {
	options, err := options.complete()
	if err != nil {
		return nil, fmt.Errorf("agent options: %w", err)
	}
	options.findGPUs(ctx)
	info, err := agentInfo(options)
	if err != nil {
		return nil, err
	}
	if options.VerifyExecutors {
		options.Place.unencrypted = isFromExecutor
	}
	n, err := listen(options.Place, kindAgent, agentRules, options.Recording, options.API, options.Log)
	if err != nil {
		return nil, err
	}
	if err := n.startAgent(options, info); err != nil {
		n.Stop()
		return nil, err
	}
	return n, nil
}

// StopTasks stops the containers that an agent with these options has left running, except those in a Docker engine. The
// agent keeps its ID, and reports the end of the tasks when it starts again.
func StopTasks(ctx context.Context, options AgentOptions) error {
	options, err := options.complete()
	if err != nil {
		return fmt.Errorf("agent options: %w", err)
	}
	options.findGPUs(ctx)
	config := proto.CloneOf(options.Agent)
	config.Info = checkpoint.PreviousAgent(config.WorkDir)
	n, err := listen(Place{Bind: "127.0.0.1:0", IP: "127.0.0.1"}, kindAgent, agentRules, Recording{}, API{}, options.Log)
	if err != nil {
		return err
	}
	defer n.Stop()
	containerizer, _, err := n.openContainers(options, config, metrics.NewAgentTimers())
	if err != nil {
		return err
	}
	return errors.Join(containerizer.StopAll(ctx), options.removeRouter())
}

func (n *Node) startAgent(options AgentOptions, info *mesos.AgentInfo) error {
	runtime := n.runtime
	n.inject = options.inject
	config := proto.CloneOf(options.Agent)
	config.Info = info
	config.Version = options.Build.Version
	config.Capabilities = agent.Capabilities()
	config.Endpoint, options.endpoint = n.Address(), n.Address()
	host, port := n.hostPort()
	config.Ip, info.Port = host, new(int32(port))
	config.AnyPort = options.anyPort()
	config.HearsSchedulers = true
	config.NamedPorts = options.Network.HostPorts.Named
	config.TroupeVersion = version.Reported()
	cluster := &daemons{own: uint16(port), ranges: routing.PortRanges(info.GetResources())}
	options.egress = egress.Policy{IsTroupe: cluster.isTroupe, IsContainer: network.LeadsToContainer}
	storedSecrets := useStoredSecrets(&options, config)
	options.pushedImages = &imagestore.Client{Token: storedSecrets.token}
	ports, startGuard, err := n.openGuard(&options, config, func() *api.Agent { return storedSecrets.agent })
	if err != nil {
		return err
	}
	cluster.fetch = ports.Daemons

	startRouter, err := n.openRouter(&options, config)
	if err != nil {
		return err
	}
	executors := newExecutorVerifier(&options)
	timers := metrics.NewAgentTimers()
	containerizer, metered, err := n.openContainers(options, config, timers)
	if err != nil {
		return err
	}
	if err := n.startImageCollector(containerizer.collector, config); err != nil {
		return err
	}
	usage := volume.NewUsage(containerizer.volumes.Volumes, filepath.Join(config.WorkDir, "volume-usage.json"))
	var handler *api.Agent
	jobs := &snapshotjobs.Worker{
		Identity: func() (string, string) { return handler.ID(), storedSecrets.token },
		Volumes:  containerizer.volumes, Cache: filepath.Join(config.WorkDir, "snapshot-cache"),
		Images: options.pushedImages, ImageCopy: filepath.Join(config.WorkDir, "snapshot-images"),
	}
	handler = api.NewAgent(api.AgentConfig{
		Messenger: runtime.Messenger(), Actor: runtime.PID(agentName), Flags: containerizer.flagsWith(options.Flags), Unused: options.Unused, Build: options.Build,
		Containers: containerizer, Volumes: containerizer.volumes, Heartbeat: options.Heartbeat, LogFile: options.LogFile, Pending: containerizer.Pending,
		Observer: n.observer, Counters: runtime.Counters, Gauges: n.agentGauges(metered), Timers: timers, Log: options.Log, Access: options.Access,
		Disk: checkpoint.Sandboxes{WorkDir: config.WorkDir}, WorkDir: config.WorkDir, ServicePorts: options.Network.HostPorts.Reserved,
		VerifyExecutor: executors.verify, StartSnapshotJob: jobs.Start, Transfers: containerizer.transfers,
		SecretTimes: storedSecrets.times.all, TokenDigest: config.SecretAccess.TokenDigest, BalancerDir: options.BalancerDir,
		Masters: func() (rest.Client, string) {
			return rest.Client{HTTP: storedSecrets.masters.HTTP, Leader: storedSecrets.masters.Leader}, storedSecrets.token
		},
		OpenOutput:  outputOpener(config.WorkDir),
		LaunchSteps: func(id *mesos.ContainerID) any { return containerizer.LaunchSteps(id) },
		MemoryGroup: func(pid uint32) (string, uint64, error) { return cgroups.MemoryGroup(options.Cgroups.Hierarchy, pid) },
		Connections: options.Network.Connections, CgroupRoot: options.Cgroups.Hierarchy, VolumeBytes: usage.Bytes,
		DiskSpace: func() (uint64, uint64, error) { return diskSpace(config.WorkDir) },
		Sampler: func(id *mesos.ContainerID, pid uint32) func() (*mesos.ResourceStatistics, uint64, error) {
			return cgroups.Sampler(options.Cgroups.Hierarchy, id, pid)
		},
		Fallback: webui.Agent(func(context.Context) (string, error) { return options.pageOf(handler.Master()) }),
	})
	if config.ViewPid, err = n.open("view", handler.View()); err != nil {
		return err
	}
	if config.NodePid, err = n.open("node", keeper{n}); err != nil {
		return err
	}
	toMaster, err := options.TLS.HTTPClient()
	if err != nil {
		return err
	}
	storedSecrets.connect(options, toMaster, handler)
	n.connectImages(options, toMaster, handler)
	jobs.Masters = rest.Client{HTTP: toMaster, Leader: storedSecrets.masters.Leader, Limit: snapshotjobs.MaxOrder}
	n.atStop(jobs.Stop)
	ports.Former = portfeed.Former{HTTP: toMaster, Leader: storedSecrets.masters.Leader, Authorize: options.authorize}
	if options.Masters != nil {
		options.Masters.Client = toMaster
		options.Masters.Leader = func(context.Context) (string, error) {
			page, err := options.pageOf(handler.Master())
			return strings.TrimSuffix(page, "/"), err
		}
	}
	executors.container, executors.status = handler.ExecutorContainer, containerizer.Composing.Status
	served, reconnect := n.serveLibprocess(options, containerizer.foreign, executors.verify, handler)
	containerizer.recovery.run = reconnect
	if err := n.serve(served); err != nil {
		return err
	}
	n.report(options.Graphite, handler.Metrics, options.Log)
	n.background(handler.SampleUsage)
	n.background(containerizer.auditImages)
	if options.TaskLogLinks != "" {
		n.background(taskLinks(options, config.WorkDir, handler).Run)
	}
	n.inject.register(runtime, supervision.Agent())
	self, err := runtime.Spawn(agentName, "agent", config)
	if err != nil {
		return err
	}
	startRouter()
	startGuard()
	n.renewLease(storedSecrets.agent, config.WorkDir, options.Log)
	// Without this message, the agent would mistake the end of its executors' actors for the end of their tasks, and
	// report the tasks as failed.
	n.endMainActor = func(ctx context.Context) {
		runtime.Messenger().Send(self, &local.StopNode{Reason: "node stopped"})
		n.Wait(ctx)
	}
	stopFollowing := detector.Follow(n.runtime.Messenger(), n.transport, options.Master, self, options.Log)
	n.atStop(func() error { stopFollowing(); return nil })
	usage.Others = func() map[string][]string { return containerizer.diskUsers(options, config.WorkDir) }
	n.background(func(ctx context.Context) { go usage.Run(ctx) }) // A disk that hangs must not keep the node from stopping.
	finders := []finder{endingCertificates(options.TLS), options.unclearAddress, nearFileLimit, n.nearConnectionLimit, hangingDisk(config.WorkDir),
		fillingDisks(usage.Largest, dataDirectories(options, config)...), fullTemporary(os.TempDir()), deadProxy, options.Network.Guard.Troubles, n.unreachableAddress(options.Place),
		n.tooOld.find, compareWithLeader(toMaster, func() (string, error) { return options.pageOf(handler.Master()) })}
	finders = append(finders, exposure(options.Place, options.MissingAuthentication))
	if !options.Attended {
		find, forget := frequentStarts(config.WorkDir, time.Now())
		finders = append(finders, find)
		n.atStop(func() error {
			if n.failure() == nil { // An operator has stopped the agent, as for an upgrade.
				forget()
			}
			return nil
		})
		if os.Getenv("INVOCATION_ID") != "" { // systemd has started the agent.
			finders = append(finders, new(serviceWatch).find)
		}
	}
	n.monitor(func(found []*trouble.Trouble) {
		runtime.Messenger().Send(self, &local.ProblemsFound{Troubles: found})
	}, slices.Concat(finders, containerizer.finders, []finder{n.restartedActors(kindAgent), usage.Troubles})...) // The master keeps only the first problems.
	return nil
}

// taskLinks returns the links to the output of the agent's tasks.
func taskLinks(options AgentOptions, workDir string, handler *api.Agent) *tasklinks.Links {
	return &tasklinks.Links{Dir: options.TaskLogLinks, WorkDir: workDir, Log: options.Log, TasksChanged: handler.Changed(), Tasks: func() (list []tasklinks.Task, known bool) {
		tasks, known := handler.RecentTasks(time.Now().Add(-tasklinks.Linger))
		for _, t := range tasks {
			task := tasklinks.Task{App: view.AppOf(t.Task), ID: t.Task.GetTaskId().GetValue(), Sandbox: t.Sandbox()}
			if statuses := t.Task.Statuses; t.Shelf != local.LocalTaskChanged_LAUNCHED { // A recent task has a status.
				task.Ended = time.UnixMicro(int64(statuses[len(statuses)-1].GetTimestamp() * 1e6))
			}
			list = append(list, task)
		}
		return list, known
	}}
}

// LeaveCluster makes an agent shut down its executors, notify the master that it will not return, and stop.
func (n *Node) LeaveCluster(reason string) {
	n.runtime.Messenger().Send(n.runtime.PID(agentName), &local.LeaveCluster{Reason: reason})
}

// hostRemoved passes a master's refusal to the agent.
func (n *Node) hostRemoved(by transport.Peer) {
	if by.Kind == kindMaster {
		n.runtime.Messenger().Send(n.runtime.PID(agentName), &local.HostRemoved{Master: by.Address})
	}
}

// keeper ends the node when the agent's actor reports that it has ended, and measures the load of the host for it.
type keeper struct{ node *Node }

func (k keeper) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.AgentEnded:
		switch {
		case msg.Failed:
			k.node.end(fmt.Errorf("%s", msg.Reason))
		case msg.Retired:
			k.node.end(ErrRetired)
		default:
			k.node.end(nil)
		}
	case *local.MeasureLoad:
		load := &local.LoadAverages{}
		if system := metrics.ReadSystem(); system.HasLoad {
			load.OneMinute, load.FiveMinutes, load.FifteenMinutes = &system.Load[0], &system.Load[1], &system.Load[2]
		}
		messenger.Send(from, &local.LoadMeasured{Load: load})
	}
}

// pageOf returns the URL of the web UI of the master at an address.
func (o *AgentOptions) pageOf(master string) (string, error) {
	switch {
	case master == "":
		return "", errors.New("agent has none")
	case o.TLS != nil:
		return "https://" + master + "/", nil
	}
	return "http://" + master + "/", nil
}

// outputOpener returns api.AgentConfig.OpenOutput.
func outputOpener(workDir string) func(view.OutputFile) (*os.File, error) {
	return func(file view.OutputFile) (*os.File, error) {
		return host.OpenRedirected(file.Path, file.User, file.IsRestricted, workDir)
	}
}
