package codec

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// taskMessages returns the messages about a task.
func taskMessages(task *mesos.Task) []proto.Message {
	status := task.Statuses[len(task.Statuses)-1]
	info := &mesos.TaskInfo{
		Name: task.Name, TaskId: task.TaskId, AgentId: task.AgentId, Resources: task.Resources, Labels: task.Labels, Limits: task.Limits,
		Command: &mesos.CommandInfo{Value: proto.String("sleep 1"), Arguments: []string{"a", ""}, Environment: &mesos.Environment{
			Variables: []*mesos.Environment_Variable{
				{Name: new("ID"), Value: task.TaskId.Value}, {Name: new("PORT"), Type: mesos.Environment_Variable_VALUE.Enum(), Value: new("80")},
			},
		}},
	}
	return []proto.Message{
		&wire.RunTask{
			Framework:            &mesos.FrameworkInfo{Id: task.FrameworkId, User: proto.String("root"), Name: task.Name},
			Task:                 &mesos.TaskInfo{Name: task.Name, TaskId: task.TaskId, AgentId: task.AgentId, Resources: task.Resources},
			ResourceVersionUuids: []*wire.ResourceVersion{{Uuid: &wire.UUID{Value: []byte("0123456789abcdef")}}}, LaunchExecutor: proto.Bool(true),
		},
		&wire.ForwardStatusUpdate{Pid: proto.String("agent(1)@10.0.0.2:5051"), Update: &wire.StatusUpdate{
			FrameworkId: task.FrameworkId, ExecutorId: status.ExecutorId, AgentId: task.AgentId, Status: status,
			Timestamp: proto.Float64(1.5e9), Uuid: status.Uuid, LatestState: task.State, LaunchedNanos: proto.Int64(1.5e18),
		}},
		&wire.AcknowledgeStatusUpdate{AgentId: task.AgentId, FrameworkId: task.FrameworkId, TaskId: task.TaskId, Uuid: status.Uuid},
		&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: status}},
		&schedulerv1.Call{FrameworkId: task.FrameworkId, Type: schedulerv1.Call_ACKNOWLEDGE.Enum(), Acknowledge: &schedulerv1.Call_Acknowledge{
			AgentId: task.AgentId, TaskId: task.TaskId, Uuid: status.Uuid,
		}},
		&schedulerv1.Call{FrameworkId: task.FrameworkId, Type: schedulerv1.Call_ACCEPT.Enum(), Accept: &schedulerv1.Call_Accept{
			OfferIds: []*mesos.OfferID{{Value: proto.String("m-O1")}, {Value: proto.String("m-O2")}},
			Operations: []*mesos.Offer_Operation{
				{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{info, info}}},
				{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: task.Resources}},
			},
			Filters: &mesos.Filters{RefuseSeconds: proto.Float64(3)},
		}},
		&schedulerv1.Call{FrameworkId: task.FrameworkId, Type: schedulerv1.Call_KILL.Enum(), Kill: &schedulerv1.Call_Kill{TaskId: task.TaskId}},
		&schedulerv1.Event{Type: schedulerv1.Event_HEARTBEAT.Enum()},
	}
}

// taskMessageAgrees fails if the decoded message or the error differs from that of protobuf.
func taskMessageAgrees(t *testing.T, data []byte, empty proto.Message, what string) {
	t.Helper()
	want, got := proto.Clone(empty), proto.Clone(empty)
	wantErr, gotErr := UnmarshalWire(data, want), UnmarshalTaskMessage(data, got)
	if (wantErr == nil) != (gotErr == nil) {
		t.Fatalf("%s: error %v; want %v", what, gotErr, wantErr)
	}
	if wantErr == nil && (!proto.Equal(got, want) || string(encoded(t, got)) != string(encoded(t, want))) {
		t.Fatalf("%s: got %v\nwant %v", what, got, want)
	}
}

// Messages about tasks are decoded to the same result as with protobuf, with the same errors, regardless of earlier
// messages.
func TestTaskMessagesAgreeWithProtobuf(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	agent := &mesos.AgentID{Value: proto.String("agent")}
	unknown := protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)
	strange := reportedTask(agent, "strange")
	strange.TaskId.ProtoReflect().SetUnknown(unknown)
	for _, task := range []*mesos.Task{
		reportedTask(agent, "plain"), richTask(agent, "rich"), reportedTask(&mesos.AgentID{Value: proto.String("other")}, "other"), strange,
	} {
		for _, msg := range taskMessages(task) {
			data, empty := encoded(t, msg), msg.ProtoReflect().New().Interface()
			what := fmt.Sprintf("%T of task %s", msg, task.GetName())
			for _, variant := range [][]byte{data, nil, slices.Concat(data, data), slices.Concat(data, unknown), data} {
				taskMessageAgrees(t, variant, empty, what)
			}
			for range 1000 {
				damaged := slices.Clone(data)
				for range 1 + dice.IntN(3) {
					damaged[dice.IntN(len(damaged))] = byte(dice.IntN(256))
				}
				taskMessageAgrees(t, damaged[:dice.IntN(len(damaged)+1)], empty, what)
				taskMessageAgrees(t, damaged, empty, what)
			}
			taskMessageAgrees(t, data, empty, what)
		}
	}
}

// Two updates of a task share common data, but not their unique data.
func TestTaskMessagesShare(t *testing.T) {
	update := func(number int) *wire.StatusUpdate {
		task := reportedTask(&mesos.AgentID{Value: proto.String("agent")}, fmt.Sprint("task ", number))
		msg := &wire.ForwardStatusUpdate{}
		if err := UnmarshalTaskMessage(encoded(t, taskMessages(task)[1]), msg); err != nil {
			t.Fatal(err)
		}
		return msg.Update
	}
	for number := range 2 {
		if u := update(number); u.ExecutorId != u.Status.ExecutorId || u.AgentId != u.Status.AgentId || &u.Uuid[0] != &u.Status.Uuid[0] {
			t.Errorf("an update has things twice: %v", u)
		}
	}
	if one, other := update(1), update(2); one.Status.TaskId.GetValue() == other.Status.TaskId.GetValue() {
		t.Error("two updates share what is their own")
	}
}

func BenchmarkTaskMessages(b *testing.B) {
	for _, msg := range taskMessages(reportedTask(&mesos.AgentID{Value: proto.String("agent")}, "task"))[:5] {
		data := encoded(b, msg)
		for name, decode := range map[string]func([]byte, proto.Message) error{"shared": UnmarshalTaskMessage, "protobuf": proto.Unmarshal} {
			b.Run(fmt.Sprintf("%s/%s", msg.ProtoReflect().Descriptor().Name(), name), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if err := decode(data, msg.ProtoReflect().New().Interface()); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
