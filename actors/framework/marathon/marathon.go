package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/storage"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// Marathon is the scheduler. Create it with New.
//
// The invariants of its fields hold between turns, once restored is set.
type Marathon struct {
	config Config

	// The parts; see the documentation of the package.
	settings definition.Settings
	tasks    task.Builder
	placer   *placement.Placer
	volumes  *storage.Volumes
	ingress  ingress.Ingress

	restored bool
	// Invariant: apps is sorted by ID, and no ID is in both apps and past. A deleted app stays until its last instance is
	// gone.
	apps appTable
	// instances is an index by task ID, instance ID and reservation.
	//
	// Invariant: it contains exactly the instances of all apps. Each is stored before its task is launched.
	instances   map[string]*instance
	agents      map[string]*agent                  // agents with instances, by ID
	localAgents ordered.Map[string, bool]          // IDs of agents that may have another name by now; see renamed.go
	releases    map[string]*pb.ReleaseRecord       // by the labels of the reservations
	releasing   ordered.Map[string, actors.Timer]  // timers that end the wait for them
	unconfirmed ordered.Map[string, bool]          // reservations of instances whose volumes may not exist
	past        ordered.Map[string, *pb.AppRecord] // deleted apps, oldest deletion first
	deployments ordered.Map[string, *deployment]   // by ID
	operations  operations
	projects    projects
	watches     watches
	runs        ordered.Map[string, *run]  // by ID
	pulling     ordered.Map[string, *pull] // active pulls by task ID
	// freedPorts is indexed by the number of the port; see takePorts.
	freedPorts map[int32]freedPort
	// locks contains the deployments by the IDs of the apps that they are changing.
	//
	// Invariant: each of them is in deployments.
	locks  map[string]*deployment
	groups map[string]*pb.GroupRecord
	// dirtyApps and dirtyDeployments have changed in this turn. settle processes them before the turn ends.
	//
	// Invariant: both are empty.
	dirtyApps, dirtyDeployments ordered.Map[string, bool]
	queued                      ordered.Map[string, bool] // apps whose queues have changed in this turn
	unreviewed                  ordered.Map[string, bool] // apps whose references may have changed in this turn
	roles                       ordered.Map[string, *role]
	inventory                   inventory
	preemption                  preemption
	demands                     framework.Demands
	autoscaled                  ordered.Map[string, *app] // apps with a scaler, by ID
	closing                     ordered.Map[string, bool] // IDs of apps that are about to sleep; see sleep.go
	rounds                      uint64                    // of all scalers
	connected                   bool                      // to the master
	// rolesChanged: roles may have been added, or are not used any more. The master knows the subscribed roles.
	rolesChanged bool
	partaking    []string
	journal      journal.Journal
	records      stored.Writer
	migration    uint64 // the number of the change with the last step of the migration; 0 if it is durable
	// Invariant: no app has a version later than latest, so new versions sort last even if the clock was set back.
	latest time.Time
	// drill is the latest version that a drill has restored; empty in other clusters.
	drill string
	// startedInDrill contains the IDs of the apps that were restarted in a drill.
	startedInDrill ordered.Map[string, bool]

	masterURL string                        // URL of the leading master; empty before the first subscription
	listeners ordered.Map[string, listener] // by PID
	counts    map[string]int64              // for /metrics, since this instance became the leader
	levels    agentLevels                   `image:"-"`
	sizes     map[string][]int              `image:"-"` // of the versions, by app ID; see versionSizes
	ports     portIndex
	troubles  troubles
	// predictions contains the requests of plans that wait for the master, oldest first.
	predictions []prediction
	services    services
	lostCalls   framework.LostCalls
	// versions are those of the cluster's nodes. They are nil in simulations and offline plans, which allow all features.
	versions *local.ClusterVersions
	// caller is the sender of the request that is being handled; nil between turns. See access.go.
	caller *local.Caller
}

// Config contains the settings of a Marathon scheduler. The zero value is valid.
type Config struct {
	// Role is the default role of apps; empty means "*".
	Role string
	// EnforceNewGroups makes apps in new top-level groups use the group's role.
	EnforceNewGroups bool
	// DefaultRoles selects the resources for apps without acceptedResourceRoles: "unreserved", "reserved", or both by
	// default.
	DefaultRoles string
	// GPUs controls the use of agents with GPUs: "unrestricted" allows all apps; by default, only apps that need GPUs
	// may run there.
	GPUs string
	// Executor is the default executor of apps; empty or "//cmd" means the agent's default executor.
	Executor string
	// Bridge is the CNI network for containers in bridge mode; the default is mesos-bridge.
	Bridge string
	// Draining is how long before its maintenance an agent receives no more tasks.
	Draining time.Duration
	// FirstPort and LastPort limit the automatically assigned service ports; 0 means 10000 and 20000.
	FirstPort, LastPort int32
	// DefaultNetwork is the default network for containers. If it is empty, apps must specify one.
	DefaultNetwork string
	// Principal is the principal for reservations of persistent volumes; it can be empty.
	Principal string
	// Name is the framework's name, which marks its named volumes; empty means marathon.
	Name string `json:",omitempty"`
	// VariablePrefix is a prefix for the variables that contain a task's host and ports.
	VariablePrefix string
	// MaxApps is the maximum number of apps and pods; 0 means no limit.
	MaxApps int
	// LaunchesPerOffer limits the number of tasks launched on one offer, so that instances are distributed over agents.
	// The rest is offered again immediately. 0 means 5.
	LaunchesPerOffer int
	// MinRunningTime is how long new instances without checks must run before they are ready, while a configuration is
	// replaced. Clients can request another time.
	MinRunningTime time.Duration
	// Placement is PlacementPack; by default, instances of an app are spread over agents and zones.
	Placement string
	// Refuse is how long unsuitable offers are declined; 0 means 5 s.
	Refuse time.Duration
	// MinUnreachableTime is the lower limit for both times in the unreachableStrategy of apps.
	MinUnreachableTime time.Duration `json:",omitempty"`
	// NoBackoffAfter is how long an instance must have run to be replaced without a delay when it exits; 0 means never.
	NoBackoffAfter time.Duration `json:",omitempty"`
	// KillGracePeriod is the time between SIGTERM and SIGKILL for apps and pods that set none; 0: the agent decides.
	KillGracePeriod time.Duration `json:",omitempty"`
	// PullBeforeUpdate makes agents pull new images before a deployment stops old instances.
	PullBeforeUpdate bool `json:",omitempty"`
	// Reclaim makes the master stop batch tasks for tasks that find no room.
	Reclaim bool `json:",omitempty"`
	// PinImages makes all tasks of a version run the same images, even if their tags move.
	PinImages bool `json:",omitempty"`
	// PublishReferences tells the master which images, secrets and volumes the apps need.
	PublishReferences bool `json:",omitempty"`
	// ACMEDirectory is the URL at which the Certifier orders certificates for domains; empty means that it doesn't.
	ACMEDirectory string `json:",omitempty"`
	// MaxWrite limits the bytes of definitions that one change stores; 0 means that the store has no limit.
	MaxWrite int `json:",omitempty"`
}

// New returns a scheduler without apps.
func New(config Config) *Marathon {
	config.Role = cmp.Or(config.Role, "*")
	if config.FirstPort == 0 && config.LastPort == 0 {
		config.FirstPort, config.LastPort = 10_000, 20_000
	}
	config.LaunchesPerOffer = cmp.Or(config.LaunchesPerOffer, 5)
	config.Refuse = cmp.Or(config.Refuse, 5*time.Second)
	config.Bridge = cmp.Or(config.Bridge, "mesos-bridge")
	m := &Marathon{config: config, instances: map[string]*instance{}, agents: map[string]*agent{}, releases: map[string]*pb.ReleaseRecord{}, groups: map[string]*pb.GroupRecord{}, locks: map[string]*deployment{}, counts: map[string]int64{}}
	m.settings = definition.NewSettings(config.Executor, config.Bridge, config.DefaultNetwork)
	m.tasks = task.Builder{Settings: m.settings, VariablePrefix: config.VariablePrefix, KillGracePeriod: config.KillGracePeriod}
	m.placer = placement.New(placement.Config{
		Settings: m.settings, DefaultRoles: config.DefaultRoles, GPUs: config.GPUs, Draining: config.Draining, Pack: config.Placement == PlacementPack,
	})
	m.volumes = storage.New(storage.Config{Framework: cmp.Or(config.Name, volumes.DefaultManager), Principal: config.Principal, Refuse: config.Refuse})
	m.watches = newWatches()
	m.ports = portIndex{map[int32]int{}, config.FirstPort}
	m.ingress.ACMEDirectory = config.ACMEDirectory
	m.role(config.Role)
	m.partaking = []string{config.Role}
	return m
}

// Subscribed asks the master about every task, and repeats pending kill requests.
func (m *Marathon) Subscribed(s *framework.Session, event *schedulerv1.Event_Subscribed) {
	for _, r := range m.roles.All() {
		r.suppressed = false
	}
	m.resumeOperations(s)
	m.watches.changed(masterSubject, batchTime)
	m.connected, m.preemption.since = true, s.Now()
	m.restartInventory(s)
	m.placer.SetRegion(event.GetMasterInfo().GetDomain().GetFaultDomain().GetRegion().GetName())
	if leader := event.GetMasterInfo(); leader != nil {
		m.masterURL = fmt.Sprintf("http://%s:%d/", cmp.Or(leader.GetHostname(), leader.GetAddress().GetHostname()), leader.GetPort())
	}
	m.sendEvent(s, "scheduler_registered_event", &pb.Event{FrameworkId: event.GetFrameworkId().Value, Master: new(event.GetMasterInfo().GetHostname())})
	m.troubles.Begin(s)
	m.services.link.Subscribed(s)
	m.volumes.Subscribed()
	m.ingress.AwaitBalancers(s)
	m.noteLocalAgents(event.GetMasterInfo())
	m.adoptRuns(s)
	for _, a := range m.apps {
		for _, i := range a.instances {
			for _, id := range i.taskIDs() {
				s.Adopt(id, i.agent.id)
			}
			if i.record.GetKilling() {
				m.leaveRoutes(s, i)
				i.requestKill(s)
			}
		}
	}
	m.settle(s)
}

// Receive handles API requests and the scheduler's own timers.
func (m *Marathon) Receive(s *framework.Session, msg actors.Message) {
	if versions, ok := msg.(*local.ClusterVersions); ok {
		m.followVersions(s, versions)
		return
	}
	if listen, ok := msg.(*pb.Listen); ok {
		m.addListener(s, listen) // Clients can also connect before the state is loaded, so they don't miss any events.
	} else if !m.restored {
		s.Reply(&pb.Refused{Status: refusal.StatusUnavailable, Message: "Marathon is still loading its state; try again in a moment"})
		return
	}
	m.caller = rights.CallerOf(msg)
	if refused := m.authorize(msg); refused != nil {
		msg = nil
		s.Reply(refused)
	}
	switch msg := msg.(type) {
	case *pb.FindApps:
		m.findApps(s, msg)
	case *pb.FindVersions:
		m.findVersions(s, msg)
	case *pb.ChangeApps:
		m.changeApps(s, msg)
	case *pb.ChangeGroup:
		m.changeGroup(s, msg)
	case *pb.FindGroups:
		m.findGroups(s, msg)
	case *pb.FindHistory:
		s.Reply(m.storedHistory(msg.Group))
	case *pb.DeleteHistory:
		m.deleteHistory(s, msg.Group)
	case *pb.KillTasks:
		m.killTasks(s, msg)
	case *pb.StartOperation:
		m.startOperation(s, msg)
	case *pb.FindRevisions:
		m.findRevisions(s, msg)
	case *pb.FindOperations:
		m.findOperations(s, msg)
	case *pb.CancelOperation:
		m.cancelOperation(s, msg)
	case *pb.ResumeOperation:
		m.resumeOperation(s, msg)
	case *pb.FindDeployments:
		m.findDeployments(s, msg)
	case *pb.CancelDeployment:
		m.cancelDeployment(s, msg)
	case *pb.PromoteDeployment:
		m.promoteDeployment(s, msg)
	case *pb.PromotionDue:
		m.promotionDue(s, msg)
	case *pb.StartRun:
		m.startRun(s, msg)
	case *pb.FindRuns:
		m.findRuns(s, msg)
	case *pb.RenewRun:
		m.renewRun(s, msg)
	case *pb.DeleteRun:
		m.deleteRun(s, msg)
	case *pb.RunDue:
		m.runDue(s, msg)
	case *pb.PullDue:
		m.pullDue(s, msg)
	case *pb.MoveInstances:
		m.moveInstances(s, msg)
	case *pb.FindMoves:
		m.findMoves(s, msg)
	case *pb.Rebalance:
		m.rebalance(s, msg)
	case *pb.RebalanceDue:
		m.rebalanceDue(s, msg)
	case *pb.FindBlockedUpdates:
		m.findBlockedUpdates(s, msg)
	case *pb.FindQueue:
		m.findQueue(s, msg)
	case *images.FindDefinitions:
		m.findDefinitions(s)
	case *images.ForgetVersions:
		m.forgetVersions(s, msg)
	case *pb.FindVolumes:
		s.Reply(m.volumeView().Find(s.Now(), msg))
	case *pb.ChangeVolume:
		m.changeVolume(s, msg)
	case *wire.VolumesSynced, *local.SyncVolumesDue:
		m.receiveVolumes(s, msg)
		m.followAddresses(msg)
	case *pb.SwitchDue:
		m.volumeTurn(s).EndSwitch(msg.Name)
	case *pb.ResetDelay:
		m.resetDelay(s, msg)
	case *local.ActorTerminated:
		m.removeListener(s, msg.Pid)
	case *pb.FindInfo:
		s.Reply(&pb.InfoFound{FrameworkId: s.FrameworkID().GetValue(), MasterUrl: m.masterURL})
	case *pb.FindMetrics:
		m.findMetrics(s)
	case *pb.FetchRoutes:
		m.ingress.Receive(s, &m.journal, msg)
		m.followRequests(s, msg)
	case *pb.RoutesDue, *pb.WithdrawalsDue, *pb.FindCertificate, *pb.FindPasswords, *pb.ForgetBalancers, *pb.CertificateTended:
		m.ingress.Receive(s, &m.journal, msg)
	case *pb.RenewCertificates:
		m.renewCertificates(s, msg)
	case *pb.AskDue:
		m.askDue(s)
	case *pb.LaunchDue:
		m.launchDue(msg)
	case *pb.MeasureDue:
		m.measureDue(s, msg)
	case *pb.LoadMeasured:
		m.loadMeasured(s, msg)
		m.connectionsCounted(s, msg)
	case *pb.CensusDue:
		m.inventoryDue(s)
	case *local.DeadlineDue:
		if watcher, isDue := m.watches.deadlines.Due(msg); isDue {
			m.review(s, watcher)
		} else if m.demands.Due(msg) {
			m.reportDemands(s)
		}
	case *pb.PreemptionDue:
		m.preemptionDue(s)
	case *pb.TroublesDue:
		m.reviveSilentRoles()
		m.troubles.Report(s, append(m.findTroubles(s), m.troubles.recentDeployments(s.Now())...))
	case *pb.KillDue:
		m.killDue(s, msg)
	case *pb.ReleaseDue:
		m.released(msg.InstanceId)
	case *pb.UnreachableDue:
		m.unreachableDue(s, msg)
	case *pb.RemovalDue:
		m.removalDue(s, msg)
	case *pb.ProbeDue:
		m.probeDue(s, msg)
	case *pb.RoutedPortsDue:
		m.routedPortsDue(s, msg.TaskId)
	case *pb.RecheckDue:
		m.recheckDue(s, msg.TaskId)
	case *pb.ReadinessDue:
		m.readinessDue(s, msg.TaskId)
	case *pb.MinRunningDue:
		m.minRunningDue(s, msg.TaskId)
	case *pb.SchedulerReportDue:
		m.schedulerReportDue(s, msg.TaskId)
	case *wire.NetworkJoined, *local.JoinNetworkDue:
		m.receiveNetwork(s, msg)
	case *pb.Probed:
		m.probed(s, msg)
	}
	m.caller = nil
	if m.restored {
		m.settle(s)
	}
}

// markDirty marks an app to be processed before the turn ends.
func (m *Marathon) markDirty(id string) { m.dirtyApps.Set(id, true) }

// settle ends every turn: it performs the necessary actions, stores changes, and requests offers while apps are
// waiting.
func (m *Marathon) settle(s *framework.Session) {
	for m.dirtyApps.Len()+m.dirtyDeployments.Len() > 0 {
		for id := range m.dirtyApps.All() {
			m.dirtyApps.Delete(id)
			if a := m.apps.Get(id); a != nil {
				m.publishService(a)
				m.followPolicies(s, a)
				m.followMemberRuns(s, a)
				m.balance(s, a)
			}
			m.followPrimary(s, id)
			m.reviewVersions(id)
			m.noteProgress(id)
			m.appChanged(id)
			m.noteShortfall(s, id)
			m.endMaintenance(id)
			m.ingress.Reroute(id, m.apps.Get(id).definition())
		}
		m.advance(s)
	}
	m.watches.schedule(s)
	m.ingress.Settle(s, &m.journal, routedApps{m})
	m.updateReferences()
	m.write(s)
	m.numberCommits()
	m.sendServices(s)
	m.volumeView().Sync(s)
	m.wantOffers(s)
	m.watchPriorities(s)
	m.watchDemands(s)
	m.watchTroubles(s)
}

// Offers launches waiting instances.
func (m *Marathon) Offers(s *framework.Session, offers []*mesos.Offer) {
	list := make([]*placement.Offer, len(offers))
	for n, offer := range offers {
		m.count("mesos.offers.incoming.counter")
		list[n] = m.take(s, offer)
	}
	m.placer.RecordAgents(s.Now(), offers)
	m.volumeTurn(s).UseOffers(list)
	m.addOfferedAgents(s, offers)
	for name, to := range m.roles.All() {
		own := slices.DeleteFunc(slices.Clone(list), func(one *placement.Offer) bool { return one.Role != name })
		m.placeExtras(s, to, own)
		if m.config.Placement != PlacementPack {
			m.place(s, to, own)
			continue
		}
		for _, one := range own {
			m.place(s, to, []*placement.Offer{one})
		}
	}
	for _, one := range list {
		m.finish(s, one)
	}
	m.settle(s)
}

// version returns a new unique timestamp. Versions identify definitions and sort by time.
func (m *Marathon) version(s *framework.Session) string {
	now := s.Now().UTC().Truncate(time.Millisecond)
	if !now.After(m.latest) {
		now = m.latest.Add(time.Millisecond)
	}
	m.latest = now
	return now.Format(values.TimeFormat)
}

func timestamp(s *framework.Session) string { return s.Now().UTC().Format(values.TimeFormat) }

// Kind is the kind of these schedulers in recordings.
const Kind actors.Kind = "marathon"

// Spec creates these schedulers from their recorded configuration.
func Spec() actors.Spec {
	return framework.SpecOf(func(config Config) framework.Scheduler { return New(config) })
}

// Kind implements framework.Configured.
func (m *Marathon) Kind() actors.Kind { return Kind }

// Config implements framework.Configured.
func (m *Marathon) Config() string { return framework.ConfigText(m.config) }
