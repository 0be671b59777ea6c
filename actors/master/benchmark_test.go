package master

import (
	"fmt"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	maintenancev1 "github.com/troupe-project/troupe/messages/mesos/v1/maintenance"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// sink is a minimal Context, so that benchmarks measure only the master. It keeps the last sent messages.
type sink struct {
	from    actors.PID
	now     time.Time
	ids     int
	events  []*schedulerv1.Event
	batches []*offers.Batch
	stored  []*local.ApplyRegistryOperation
}

var silent = zerolog.Nop()

func (s *sink) Self() actors.PID   { return pidOf("master") }
func (s *sink) Sender() actors.PID { return s.from }
func (s *sink) Now() time.Time     { return s.now }
func (s *sink) Send(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *schedulerv1.Event:
		s.events = append(s.events, msg)
	case *offers.Batch:
		s.batches = append(s.batches, msg)
	case *local.ApplyRegistryOperation:
		s.stored = append(s.stored, msg)
	}
}
func (s *sink) Reply(actors.Message)                                 {}
func (s *sink) After(time.Duration, actors.Message) actors.Timer     { return 1 }
func (s *sink) Cancel(actors.Timer)                                  {}
func (s *sink) Spawn(string, actors.Kind, actors.Message) actors.PID { return actors.PID{} }
func (s *sink) Watch(actors.PID)                                     {}
func (s *sink) Unwatch(actors.PID)                                   {}
func (s *sink) Stop(actors.PID)                                      {}
func (s *sink) NewID() string                                        { s.ids++; return fmt.Sprintf("00000000-0000-4000-8000-%012d", s.ids) }
func (s *sink) Count(string, int64)                                  {}
func (s *sink) Log() *zerolog.Logger                                 { return &silent }
func (s *sink) receive(m *Master, from actors.PID, msg actors.Message) {
	s.from = from
	m.Receive(s, msg)
}
func agentPID(i int) actors.PID {
	return actors.PID{Name: "agent(1)", Address: fmt.Sprintf("10.1.%d.%d:5051", i/256, i%256), Incarnation: 1}
}

// newCluster returns a master with a number of agents and one framework, and an allocation of all agents to the
// framework.
func newCluster(b testing.TB, agents int) (*Master, *sink, *local.ResourcesAllocated) {
	b.Helper()
	m := New(&local.MasterConfig{
		Info:         &mesos.MasterInfo{Id: proto.String("5e8fdd90-d3b9-4012-abf3-06b37c324196")},
		AllocatorPid: pidOf("allocator").Text(), RegistrarPid: pidOf("registrar").Text(), ViewPid: pidOf("view").Text(),
	})
	s := &sink{now: time.Unix(1767225600, 0)}
	s.receive(m, actors.PID{}, &local.Started{})
	s.receive(m, pidOf("registrar"), &local.RegistryRecovered{Registry: &local.Registry{}})
	list, err := resources.ParseList("cpus:16;mem:65536;disk:100000;ports:[31000-32000]", "*")
	if err != nil {
		b.Fatal(err)
	}
	for i := range agents {
		s.receive(m, agentPID(i), &wire.RegisterAgent{
			Agent:   &mesos.AgentInfo{Hostname: proto.String(fmt.Sprintf("host-%d", i)), Resources: list},
			Version: proto.String("1.12.0"),
			AgentCapabilities: []*mesos.AgentInfo_Capability{
				{Type: mesos.AgentInfo_Capability_RESERVATION_REFINEMENT.Enum()},
			},
		})
		s.receive(m, pidOf("registrar"), &local.RegistryOperationApplied{Correlation: s.stored[i].GetCorrelation(), Changed: true})
	}
	s.receive(m, pidOf("fw1"), &schedulerv1.Call{
		Type: schedulerv1.Call_SUBSCRIBE.Enum(), Subscribe: &schedulerv1.Call_Subscribe{FrameworkInfo: &mesos.FrameworkInfo{
			User: proto.String("u"), Name: proto.String("n"), Roles: []string{"dev"},
			Capabilities: []*mesos.FrameworkInfo_Capability{
				{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()},
				{Type: mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT.Enum()},
			},
		}},
	})
	s.receive(m, pidOf("registrar"), &local.RegistryOperationApplied{Correlation: s.stored[agents].GetCorrelation(), Changed: true})
	var framework *mesos.FrameworkID
	for _, f := range m.frameworks.All() {
		framework = f.frameworkID
	}
	allotment := &local.AssignedResources{}
	for a := range m.agents.All() { // they are equal
		if allotment.Agents == nil {
			allotment.Parcels = allocation(framework, part{0, a.total.Allocate("dev").Protos()}).Allocations[0].Allotment.Parcels
		}
		allotment.Agents = append(allotment.Agents, a.number)
	}
	return m, s, &local.ResourcesAllocated{Allocations: []*local.FrameworkAllocation{{FrameworkId: framework, Allotment: allotment}}}
}

// runTasks launches a number of tasks on each agent.
func runTasks(b *testing.B, m *Master, s *sink, allocated *local.ResourcesAllocated, tasksOfAgent int) {
	b.Helper()
	used, err := resources.Parse("cpus:0.1;mem:32", "*")
	if err != nil {
		b.Fatal(err)
	}
	s.receive(m, pidOf("allocator"), allocated)
	for _, o := range offers.Event(s.batches[len(s.batches)-1]).GetOffers().GetOffers() {
		launch := &mesos.Offer_Operation_Launch{}
		for i := range tasksOfAgent {
			id := fmt.Sprintf("%s-task-%d", o.GetId().GetValue(), i)
			launch.TaskInfos = append(launch.TaskInfos, &mesos.TaskInfo{
				Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: o.AgentId, Resources: used.Allocate("dev").Protos(),
				Command: &mesos.CommandInfo{Value: proto.String("sleep 1000")},
			})
		}
		s.receive(m, pidOf("fw1"), &schedulerv1.Call{
			Type: schedulerv1.Call_ACCEPT.Enum(), FrameworkId: o.FrameworkId,
			Accept: &schedulerv1.Call_Accept{OfferIds: []*mesos.OfferID{o.Id}, Operations: []*mesos.Offer_Operation{
				{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: launch},
			}},
		})
	}
	for _, f := range m.frameworks.All() {
		if want := len(m.numbered) * tasksOfAgent; f.tasks.Len() != want {
			b.Fatalf("%d tasks run, want %d", f.tasks.Len(), want)
		}
	}
}

// operate sends an operator's call, and the registrar's response to its change.
func (s *sink) operate(b *testing.B, m *Master, call *masterv1.Call) {
	b.Helper()
	before := len(s.stored)
	s.receive(m, pidOf("gateway"), &local.HandleOperatorCall{Call: call})
	if len(s.stored) != before+1 {
		b.Fatalf("the call %v was refused", call.GetType())
	}
	s.receive(m, pidOf("registrar"), &local.RegistryOperationApplied{Correlation: s.stored[before].GetCorrelation(), Changed: true})
}

// BenchmarkOfferAndDecline measures creating and declining an offer, in batches for a thousand agents.
func BenchmarkOfferAndDecline(b *testing.B) {
	const agents = 1000
	m, s, allocated := newCluster(b, agents)
	b.ReportAllocs()
	for b.Loop() {
		s.batches = s.batches[:0]
		s.receive(m, pidOf("allocator"), allocated)
		ids := make([]*mesos.OfferID, agents)
		for i := range ids {
			ids[i] = &mesos.OfferID{Value: proto.String(offers.ID(s.batches[0], i))}
		}
		s.receive(m, pidOf("fw1"), &schedulerv1.Call{
			Type: schedulerv1.Call_DECLINE.Enum(), FrameworkId: allocated.Allocations[0].FrameworkId,
			Decline: &schedulerv1.Call_Decline{OfferIds: ids},
		})
	}
	b.ReportMetric(float64(b.N)*agents/b.Elapsed().Seconds(), "offers/s")
}

// BenchmarkTask measures the complete life of a task: an offer, ACCEPT with one command task, TASK_RUNNING,
// TASK_FINISHED, and both acknowledgments.
func BenchmarkTask(b *testing.B) {
	m, s, allocated := newCluster(b, 1)
	agent, framework := m.numbered[0].agentID, allocated.Allocations[0].FrameworkId
	used, err := resources.Parse("cpus:0.1;mem:32", "*")
	if err != nil {
		b.Fatal(err)
	}
	protos := used.Allocate("dev").Protos()
	n := 0
	b.ReportAllocs()
	for b.Loop() {
		n++
		id := &mesos.TaskID{Value: proto.String(fmt.Sprintf("task-%d", n))}
		s.events, s.batches = s.events[:0], s.batches[:0]
		s.receive(m, pidOf("allocator"), allocated)
		s.receive(m, pidOf("fw1"), &schedulerv1.Call{
			Type: schedulerv1.Call_ACCEPT.Enum(), FrameworkId: framework,
			Accept: &schedulerv1.Call_Accept{
				OfferIds: []*mesos.OfferID{{Value: proto.String(offers.ID(s.batches[0], 0))}},
				Operations: []*mesos.Offer_Operation{{
					Type: mesos.Offer_Operation_LAUNCH.Enum(),
					Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{{
						Name: id.Value, TaskId: id, AgentId: agent, Resources: protos,
						Command: &mesos.CommandInfo{Value: proto.String("true")},
					}}},
				}},
			},
		})
		for _, state := range []mesos.TaskState{mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FINISHED} {
			uuid := uuidOf(state.String()[5:])[:16]
			s.receive(m, agentPID(0), &wire.ForwardStatusUpdate{Update: &wire.StatusUpdate{
				FrameworkId: framework, AgentId: agent, Timestamp: proto.Float64(1), Uuid: uuid,
				Status: &mesos.TaskStatus{
					TaskId: id, State: state.Enum(), AgentId: agent, Timestamp: proto.Float64(1), Uuid: uuid,
					Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(),
				},
			}})
			s.receive(m, pidOf("fw1"), &schedulerv1.Call{
				Type: schedulerv1.Call_ACKNOWLEDGE.Enum(), FrameworkId: framework,
				Acknowledge: &schedulerv1.Call_Acknowledge{AgentId: agent, TaskId: id, Uuid: uuid},
			})
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "tasks/s")
	for _, f := range m.frameworks.All() {
		if f.tasks.Len() != 0 {
			b.Fatalf("%d tasks are left", f.tasks.Len())
		}
	}
}

// BenchmarkQuotas sets the quotas of 200 roles in one call, while 100,000 tasks are running.
func BenchmarkQuotas(b *testing.B) {
	m, s, allocated := newCluster(b, 10_000)
	runTasks(b, m, s, allocated, 10)
	update := &masterv1.Call_UpdateQuota{}
	for i := range 200 {
		update.QuotaConfigs = append(update.QuotaConfigs, &quotav1.QuotaConfig{
			Role: new(fmt.Sprintf("role-%d", i)), Limits: map[string]*mesos.Value_Scalar{"cpus": {Value: new(100.0)}},
		})
	}
	for b.Loop() {
		s.operate(b, m, &masterv1.Call{Type: masterv1.Call_UPDATE_QUOTA.Enum(), UpdateQuota: update})
	}
}

// BenchmarkAgentsInMaintenance registers 10,000 agents, whose machines are all scheduled for maintenance.
func BenchmarkAgentsInMaintenance(b *testing.B) {
	m, s, _ := newCluster(b, 10_000)
	window := &maintenancev1.Window{Unavailability: &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: new(int64(1))}}}
	for a := range m.agents.All() {
		window.MachineIds = append(window.MachineIds, &mesos.MachineID{Hostname: a.info.Hostname, Ip: new(hostOf(a.pid))})
	}
	s.operate(b, m, &masterv1.Call{
		Type: masterv1.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
		UpdateMaintenanceSchedule: &masterv1.Call_UpdateMaintenanceSchedule{
			Schedule: &maintenancev1.Schedule{Windows: []*maintenancev1.Window{window}},
		},
	})
	for b.Loop() {
		for a := range m.agents.All() {
			s.receive(m, a.pid, &wire.RegisterAgent{Agent: a.info, Version: &a.version, AgentCapabilities: a.capabilities})
		}
	}
}
