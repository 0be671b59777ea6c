package engine

import (
	"cmp"
	"maps"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	pb "github.com/troupe-project/troupe/messages/simulation"
)

// contenderName is the name of the actor whose termination ends a master's node.
const contenderName = "contender"

func (c *Cluster) addMaster(i int) *simulation.Node {
	var n *simulation.Node
	kinds := coordination.MasterKinds()
	maps.Copy(kinds, supervision.Master())
	kinds[keeperKind] = keeperSpec(func() *simulation.Node { return n }, contenderName)
	for _, hooks := range c.hooks {
		if hooks.Master != nil {
			hooks.Master(kinds, func() *simulation.Node { return n })
		}
	}
	var member *quorumMember
	if c.Options.Quorum {
		member = c.addMember(kinds)
	}
	n = c.World.AddNode(masterAddress(i), kinds)
	c.keep(n)
	n.Boot(func(n *simulation.Node) {
		if member != nil {
			member.boot(n)
		}
		n.Spawn(contenderName, coordination.ContenderKind, c.contenderConfig(n))
		n.Spawn("keeper", keeperKind, nil)
	})
	return n
}

// fetchPatience and StorePatience are the timeouts for the registry, after which a master exits. They are the defaults
// of Mesos for --registry_fetch_timeout and --registry_store_timeout.
const (
	fetchPatience = time.Minute
	StorePatience = 20 * time.Second
)

// contendedOfferTimeout is the --contended_offer_timeout of troupe-master.
const contendedOfferTimeout = 10 * time.Second

func (c *Cluster) contenderConfig(n *simulation.Node) *pb.ContenderConfig {
	config := &pb.ContenderConfig{
		CoordinationPid:     c.servicePID(n),
		SessionTimeoutNanos: int64(coordination.DefaultSessionTimeout),
		Alerts:              n.Has(coordination.SenderKind),
		Snapshotter:         n.Has(coordination.RunnerKind),
		Registrar: &local.RegistrarConfig{
			FetchTimeoutNanos: int64(fetchPatience), StoreTimeoutNanos: int64(StorePatience),
		},
		Allocator: &local.AllocatorConfig{
			AllocationIntervalNanos: int64(time.Second), FilterGpuResources: true,
			MinAllocatableResources: []*local.ResourceQuantities{
				{Quantities: map[string]float64{"cpus": 0.01}}, {Quantities: map[string]float64{"mem": 32}},
			},
		},
		Master: &local.MasterConfig{Info: &mesos.MasterInfo{
			Pid: new("master@" + n.Address()), Hostname: new(n.Address()), Version: new(mesosVersion), Ip: new(uint32(0)), Port: new(uint32(5050)),
			Capabilities: []*mesos.MasterInfo_Capability{
				{Type: mesos.MasterInfo_Capability_AGENT_UPDATE.Enum()}, {Type: mesos.MasterInfo_Capability_AGENT_DRAINING.Enum()},
				{Type: mesos.MasterInfo_Capability_QUOTA_V2.Enum()},
			},
		}},
	}
	if c.Options.MasterConfig != nil {
		settings := proto.CloneOf(c.Options.MasterConfig)
		settings.Info, config.Master = config.Master.Info, settings
	}
	config.Master.ContendedOfferTimeoutNanos = cmp.Or(config.Master.ContendedOfferTimeoutNanos, int64(contendedOfferTimeout))
	if c.Options.Network && config.Master.NetworkRange == "" {
		config.Master.NetworkRange = routing.Auto
	}
	return config
}

// mesosVersion is the version that nodes report.
const mesosVersion = "1.12.0"
