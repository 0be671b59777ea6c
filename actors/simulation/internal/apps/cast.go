package apps

import (
	"fmt"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
)

// role is a possible app with its special properties.
type role struct {
	id     string
	define func(a *pb.App)
	most   int // number of instances
	pod    bool
	// poor: its tasks end by themselves, so the app may be incomplete at the end.
	poor bool
	// single: two of its instances must never run at the same time.
	single bool
	// computed: Marathon determines the number of its instances.
	computed bool
	// greedy: its instances compete for agents by their priorities, so the app may be incomplete at the end.
	greedy bool
}

// cast contains all possible apps.
var cast = []role{
	{id: "/web", most: 8},
	{id: "/logs", most: 1, computed: true, define: onEveryAgent},
	{id: "/worker", most: 5, computed: true, define: autoscaled},
	{id: "/greedy/app", most: 8, greedy: true},
	{id: "/greedy/pod", most: 5, greedy: true, pod: true},
	{id: "/shop/cart", most: 4, define: func(a *pb.App) {
		a.HealthChecks = []*pb.HealthCheck{{Protocol: new("MESOS_TCP"), IntervalSeconds: new(10.0)}}
	}},
	{id: routedID, most: 4, define: func(a *pb.App) {
		a.HealthChecks = []*pb.HealthCheck{{Protocol: new("HTTP"), IntervalSeconds: new(10.0)}}
		a.PortDefinitions = []*pb.PortDefinition{{Name: new("http-api")}}
		a.ReadinessChecks = []*pb.ReadinessCheck{{IntervalSeconds: new(5.0), TimeoutSeconds: new(2.0)}}
		a.Dependencies = []string{"/shop/db"}
		a.Labels = map[string]string{pb.DomainLabel: "api.localhost"}
	}},
	{id: "/shop/db", most: 3, define: withVolume},
	{id: "/lock", most: 1, single: true, define: func(a *pb.App) {
		a.Labels = map[string]string{"MARATHON_SINGLE_INSTANCE_APP": "true"}
		a.UpgradeStrategy = &pb.UpgradeStrategy{MinimumHealthCapacity: new(0.0), MaximumOverCapacity: new(0.0)}
		a.UnreachableStrategy = structpb.NewStringValue("disabled")
	}},
	{id: storeID, most: 1, single: true, define: withNamedVolume},
	{id: "/spread", most: 3, define: func(a *pb.App) {
		a.Constraints = []*structpb.ListValue{{Values: []*structpb.Value{structpb.NewStringValue("hostname"), structpb.NewStringValue("UNIQUE")}}}
		a.UnreachableStrategy = patience(60, 600)
	}},
	{id: "/nightly/poor", most: 2, poor: true},
	{id: "/nightly/pod", most: 3, pod: true},
	{id: "/pair", most: 4, pod: true},
}

// roleOf returns the app that a task belongs to.
func roleOf(id string) role {
	for _, r := range cast {
		if r.id == id {
			return r
		}
	}
	return role{}
}

func patience(inactive, expunge float64) *structpb.Value {
	return structpb.NewStructValue(&structpb.Struct{Fields: map[string]*structpb.Value{
		"inactiveAfterSeconds": structpb.NewNumberValue(inactive), "expungeAfterSeconds": structpb.NewNumberValue(expunge),
	}})
}

func withVolume(a *pb.App) {
	a.Mem = new(float64(32 * (1 + len(a.GetCmd())%3))) // The reservations follow it.
	a.UpgradeStrategy.MaximumOverCapacity = new(0.0)
	a.Container = &pb.Container{Volumes: []*pb.Volume{{ContainerPath: new("data"), Persistent: &pb.PersistentVolume{Size: new(int64(64))}}}}
}

// command returns a command that usually runs until it is killed. The number makes each configuration unique.
func (c *Client) command(poor bool) string {
	number := c.Dice.Intn(1000)
	switch n := c.Dice.Intn(6); {
	case poor:
		return fmt.Sprintf("echo %d; sleep %d; exit %d", number, c.Dice.Intn(200), n%2)
	case n == 0:
		return fmt.Sprintf("echo %d; trap 'sleep 2; exit 0' TERM; sleep infinity", number)
	case n == 1:
		return fmt.Sprintf("echo %d; trap '' TERM; sleep infinity", number)
	default:
		return fmt.Sprintf("echo %d; sleep infinity", number)
	}
}

// define returns a new random configuration of an app.
func (c *Client) define(r role) *pb.AppChange {
	instances := new(int32(1 + c.Dice.Intn(r.most)))
	strategy := &pb.UpgradeStrategy{
		MinimumHealthCapacity: new([]float64{0, 0.5, 1}[c.Dice.Intn(3)]), MaximumOverCapacity: new([]float64{0, 0.5, 1}[c.Dice.Intn(3)]),
	}
	if r.pod {
		return c.definePod(r, instances, strategy)
	}
	a := &pb.App{
		Id: &r.id, Cmd: new(c.command(r.poor)), Instances: instances, Cpus: new(0.5), Mem: new(64.0), UpgradeStrategy: strategy,
		MaxLaunchDelaySeconds: new(60.0), Networks: c.networks(),
	}
	if r.define != nil {
		r.define(a)
	}
	if c.Network && len(a.PortDefinitions) > 0 {
		a.Container = &pb.Container{PortMappings: []*pb.PortMapping{{Name: a.PortDefinitions[0].Name, ContainerPort: new(int32(80)), HostPort: new(int32(0))}}}
		a.PortDefinitions = nil
	}
	return &pb.AppChange{App: a, Whole: true}
}

func (c *Client) networks() []*pb.Network {
	if !c.Network {
		return nil
	}
	return []*pb.Network{{Mode: new("container"), Name: new(routing.Name)}}
}

func (c *Client) definePod(r role, instances *int32, strategy *pb.UpgradeStrategy) *pb.AppChange {
	pod := &pb.Pod{
		Id: &r.id, Scaling: &pb.Scaling{Instances: instances}, Networks: c.networks(),
		Scheduling: &pb.Scheduling{Upgrade: strategy, Backoff: &pb.Backoff{MaxLaunchDelay: new(60.0)}},
	}
	for _, name := range []string{"front", "back"} {
		pod.Containers = append(pod.Containers, &pb.PodContainer{
			Name: &name, Exec: &pb.PodExec{Command: &pb.ShellOrArguments{Shell: new(c.command(false))}},
			Resources: &pb.PodResources{Cpus: new(0.2), Mem: new(32.0)},
		})
	}
	return &pb.AppChange{App: &pb.App{Id: &r.id, Pod: pod}, Whole: true}
}
