package engine

import (
	"fmt"
	"maps"
	"net"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/agent"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	pb "github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/version"
)

// AgentName is the name of the agent's actor on its node, and agentKind its kind.
const (
	AgentName                          = "agent(1)"
	agentKind              actors.Kind = "agent"
	workDir                            = "/var/lib/mesos"
	agentPort                          = 5051
	agentFlap                          = time.Second // --registration_backoff_factor
	resourcesOfAnyOneAgent             = "cpus:16;mem:32768;disk:100000;ports:[31000-32000]"
	CPUsOfAgent                        = 16
)

// AgentHost is an agent's machine and node.
type AgentHost struct {
	*simulation.Node
	Machine  *machine.Machine
	Hostname string
	router   *routerHost // nil without Options.Network
	guard    *guard      // likewise
	// SaidDown means that an operator has reported the machine as down to the master. It may still be running, but
	// unreachable.
	SaidDown bool
}

func (c *Cluster) addAgent(i int) *AgentHost {
	h := &AgentHost{Machine: machine.New(workDir, c.World.Now), Hostname: fmt.Sprintf("agent-%d", i)}
	h.Machine.Secrets, h.Machine.HasRouter = c.Options.Secrets, c.Options.Network
	h.Machine.Disk().Connect(c.diskAt)
	if c.Options.Faults.Has(Panic) {
		h.KeepResults()
	}
	kinds := h.Machine.Kinds()
	for _, hooks := range c.hooks {
		if hooks.Agent != nil {
			hooks.Agent(h, kinds)
		}
	}
	maps.Copy(kinds, coordination.ObeyingKinds(func(epoch uint64) { h.Obey(epoch) }))
	maps.Copy(kinds, supervision.Agent())
	kinds[keeperKind] = keeperSpec(func() *simulation.Node { return h.Node }, "")
	if c.Options.Network {
		c.addRouter(h, kinds)
		c.addGuard(h, kinds)
	}
	h.Node = c.World.AddNode(address(10, i, agentPort), kinds)
	c.keep(h.Node)
	h.Boot(func(n *simulation.Node) {
		config := agentConfig(n, h.Hostname)
		config.TroupeVersion = version.Reported()
		config.CheckpointPid = n.Spawn("checkpoint", machine.Checkpoint, nil).Text()
		config.ContainersPid = n.Spawn("containers", machine.Containers, nil).Text()
		config.ChecksPid = n.Spawn("checks", machine.Checks, nil).Text()
		config.NodePid = n.Spawn("keeper", keeperKind, nil).Text()
		if h.router != nil {
			config.RouterPid, config.GuardPid = n.PID("router").Text(), n.PID("guard").Text()
		}
		self := n.Spawn(AgentName, agentKind, config)
		if h.router != nil {
			spawnRouter(n)
			n.Spawn("guard", guardKind, nil)
		}
		for _, hooks := range c.hooks {
			if hooks.AgentBoot != nil {
				hooks.AgentBoot(n)
			}
		}
		n.Spawn("detector", coordination.DetectorKind, c.detectorConfig(self))
	})
	return h
}

// KeepResults makes the machine keep the results of containers as long as a real host does. A forgotten result is a lost task.
func (h *AgentHost) KeepResults() { h.Machine.Pace.Forget = time.Minute }

// diskAt returns the disk of the running agent with an address; nil if there is none.
func (c *Cluster) diskAt(address string) volumedisk.Disk {
	for _, h := range c.Agents {
		if h.Running() && h.Address() == address {
			return h.Machine.Disk()
		}
	}
	return nil
}

func (c *Cluster) detectorConfig(listener actors.PID) *pb.DetectorConfig {
	config := &pb.DetectorConfig{SessionTimeoutNanos: int64(coordination.DefaultSessionTimeout), ListenerPids: []string{listener.Text()}}
	if !c.Options.Quorum {
		config.CoordinationPid = c.servicePID(nil)
		return config
	}
	for i := range c.Options.Masters {
		config.MoreCoordinationPids = append(config.MoreCoordinationPids, actors.PID{Name: coordination.Name, Address: masterAddress(i)}.Text())
	}
	config.CoordinationPid, config.MoreCoordinationPids = config.MoreCoordinationPids[0], config.MoreCoordinationPids[1:]
	return config
}

func agentConfig(n *simulation.Node, hostname string) *local.AgentConfig {
	host, portText, _ := net.SplitHostPort(n.Address())
	port, _ := strconv.Atoi(portText)
	return &local.AgentConfig{
		Info: &mesos.AgentInfo{
			Hostname: &hostname, Port: new(int32(port)), Resources: agentResources(),
		},
		Capabilities: agent.Capabilities(), Version: mesosVersion, Endpoint: n.Address(), Ip: host, WorkDir: workDir,
		RegistrationBackoffFactorNanos: new(int64(agentFlap)),
		Strict:                         true,
		SwitchUser:                     true,
		GcDiskHeadroom:                 0.1,
	}
}

func agentResources() []*mesos.Resource {
	list, err := resources.ParseList(resourcesOfAnyOneAgent, "*")
	if err != nil {
		panic(err) // the text is constant
	}
	return list
}
