package codec

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// reported returns an agent's registration with all possible fields.
func reported(agent string) *wire.ReregisterAgent {
	id, framework := &mesos.AgentID{Value: &agent}, &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: proto.String("m-0000")}, User: proto.String("root"), Name: proto.String("marathon"),
	}
	return &wire.ReregisterAgent{
		Agent: &mesos.AgentInfo{
			Id: id, Hostname: proto.String("host of " + agent), Port: proto.Int32(5051), Resources: offered(1, "a").Resources,
			Attributes: offered(1, "a").Attributes,
			Domain: &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
				Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: proto.String("north")},
				Zone:   &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: proto.String("1")},
			}},
		},
		Version: proto.String("1.12.0"), Frameworks: []*mesos.FrameworkInfo{framework},
		AgentCapabilities:   []*mesos.AgentInfo_Capability{{Type: mesos.AgentInfo_Capability_MULTI_ROLE.Enum()}},
		ResourceVersionUuid: &wire.UUID{Value: []byte("0123456789abcdef")},
		ExecutorInfos: []*mesos.ExecutorInfo{{
			ExecutorId: &mesos.ExecutorID{Value: proto.String("e")}, FrameworkId: framework.Id, Command: &mesos.CommandInfo{},
		}},
		Tasks: []*mesos.Task{reportedTask(id, "plain"), richTask(id, "rich"), reportedTask(id, "third")},
		CompletedFrameworks: []*wire.CompletedFramework{{
			FrameworkInfo: framework, Pid: proto.String("framework@10.0.0.9:1"), Tasks: []*mesos.Task{reportedTask(id, "completed")},
		}},
	}
}

func reportedTask(agent *mesos.AgentID, name string) *mesos.Task {
	id := &mesos.TaskID{Value: proto.String(name + " on " + agent.GetValue())}
	return &mesos.Task{
		Name: proto.String(name), TaskId: id, AgentId: agent, FrameworkId: &mesos.FrameworkID{Value: proto.String("m-0000")},
		State: mesos.TaskState_TASK_RUNNING.Enum(), Resources: offered(1, "a").Resources[:2], User: proto.String("root"),
		Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: proto.String("team"), Value: proto.String("payments")}}},
		Statuses: []*mesos.TaskStatus{{
			TaskId: id, AgentId: agent, ExecutorId: &mesos.ExecutorID{Value: id.Value}, State: mesos.TaskState_TASK_RUNNING.Enum(),
			Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), Timestamp: proto.Float64(1.5e9), Uuid: []byte("fedcba9876543210"),
			ContainerStatus: &mesos.ContainerStatus{
				ContainerId: &mesos.ContainerID{Value: proto.String("container of " + name)},
				NetworkInfos: []*mesos.NetworkInfo{{IpAddresses: []*mesos.NetworkInfo_IPAddress{{
					Protocol: mesos.NetworkInfo_IPv4.Enum(), IpAddress: proto.String("10.0.0.1"),
				}}}},
			},
		}},
		StatusUpdateState: mesos.TaskState_TASK_RUNNING.Enum(), StatusUpdateUuid: []byte("fedcba9876543210"),
	}
}

// richTask returns a task with all possible fields.
func richTask(agent *mesos.AgentID, name string) *mesos.Task {
	t := reportedTask(agent, name)
	t.ExecutorId = &mesos.ExecutorID{Value: proto.String("e")}
	t.Discovery = &mesos.DiscoveryInfo{Visibility: mesos.DiscoveryInfo_CLUSTER.Enum(), Name: proto.String("service")}
	t.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Hostname: proto.String("c")}
	t.HealthCheck = &mesos.HealthCheck{Type: mesos.HealthCheck_TCP.Enum()}
	t.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: proto.Int64(5e9)}}
	t.Limits = map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(2)}}
	t.StatusUpdateUuid = []byte("another")
	second := proto.CloneOf(t.Statuses[0])
	second.State, second.Reason = mesos.TaskState_TASK_KILLING.Enum(), mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY.Enum()
	second.Message, second.Healthy, second.Data = proto.String("too large"), proto.Bool(false), []byte("data")
	second.Labels, second.UnreachableTime = t.Labels, &mesos.TimeInfo{Nanoseconds: proto.Int64(1)}
	second.Limitation = &mesos.TaskResourceLimitation{Resources: t.Resources}
	second.CheckStatus = &mesos.CheckStatusInfo{Type: mesos.CheckInfo_TCP.Enum()}
	second.ContainerStatus.ContainerId.Parent = &mesos.ContainerID{Value: proto.String("pod")}
	second.ContainerStatus.CgroupInfo, second.ContainerStatus.ExecutorPid = &mesos.CgroupInfo{}, proto.Uint32(77)
	third := proto.CloneOf(second)
	third.ExecutorId, third.Uuid, third.ContainerStatus = t.ExecutorId, []byte{}, nil
	t.Statuses = append(t.Statuses, second, third)
	return t
}

// changed returns the registration with a change.
func changed(change func(*wire.ReregisterAgent)) *wire.ReregisterAgent {
	msg := reported("changed")
	change(msg)
	return msg
}

// A registration is decoded to the same message as with protobuf, with the same errors, the first time and every time.
func TestReregistrationAgreesWithProtobuf(t *testing.T) {
	whole, unknown := encoded(t, reported("a")), protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)
	for name, data := range map[string][]byte{
		"empty":         {},
		"everything":    whole,
		"another agent": encoded(t, reported("b")),
		"twice":         slices.Concat(whole, whole),
		"cut off":       whole[:len(whole)-3],
		"a group":       append(slices.Clone(whole), 11<<3|3, 11<<3|4),
		"no agent":      encoded(t, changed(func(m *wire.ReregisterAgent) { m.Agent = nil })),
		"no hostname":   encoded(t, changed(func(m *wire.ReregisterAgent) { m.Agent.Hostname = nil })),
		"no state":      encoded(t, changed(func(m *wire.ReregisterAgent) { m.Tasks[0].State = nil })),
		"no status's state, and other fields": encoded(t, changed(func(m *wire.ReregisterAgent) {
			m.Tasks[1].Statuses[1].State = nil
		})),
		"a resource without name":   encoded(t, changed(func(m *wire.ReregisterAgent) { m.Tasks[1].Resources[1].Name = nil })),
		"an executor without id":    encoded(t, changed(func(m *wire.ReregisterAgent) { m.ExecutorInfos[0].ExecutorId = nil })),
		"no framework of completed": encoded(t, changed(func(m *wire.ReregisterAgent) { m.CompletedFrameworks[0].FrameworkInfo = nil })),
		"no statuses":               encoded(t, changed(func(m *wire.ReregisterAgent) { m.Tasks[0].Statuses = nil })),
		"an unknown state":          encoded(t, changed(func(m *wire.ReregisterAgent) { m.Tasks[0].State = mesos.TaskState(99).Enum() })),
		"a negative state":          encoded(t, changed(func(m *wire.ReregisterAgent) { m.Tasks[0].State = mesos.TaskState(-1).Enum() })),
		"a status of another task":  encoded(t, changed(func(m *wire.ReregisterAgent) { m.Tasks[0].Statuses[0].TaskId = m.Tasks[1].TaskId })),
		"unknown fields": encoded(t, changed(func(m *wire.ReregisterAgent) {
			for _, part := range []proto.Message{
				m, m.Agent, m.Agent.Id, m.Tasks[0], m.Tasks[0].TaskId, m.Tasks[1].Statuses[0], m.Tasks[1].Statuses[0].ExecutorId,
				m.Tasks[2].Statuses[0].ContainerStatus, m.Tasks[0].Statuses[0].ContainerStatus.ContainerId, m.CompletedFrameworks[0],
			} {
				part.ProtoReflect().SetUnknown(unknown)
			}
		})),
	} {
		for _, time := range []string{"first", "second"} {
			reregistrationAgrees(t, data, name+", "+time+" time")
		}
	}
}

func reregistrationAgrees(t *testing.T, data []byte, what string) {
	t.Helper()
	want, got := &wire.ReregisterAgent{}, &wire.ReregisterAgent{}
	wantErr, gotErr := proto.Unmarshal(data, want), UnmarshalReregistration(data, got)
	SettleEnums(want) // already done for some parts of got, and for the others in WireInRoom
	SettleEnums(got)
	if (wantErr == nil) != (gotErr == nil) {
		t.Fatalf("%s: error %v; want %v", what, gotErr, wantErr)
	}
	if wantErr == nil && (!proto.Equal(got, want) || string(encoded(t, got)) != string(encoded(t, want))) {
		t.Errorf("%s: got %v\nwant %v", what, got, want)
	}
}

// For any changed byte, protobuf and the decoder have the same result.
func TestReregistrationAgreesAboutDamage(t *testing.T) {
	hosttest.Long(t)
	dice := rand.New(rand.NewPCG(3, 4))
	whole := encoded(t, reported("a"))
	for i := range 5_000 {
		damaged := slices.Clone(whole)
		for range 1 + dice.IntN(3) {
			damaged[dice.IntN(len(damaged))] = byte(dice.IntN(256))
		}
		reregistrationAgrees(t, damaged, fmt.Sprint("damage ", i))
	}
}

func FuzzReregistration(f *testing.F) {
	f.Add(encoded(f, reported("a")))
	f.Fuzz(func(t *testing.T, data []byte) {
		reregistrationAgrees(t, data, "first")
		reregistrationAgrees(t, data, "second")
	})
}

// Tasks and agents share common data.
func TestReregistrationShares(t *testing.T) {
	var d sharingDecoder
	var a, b wire.ReregisterAgent
	if !d.decode(encoded(t, reported("a")), &a) || !d.decode(encoded(t, reported("b")), &b) {
		t.Fatal("left to protobuf")
	}
	first, second := a.Tasks[0], b.Tasks[0]
	if first.Labels != second.Labels || first.User != second.User || first.FrameworkId != second.FrameworkId || a.Frameworks[0] != b.Frameworks[0] {
		t.Error("what two agents say of frameworks, labels and users is kept twice")
	}
	if &first.Resources[0] != &second.Resources[0] || &a.Agent.Resources[0] != &b.Agent.Resources[0] || &a.AgentCapabilities[0] != &b.AgentCapabilities[0] {
		t.Error("equal lists are kept twice")
	}
	status := first.Statuses[0]
	if status.TaskId != first.TaskId || status.AgentId != a.Agent.Id || &status.Uuid[0] != &first.StatusUpdateUuid[0] || status.ExecutorId.Value != first.TaskId.Value {
		t.Error("a status repeats what its task says")
	}
	if cap(first.Resources) != len(first.Resources) {
		t.Error("who appends to a list changes that of others")
	}
}

// The caches stay small even if all agents are different.
func TestReregistrationForgets(t *testing.T) {
	var d sharingDecoder
	for i := range 3 * storedParts {
		msg := reported(fmt.Sprint("agent ", i))
		msg.Version = proto.String(fmt.Sprint("1.12.", i))
		if !d.decode(encoded(t, msg), &wire.ReregisterAgent{}) {
			t.Fatal("left to protobuf")
		}
	}
	if len(d.AgentID.parts) > storedParts || len(d.texts) > storedParts {
		t.Errorf("%d ids and %d texts are remembered", len(d.AgentID.parts), len(d.texts))
	}
}

func BenchmarkReregistration(b *testing.B) {
	msg := reported("a")
	for i := range 10 {
		msg.Tasks = append(msg.Tasks, reportedTask(msg.Agent.Id, fmt.Sprint("task-", i)))
	}
	data := encoded(b, msg)
	for name, decode := range map[string]func([]byte, *wire.ReregisterAgent) error{
		"shared":   UnmarshalReregistration,
		"protobuf": func(data []byte, msg *wire.ReregisterAgent) error { return proto.Unmarshal(data, msg) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := decode(data, &wire.ReregisterAgent{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
