package master

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	allocatorv1 "github.com/troupe-project/troupe/messages/mesos/v1/allocator"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// agent is a registered agent, which may be disconnected.
type agent struct {
	id      string
	agentID *mesos.AgentID
	info    *mesos.AgentInfo // published; replaced, never modified
	pid     actors.PID

	*software
	secretAccess      *wire.SecretAccess // only published
	limitsConfinement bool               // only published
	// impediment is the reason why the agent can't launch tasks; empty if it can.
	impediment string
	troubles   []*trouble.Trouble  // other problems that the agent reported; replaced, never modified
	volumes    []*wire.FoundVolume // its last report; replaced, never modified
	// lastWriters contains the ID of the last task that was launched with a writable mount, by persistence ID.
	lastWriters ordered.Map[string, string]
	policy
	estimatedDrain float64 // start time of the drain in seconds since 1970
	unavailability *mesos.Unavailability
	// inverseOfferResponses contains the frameworks' responses to inverse offers; published and replaced, never modified.
	inverseOfferResponses []*allocatorv1.InverseOfferStatus
	registeredTime        time.Time
	reregisteredTime      time.Time // zero: never

	*machine
	resourceVersion *wire.UUID

	tasks      members[*task, taskOnAgent]
	executors  ordered.Map[executorKey, *executor]
	offers     []offer
	operations ordered.Map[string, *operation] // by the bytes of their UUID
	// Requested kills with their policies, which are repeated if the agent re-registers with the task.
	killed map[*task]*mesos.KillPolicy
	// orphanedTasks contains tasks that the agent reported and that this master doesn't account for. They are being killed.
	orphanedTasks map[taskKey]bool
	// orphanedUsers contains those with volumes, which they use until they leave orphanedTasks.
	orphanedUsers []*mesos.Task

	// collectsImages means that the agent responds to PruneImages. pruners are the senders of those without a response, oldest first.
	collectsImages bool
	pruners        []actors.PID

	health agentHealth
	// Timer for the re-registration of a disconnected agent.
	reregistration actors.Timer

	// number identifies the agent in allotments. Numbers are never reused.
	number    uint32
	connected bool
	// operatorChanged means that an operator or a GPU driver changed the agent's resources, possibly during an allocation; see hasResources.
	operatorChanged bool
	// offered is the part of the agent's offers that describes the agent.
	offered *local.OfferedAgent
}

type (
	byAgentID struct{}
	byAddress struct{}
)

func (byAgentID) Of(a *agent) string     { return a.id }
func (byAddress) Of(a *agent) actors.PID { return withoutIncarnation(a.pid) }

// hostname returns the agent's hostname; "" for nil.
func (a *agent) hostname() string {
	if a == nil {
		return ""
	}
	return a.info.GetHostname()
}

// active reports whether the agent's resources may be offered.
func (a *agent) active() bool { return a.connected && !a.deactivated && a.impediment == "" }

// software describes the agent program. It is immutable, and shared between agents, because it is usually the same.
type software struct {
	version       string // of Mesos
	troupeVersion string // see version.Reported; empty for Apache Mesos
	capabilities  []*mesos.AgentInfo_Capability
}

// softwareOf returns the software of an agent, reusing the last one if it is equal.
func (m *Master) softwareOf(said selfDescription) *software {
	version, troupeVersion, capabilities := said.GetVersion(), said.GetTroupeVersion(), said.GetAgentCapabilities()
	if s := m.software; s == nil || s.version != version || s.troupeVersion != troupeVersion || !slices.EqualFunc(s.capabilities, capabilities, sameCapability) {
		m.software = &software{version, troupeVersion, capabilities}
	}
	return m.software
}

func sameCapability(one, other *mesos.AgentInfo_Capability) bool {
	return one == other || proto.Equal(one, other)
}

// machine contains the total resources of an agent. It is immutable, and shared between agents with the same resources.
type machine struct {
	given []*mesos.Resource // the configured resources
	// total includes oversubscribed resources and those of resource providers. checkpointed contains those with
	// reservations and volumes from RESERVE and CREATE.
	total        resources.Resources
	checkpointed resources.Resources
	published    []*mesos.Resource `image:"-"` // see publishedTotal
}

// hasResources replaces the total.
func (a *agent) hasResources(total, checkpointed resources.Resources) {
	a.machine = &machine{given: a.info.GetResources(), total: total, checkpointed: checkpointed}
}

// withholdsGPUs reports whether the master offers none of the agent's GPUs, because the agent reports a failing GPU driver.
func (a *agent) withholdsGPUs() bool {
	return slices.ContainsFunc(a.troubles, func(t *trouble.Trouble) bool { return t.GetKind() == trouble.KindGPUDriverFailing })
}

// usableTotal returns the part of the total that can be offered.
func (a *agent) usableTotal() resources.Resources {
	if !a.withholdsGPUs() {
		return a.total
	}
	return a.total.Filter(func(r *resources.Resource) bool { return r.Name() != "gpus" })
}

// publishedTotal returns the usable total as messages. They are created on demand, because a call can change the total
// hundreds of times.
func (a *agent) publishedTotal() []*mesos.Resource {
	if a.withholdsGPUs() {
		return a.usableTotal().Protos()
	}
	if a.published == nil {
		a.published = a.total.Protos()
	}
	return a.published
}

// can reports whether the agent has a capability.
func (s *software) can(capability mesos.AgentInfo_Capability_Type) bool {
	return mesos.AgentCan(s.capabilities, capability)
}

// selfDescription is implemented by the messages with which new and known agents register.
type selfDescription interface {
	GetVersion() string
	GetTroupeVersion() string
	GetSecretAccess() *wire.SecretAccess
	GetAgentCapabilities() []*mesos.AgentInfo_Capability
	GetResourceVersionUuid() *wire.UUID
	GetHearsSchedulers() bool
	GetNamedPorts() bool
	GetLimitsConfinement() bool
}

// storeDescription stores the agent's description of itself.
func (m *Master) storeDescription(a *agent, info *mesos.AgentInfo, pid actors.PID, said selfDescription) {
	a.info, a.pid, a.software = info, pid, m.softwareOf(said)
	a.secretAccess, a.limitsConfinement = said.GetSecretAccess(), said.GetLimitsConfinement()
	a.resourceVersion = said.GetResourceVersionUuid()

	number, _ := strconv.Atoi(pid.Address[strings.LastIndexByte(pid.Address, ':')+1:])
	made := &struct { // one allocation
		url     mesos.URL
		address mesos.Address
		host    string
		port    int32
	}{host: hostOf(pid), port: int32(number)}
	made.address.Hostname, made.address.Ip, made.address.Port = info.Hostname, &made.host, &made.port
	made.url.Scheme, made.url.Address, made.url.Path = urlScheme, &made.address, urlPath
	a.offered = &local.OfferedAgent{
		AgentId: info.Id, Hostname: info.Hostname, Url: &made.url, Domain: info.Domain, Attributes: offeredAttributes(info, said.GetNamedPorts()),
		Unavailability: a.unavailability, HearsSchedulers: said.GetHearsSchedulers(),
	}
}

var (
	// Always "http". Clients choose TLS by their own configuration.
	urlScheme = proto.String("http")
	// The path of Mesos agents, to which clients append endpoints. Troupe agents are named "agent(1)".
	urlPath = proto.String("/slave(1)")
)

// newAgent returns a connected agent without resources and tasks.
func (m *Master) newAgent(ctx actors.Context, info *mesos.AgentInfo, pid actors.PID, said selfDescription) *agent {
	a := &agent{
		id: info.GetId().GetValue(), agentID: info.GetId(), connected: true, registeredTime: ctx.Now(),
		unavailability: m.machineAt(machineOf(info, pid)).GetUnavailability(),
	}
	m.storeDescription(a, info, pid, said)
	return a
}

// addAgent registers an agent with its resources and tasks, and starts to watch and ping it.
func (m *Master) addAgent(ctx actors.Context, a *agent) {
	m.agents.Put(a)
	m.network.reopen = true
	a.number = uint32(len(m.numbered))
	m.numbered = append(m.numbered, a)
	m.agentPages.enter(a.number, a.offered)
	m.agentsByAddress.Put(a)
	delete(m.absent, endpointOf(a.info))
	ctx.Watch(a.pid)
	m.startPinging(ctx, a)
	m.changedAgent(a)
	m.addAgentToAllocator(ctx, a)
}

// agentNumbered returns the registered agent with this number.
func (m *Master) agentNumbered(number uint32) *agent {
	if int(number) < len(m.numbered) {
		return m.numbered[number]
	}
	return nil
}

// usage contains the resources of a framework on an agent.
type usage struct {
	framework *framework
	used      *resources.Resources
}

// usedByFramework computes the resources of each framework on the agent. It is called too rarely to be cached.
func (m *Master) usedByFramework(a *agent) []*local.FrameworkResources {
	var usages []usage // usually one
	add := func(f *framework, more *resources.Resources) {
		at := slices.IndexFunc(usages, func(u usage) bool { return u.framework == f })
		if at < 0 {
			usages = append(usages, usage{f, more})
			return
		}
		usages[at].used = m.sums.Add(usages[at].used, more)
	}
	for _, t := range a.tasks.list {
		if t.holdsResources() {
			add(t.framework, m.sums.Of(t.proto.GetResources()))
		}
	}
	for _, e := range a.executors.All() {
		add(e.framework, m.sums.Of(e.info.GetResources()))
	}
	var list []*local.FrameworkResources
	for _, u := range usages {
		list = append(list, &local.FrameworkResources{FrameworkId: u.framework.frameworkID, Resources: m.sums.Protos(u.used)})
	}
	return list
}

// agentAt returns the registered agent with this ID if it sent the current message. Other messages with its ID are
// forged or from a previous life of the agent.
func (m *Master) agentAt(ctx actors.Context, id string) *agent {
	a := m.agents.Get(id)
	if a == nil || a.pid != ctx.Sender() {
		return nil
	}
	return a
}

func (m *Master) connection(a *agent) *wire.AgentConnection {
	total := time.Duration(m.config.GetAgentPingTimeoutNanos()) * time.Duration(m.config.GetMaxAgentPingTimeouts())
	connection := &wire.AgentConnection{TotalPingTimeoutSeconds: proto.Float64(total.Seconds())}
	if cluster := m.config.GetCluster(); cluster != "" {
		connection.Cluster = &cluster
	}
	if id := m.volumes.clusterID; id != "" && !usesLibprocess(a.pid) {
		connection.ClusterId = &id
	}
	if m.config.GetNetworkRange() != "" {
		connection.Network = proto.Bool(true)
	}
	if a.troupeVersion != "" {
		connection.PortTable, connection.NeededImages = proto.Bool(true), proto.Bool(true)
	}
	return connection
}

// withoutIncarnation returns the PID without its incarnation.
func withoutIncarnation(pid actors.PID) actors.PID {
	pid.Incarnation = 0
	return pid
}

// hostOf returns the host of an address, without the brackets of IPv6 addresses.
func hostOf(pid actors.PID) string {
	host := pid.Address[:max(strings.LastIndexByte(pid.Address, ':'), 0)]
	return strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
}

func (s *software) isMesos() bool { return s.troupeVersion == "" }
