package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/disk"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// mesosVersion is the Mesos version whose behavior nodes implement. Nodes report it unless the options specify another one.
const mesosVersion = "1.12.0"

// DefaultMaster returns the options of `troupe master --registry=in_memory`, but with any free port of the loopback
// interface.
func DefaultMaster() MasterOptions {
	return MasterOptions{
		API:    API{Build: state.Build{Version: mesosVersion}},
		Master: explicit(&local.MasterConfig{Info: &mesos.MasterInfo{}}),
		Allocator: &local.AllocatorConfig{
			AllocationIntervalNanos: int64(time.Second), FilterGpuResources: true, RoleSorter: "drf", FrameworkSorter: "drf",
			MinAllocatableResources: []*local.ResourceQuantities{
				{Quantities: map[string]float64{"cpus": 0.01}}, {Quantities: map[string]float64{"mem": 32}},
			},
		},
		Registrar:      &local.RegistrarConfig{FetchTimeoutNanos: int64(time.Minute), StoreTimeoutNanos: int64(20 * time.Second)},
		MaxSubscribers: operator.SubscribersLimit, ImageDiskReserve: 2 << 30, ImageGroupLimit: 20 << 30,
	}
}

// DefaultAgent returns the options of `troupe agent --work_dir=DIR`, but with any free port of the loopback interface.
// StartCluster sets Master; StartAgent requires it.
func DefaultAgent(workDir string) AgentOptions {
	return AgentOptions{
		API: API{Build: state.Build{Version: mesosVersion}},
		Agent: explicit(&local.AgentConfig{
			Info: &mesos.AgentInfo{}, WorkDir: workDir, Strict: true, SwitchUser: true, GcDiskHeadroom: 0.1, ReconfigurationPolicy: new("resize"),
		}),
		DefaultRole: "*", FetcherCacheSize: 2 << 30, FetcherStallTimeout: time.Minute,
		Isolation: isolators.Default, SandboxDirectory: "/mnt/mesos/sandbox",
		Cgroups: cgroups.Options{
			Hierarchy: "/sys/fs/cgroup", Root: "mesos", RevocableLowPriority: true,
			Perf: cgroups.PerfOptions{Interval: time.Minute, Duration: 10 * time.Second},
		},
		Disk:    disk.Options{Interval: 15 * time.Second, Projects: resources.Range{Begin: 5000, End: 10_000}},
		Network: network.Options{Metrics: true, Ports: network.PortOptions{Interval: 30 * time.Second}},
	}
}

// explicit sets missing fields to the defaults in the message's definition, so that flags find them.
func explicit[M proto.Message](message M) M {
	m := message.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); field.HasDefault() && !m.Has(field) {
			m.Set(field, field.Default())
		}
	}
	return message
}

// complete sets missing options to their defaults.
func (o MasterOptions) complete() (MasterOptions, error) {
	if err := o.Place.complete(); err != nil {
		return o, err
	}
	defaults := DefaultMaster()
	o.Build.Version = cmp.Or(o.Build.Version, defaults.Build.Version)
	o.Master = cmp.Or(o.Master, defaults.Master)
	if len(o.ServicePrincipals) > 0 {
		o.Master = proto.CloneOf(o.Master)
		o.Master.ServicePrincipals = o.ServicePrincipals
	}
	o.Allocator = cmp.Or(o.Allocator, defaults.Allocator)
	o.Registrar = cmp.Or(o.Registrar, defaults.Registrar)
	return o, nil
}

// complete sets missing options to their defaults, except those that may be intentionally false or zero.
func (o AgentOptions) complete() (AgentOptions, error) {
	if err := o.Place.complete(); err != nil {
		return o, err
	}
	if o.Master == nil {
		return o, errors.New("AgentOptions.Master is required: the master address in a form that election.ParseSource accepts")
	}
	if o.Agent.GetWorkDir() == "" {
		return o, errors.New("Agent.WorkDir is required: a directory for sandboxes and checkpoints")
	}
	workDir, err := filepath.Abs(o.Agent.WorkDir)
	if err != nil {
		return o, fmt.Errorf("Agent.WorkDir: %w", err)
	}
	defaults := DefaultAgent(workDir)
	o.Build.Version = cmp.Or(o.Build.Version, defaults.Build.Version)
	o.DefaultRole = cmp.Or(o.DefaultRole, defaults.DefaultRole)
	o.Agent = proto.CloneOf(o.Agent)
	o.Agent.WorkDir = workDir
	o.Agent.Info = cmp.Or(o.Agent.Info, defaults.Agent.Info)
	return o, nil
}

// complete derives the advertised address and hostname from the address to listen on.
func (p *Place) complete() error {
	p.Bind = cmp.Or(p.Bind, "127.0.0.1:0")
	host, _, err := net.SplitHostPort(p.Bind)
	if err != nil {
		return fmt.Errorf("Place.Bind: %w; expected ip:port", err)
	}
	if p.IP == "" && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return errors.New("Place.IP is required when listening on all addresses: the address to advertise")
	}
	p.IP = cmp.Or(p.IP, host)
	p.Hostname = cmp.Or(p.Hostname, p.IP)
	return nil
}
