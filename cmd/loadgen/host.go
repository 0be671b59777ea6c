package loadgen

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	realagent "github.com/troupe-project/troupe/actors/agent"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	hostName = "host"
	workDir  = "/var/lib/mesos"
	// clockInterval is the time after which `troupe agent` compares its clock with the leader's again.
	clockInterval = 10 * time.Minute
	// requestTimeout limits a request to the master.
	requestTimeout = time.Minute
)

// host is the actor that replaces all adapters of a complete agent: containers, checks, checkpoints, the router and the guard of
// ports. It also makes the HTTP requests of an agent's node, and blocks meanwhile.
type host struct {
	fleet   Fleet
	number  int
	address netip.AddrPort
	client  *http.Client
	// token authenticates the requests for secrets.
	token string
	agent actors.PID

	machine                        *machine.Machine
	containers, checks, checkpoint actors.Actor

	// groups contains the groups whose ports a confined container may reach, and executors the custom executors; both by container ID.
	groups    map[string][]string
	executors map[string]*local.LaunchContainer
	// subscription is nil until the first confined container starts.
	subscription *routing.PortSubscription
}

// prepareComplete registers the actors of a complete agent, and returns the function that starts them.
func (f Fleet) prepareComplete(node *live.Node, number int, client *http.Client, admitted func()) (start func() error) {
	h := &host{
		fleet: f, number: number, address: netip.MustParseAddrPort(node.PID(agentName).Address), client: client, token: rand.Text(), agent: node.PID(agentName),
		machine: machine.New(workDir, nil), groups: map[string][]string{}, executors: map[string]*local.LaunchContainer{},
	}
	h.machine.Pace, h.machine.HasRouter = machine.Pace{}, true
	kinds := h.machine.Kinds()
	h.containers, h.checks, h.checkpoint = kinds[machine.Containers].New(nil), kinds[machine.Checks].New(nil), kinds[machine.Checkpoint].New(nil)

	for _, kind := range []actors.Kind{realagent.CommandExecutor, realagent.DefaultExecutor} {
		node.Register(kind, supervision.Agent()[kind])
	}
	node.Register(executorKind, actors.SpecOf(actors.EndProcess, func(order *local.LaunchContainer) *executor {
		return &executor{order: order, agent: h.agent, host: node.PID(hostName), duration: f.TaskDuration, ends: map[string]actors.Timer{}}
	}))
	node.Register(hostName, actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return h }})
	node.Register("agent", actors.SpecOf(actors.EndProcess, func(config *local.AgentConfig) *admission {
		return &admission{Actor: realagent.New(config), host: node.PID(hostName), admitted: admitted}
	}))
	return func() error {
		if _, err := node.Spawn(hostName, hostName, nil); err != nil {
			return err
		}
		_, err := node.Spawn(agentName, "agent", h.config(node.PID(hostName).Text()))
		return err
	}
}

// config returns the settings of troupe-agent, except that ended tasks are forgotten sooner.
func (h *host) config(self string) *local.AgentConfig {
	digest := sha256.Sum256([]byte(h.token))
	info := infoOf(h.number)
	info.Port = new(int32(h.address.Port()))
	return &local.AgentConfig{
		Info: info, Capabilities: realagent.Capabilities(), Version: mesosVersion, TroupeVersion: version.Reported(),
		Endpoint: h.address.String(), Ip: h.address.Addr().String(), WorkDir: workDir, GcDiskHeadroom: 0.1,
		ContainersPid: self, ChecksPid: self, CheckpointPid: self, ViewPid: self, NodePid: self, RouterPid: self, GuardPid: self,
		HearsSchedulers: true, NamedPorts: true, SecretAccess: &wire.SecretAccess{TokenDigest: digest[:], HasResolver: new(false)},
		GcDelayNanos: new(int64(time.Minute)),
	}
}

// admission is the real agent. It notifies the host and the fleet of its first admission.
type admission struct {
	actors.Actor
	host     actors.PID
	admitted func() // called once, then nil
}

// Receive implements actors.Actor.
func (a *admission) Receive(ctx actors.Context, msg actors.Message) {
	a.Actor.Receive(ctx, msg)
	if _, isAdmitted := msg.(*wire.AgentRegistered); isAdmitted && a.admitted != nil {
		ctx.Send(a.host, msg)
		a.admitted()
		a.admitted = nil
	}
}

// Receive implements actors.Actor.
func (h *host) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		h.containers.Receive(ctx, msg)
		h.checks.Receive(ctx, msg)
		h.checkpoint.Receive(ctx, msg)
	case *wire.AgentRegistered:
		h.compareClocks()
		ctx.After(clockInterval, msg)
	case *local.LoadCheckpoint: // the first message of the agent
		h.reportRouter(ctx)
		h.reportHost(ctx)
		h.checkpoint.Receive(ctx, msg)
	case *local.ApplyTable:
		if msg.Correlation != 0 {
			ctx.Reply(&local.TableApplied{Correlation: msg.Correlation})
		}
	case *local.LaunchContainer:
		h.launch(ctx, msg)
	case *local.KillContainer, *local.DestroyContainer, *local.WaitContainer, *local.RecoverContainers, *simulation.ContainerDue:
		h.containers.Receive(following{ctx, h}, msg)
	case *local.RunCheck:
		h.checks.Receive(ctx, passing(msg))
	case *simulation.CheckDue:
		h.checks.Receive(ctx, msg)
	case *local.AgentViewChanged, *local.PortSourceChanged, *wire.ChangePorts:
	default:
		h.checkpoint.Receive(ctx, msg)
	}
}

// compareClocks sends the request of `troupe agent`. The response is irrelevant.
func (h *host) compareClocks() {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	master := rest.Client{HTTP: h.client, URL: "http://" + h.fleet.Master, Header: http.Header{version.Header: {version.Reported()}}}
	master.Call(ctx, http.MethodGet, "/health", nil, nil)
}

func (h *host) reportRouter(ctx actors.Context) {
	key := sha256.Sum256([]byte(h.token))
	endpoint := netip.AddrPortFrom(h.address.Addr(), routing.Port)
	ctx.Send(h.agent, &local.RouterChanged{Report: &routing.RouterReport{Endpoint: endpoint.String(), PublicKey: key[:]}})
}

// reportHost reports an address from the range for benchmarks (RFC 2544), to which nothing connects.
func (h *host) reportHost(ctx actors.Context) {
	address := net.IPv4(198, 18+byte(h.number>>16&1), byte(h.number>>8), byte(h.number))
	report := &routing.HostReport{Addresses: []string{address.String()}, Machine: hostnameOf(h.number)}
	ctx.Send(h.agent, &local.HostChanged{Report: report, Subscription: h.subscription})
}

// subscribe requests the ports for the current confined containers.
func (h *host) subscribe(ctx actors.Context) {
	groups := slices.Concat(slices.Collect(maps.Values(h.groups))...)
	slices.Sort(groups)
	if groups = slices.Compact(groups); !slices.Equal(groups, h.subscription.GetGroups()) {
		h.subscription = &routing.PortSubscription{Groups: groups}
		h.reportHost(ctx)
	}
}

func (h *host) launch(ctx actors.Context, order *local.LaunchContainer) {
	if err := h.fetchSecrets(order); err != nil {
		ctx.Reply(&local.ContainerLaunchFailed{ContainerId: order.ContainerId, Message: err.Error()})
		return
	}
	id := order.GetContainerId().GetValue()
	if secrets.IsConfined(order.Labels) {
		own := routing.PortGroups(rights.GroupOf(order.GetTaskId().GetValue(), order.Labels), order.Container)
		h.groups[id] = append(routing.Visible(own), routing.AllGroups)
		h.subscribe(ctx)
	}
	switch {
	case order.Command == nil: // a pod
	case order.TaskId == nil:
		h.executors[id], order = order, withCommand(order, "sleep infinity")
	case h.fleet.TaskDuration != nil:
		order = withCommand(order, fmt.Sprintf("sleep %f", h.fleet.TaskDuration.Seconds()))
	}
	h.containers.Receive(following{ctx, h}, order)
}

func withCommand(order *local.LaunchContainer, command string) *local.LaunchContainer {
	order = proto.CloneOf(order)
	order.Command = &mesos.CommandInfo{Value: &command}
	return order
}

// passing replaces the command of a check, which the machine may not know.
func passing(check *local.RunCheck) *local.RunCheck {
	if check.GetCommand() == nil {
		return check
	}
	check = proto.CloneOf(check)
	proto.Reset(check.GetCommand())
	check.GetCommand().Value = new("true")
	return check
}

// fetchSecrets requests the secrets of a container from the master.
func (h *host) fetchSecrets(order *local.LaunchContainer) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	masters := secretstore.Client{HTTP: h.client, Leader: func(context.Context) (string, error) { return "http://" + h.fleet.Master, nil }}
	for _, name := range secrets.UsedBy(order.Labels) {
		_, _, err := masters.ForTask(ctx, secretstore.TaskRequest{
			Name: name, AgentID: h.machine.AgentID(), Token: h.token,
			FrameworkID: order.GetFrameworkId().GetValue(), TaskID: order.GetTaskId().GetValue(), ExecutorID: order.GetExecutorId().GetValue(),
		})
		if err != nil {
			return fmt.Errorf("get the secret %s: %w", name, err)
		}
		if !slices.Contains(h.machine.Secrets, secrets.Name(name)) {
			h.machine.Secrets = append(h.machine.Secrets, secrets.Name(name))
		}
	}
	return nil
}

// following is a context that shows the messages of the machine's containerizer to the host.
type following struct {
	actors.Context
	host *host
}

// Send implements actors.Context.
func (f following) Send(to actors.PID, msg actors.Message) {
	f.Context.Send(to, msg)
	switch msg := msg.(type) {
	case *local.ContainerLaunched:
		if order := f.host.executors[msg.ContainerId.GetValue()]; order != nil {
			f.Spawn(executorName(order.ContainerId), executorKind, order)
		}
	case *local.ContainerLaunchFailed:
		f.host.forget(f.Context, msg.ContainerId)
	case *local.ContainerTerminated:
		f.host.forget(f.Context, msg.ContainerId)
	}
}

func (h *host) forget(ctx actors.Context, container *mesos.ContainerID) {
	id := container.GetValue()
	if h.executors[id] != nil {
		executor := ctx.Self()
		executor.Name = executorName(container)
		ctx.Stop(executor)
	}
	delete(h.executors, id)
	delete(h.groups, id)
	h.subscribe(ctx)
}
