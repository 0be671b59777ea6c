package e2e

import (
	"bufio"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// The messages of a framework with libmesos 1.12, its scheduler and its executor were recorded with their master and
// agent, in order, for five tasks from offer to end. They send the same messages here except for IDs, and must receive
// the same answers.
func TestRecordedOldFramework(t *testing.T) {
	t.Parallel()
	dir := processtest.TempDir(t)
	master := start(t, "master", "--registry=in_memory")
	agent := start(t, "agent", "--work_dir="+dir, "--master="+master.address, "--resources=cpus:4;mem:4096;disk:8192;ports:[31000-32000]")
	up := filepath.Join(dir, "up")
	if err := syscall.Mkfifo(up, 0o600); err != nil {
		t.Fatal(err)
	}
	r := newRecording(t)
	r.up = up
	said, heard := r.hold("custom-executor.http", map[string]string{"master": master.address, "slave(1)": agent.address})
	if said != 24 || heard != 30 {
		t.Errorf("the recording has %d messages of the framework and %d for it", said, heard)
	}
}

// The same framework was recorded between agent and master. Here the agent is one of Mesos, and only the master is
// ours.
func TestRecordedOldAgent(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--registry=in_memory")
	eventually(t, "the master is leading", func() error { // before, nobody would answer, and the recorded agent repeats nothing
		metrics := map[string]float64{}
		if err := master.get("/metrics/snapshot", &metrics); err != nil || metrics["master/elected"] == 1 {
			return err
		}
		return errors.New("it does not")
	})
	said, heard := newRecording(t).hold("agent.http", map[string]string{"master": master.address, "slave-observer(1)": master.address})
	if said != 26 || heard != 30 {
		t.Errorf("the recording has %d messages for the master and %d of it", said, heard)
	}
}

// recording is a recorded communication that is repeated.
type recording struct {
	t *testing.T
	// known maps IDs in the recording to current ones.
	known   map[string]string
	peers   map[string]*recordedPeer // by ID
	up      string                   // the pipe to which the executor's program writes when it is running
	batches int                      // number of offer events
}

func newRecording(t *testing.T) *recording {
	return &recording{t: t, known: map[string]string{}, peers: map[string]*recordedPeer{}}
}

// hold repeats a recording. Messages to one of these processes are sent to the node with its address, and all others
// are expected.
func (r *recording) hold(name string, nodes map[string]string) (said, heard int) {
	r.t.Helper()
	file, err := os.Open(filepath.Join("../../cluster/libprocess/testdata", name))
	if err != nil {
		r.t.Fatal(err)
	}
	defer file.Close()
	for in := bufio.NewReader(file); ; {
		m, err := libprocesstest.Read(in)
		if err != nil {
			return said, heard
		}
		if node, ours := nodes[m.To]; ours {
			r.say(m, node)
			said++
		} else {
			r.hear(m)
			heard++
		}
	}
}

type recordedPeer struct {
	*libprocesstest.Scheduler
	waiting []libprocesstest.Message
}

// kinds contains the messages in the recording, by the last part of their names.
var kinds = map[string]proto.Message{
	"Call": &schedulerv1.Call{}, "FrameworkRegisteredMessage": &v0.FrameworkRegisteredMessage{},
	"ResourceOffersMessage": &v0.ResourceOffersMessage{}, "StatusUpdateMessage": &wire.ForwardStatusUpdate{},
	"RegisterExecutorMessage": &v0.RegisterExecutorMessage{}, "ExecutorRegisteredMessage": &v0.ExecutorRegisteredMessage{},
	"RunTaskMessage": &wire.RunTask{}, "StatusUpdateAcknowledgementMessage": &wire.AcknowledgeStatusUpdate{},
	"ShutdownExecutorMessage": &wire.ShutdownExecutor{},
	"RegisterSlaveMessage":    &wire.RegisterAgent{}, "SlaveRegisteredMessage": &wire.AgentRegistered{},
	"UpdateSlaveMessage": &wire.UpdateAgent{}, "PingSlaveMessage": &wire.PingAgent{}, "PongSlaveMessage": &wire.PongAgent{},
	"ShutdownFrameworkMessage": &wire.ShutdownFramework{}, "UpdateFrameworkMessage": &wire.UpdateFramework{},
}

func (r *recording) decode(m libprocesstest.Message) proto.Message {
	r.t.Helper()
	kind := kinds[m.Name[strings.LastIndex(m.Name, ".")+1:]]
	if kind == nil {
		r.t.Fatalf("an unexpected %s: %q", m.Name, m.Body)
	}
	message := kind.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(m.Body, message); err != nil {
		r.t.Fatal(err)
	}
	return message
}

// say sends a message of the framework. The first ones are sent byte for byte.
func (r *recording) say(m libprocesstest.Message, to string) {
	r.t.Helper()
	id, _, _ := strings.Cut(m.From, "@")
	peer := r.peers[id]
	if peer == nil {
		if m.To == "slave(1)" {
			if _, err := os.ReadFile(r.up); err != nil { // waits until the program is running
				r.t.Fatal(err)
			}
		}
		peer = &recordedPeer{Scheduler: libprocesstest.New(r.t, to, id)}
		r.peers[id] = peer
	}
	if len(r.known) == 0 {
		peer.Say(m.To, m.Name, id, m.Body)
		return
	}
	message := r.decode(m)
	r.translate(message.ProtoReflect())
	if call, ok := message.(*schedulerv1.Call); ok {
		for _, operation := range call.GetAccept().GetOperations() {
			for _, task := range operation.GetLaunch().GetTaskInfos() {
				task.Executor.Command.Value = new("echo up > " + r.up + "; exec sleep 1000")
			}
		}
	}
	body, err := proto.Marshal(message)
	if err != nil {
		r.t.Fatal(err)
	}
	peer.Say(m.To, m.Name, id, body)
}

// translate replaces recorded IDs by current ones.
func (r *recording) translate(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsList() && f.Message() != nil:
			for i := range v.List().Len() {
				r.translate(v.List().Get(i).Message())
			}
		case f.Message() != nil:
			r.translate(v.Message())
		case f.Kind() == protoreflect.StringKind && !f.IsList():
			if here, known := r.known[v.String()]; known {
				m.Set(f, protoreflect.ValueOfString(here))
			}
		}
		return true
	})
}

// hear waits for a message to the framework, and compares it.
func (r *recording) hear(m libprocesstest.Message) {
	r.t.Helper()
	then := r.decode(m)
	now := r.await(r.peers[m.To], m.Name, subject(then))
	switch then := then.(type) {
	case *wire.AgentRegistered:
		r.known[then.AgentId.GetValue()] = now.(*wire.AgentRegistered).AgentId.GetValue()
	case *v0.FrameworkRegisteredMessage:
		r.known[then.FrameworkId.GetValue()] = now.(*v0.FrameworkRegisteredMessage).FrameworkId.GetValue()
	case *v0.ResourceOffersMessage:
		was, is := then.Offers[0], now.(*v0.ResourceOffersMessage).Offers[0]
		r.known[was.Id.GetValue()], r.known[was.AgentId.GetValue()] = is.Id.GetValue(), is.AgentId.GetValue()
		if r.batches++; r.batches > 1 {
			// Returned resources are offered immediately here, instead of together after a second.
			was.Resources, is.Resources = nil, nil
		}
	}
	if want, got := r.plain(then), r.plain(now); got != want {
		r.t.Errorf("%s\n got %s\nwant %s", m.Name, got, want)
	}
}

// subject distinguishes messages of the same type whose order may differ, because they are about different tasks.
func subject(m proto.Message) string {
	switch m := m.(type) {
	case *wire.ForwardStatusUpdate:
		return string(m.Update.Uuid)
	case *wire.AcknowledgeStatusUpdate:
		return string(m.Uuid)
	case *wire.RunTask:
		return m.Task.TaskId.GetValue()
	}
	return ""
}

// await returns the first message with that name and subject.
func (r *recording) await(peer *recordedPeer, name, about string) proto.Message {
	r.t.Helper()
	for i := 0; ; i++ {
		if i == len(peer.waiting) {
			peer.waiting = append(peer.waiting, peer.Next())
		}
		if peer.waiting[i].Name != name {
			continue
		}
		if message := r.decode(peer.waiting[i]); subject(message) == about {
			peer.waiting = slices.Delete(peer.waiting, i, i+1)
			return message
		}
	}
}

var anyValue = []struct {
	pattern *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}(-[SO]?\d+)?`), "ID"},
	{regexp.MustCompile(`timestamp:[0-9.e+]+`), "timestamp:T"},
	{regexp.MustCompile(` *executor_pid:\d+`), ""},
	{regexp.MustCompile(`port:\d+`), "port:P"},
	{regexp.MustCompile(`(master|slave\(1\)|scheduler-ID)@[0-9.]+:\d+`), "PID"},
	{regexp.MustCompile(`/(slave|agent)\(1\)`), "/AGENT"},
	{regexp.MustCompile(`localhost`), "127.0.0.1"},
	{regexp.MustCompile(`protocol:IPv4 +`), ""}, // the default value
	{regexp.MustCompile(`command:\{value:"[^"]*"\}`), "command:C"},
	{regexp.MustCompile(` +`), " "},
}

// plain returns a message without IDs, times and addresses, and without fields that only masters and agents use.
func (r *recording) plain(m proto.Message) string {
	switch m := m.(type) {
	case *wire.ForwardStatusUpdate:
		m.Update.LatestState = nil
	case *wire.RunTask:
		m.Pid = nil
		m.LaunchedNanos = nil // an additional field that Mesos' agents ignore
	case *v0.ExecutorRegisteredMessage:
		m.AgentInfo.ProtoReflect().SetUnknown(nil) // checkpoint, which is always true for agents
	}
	sortResources(m.ProtoReflect())
	text := prototext.MarshalOptions{EmitUnknown: true}.Format(m)
	for _, any := range anyValue {
		text = any.pattern.ReplaceAllString(text, any.instead)
	}
	return text
}

// sortResources sorts resources, whose order doesn't matter.
func sortResources(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil:
		case !f.IsList():
			sortResources(v.Message())
		default:
			var list []*mesos.Resource
			for i := range v.List().Len() {
				sortResources(v.List().Get(i).Message())
				if resource, ok := v.List().Get(i).Message().Interface().(*mesos.Resource); ok {
					list = append(list, resource)
				}
			}
			slices.SortFunc(list, func(a, b *mesos.Resource) int { return strings.Compare(a.GetName(), b.GetName()) })
			for i, resource := range list {
				v.List().Set(i, protoreflect.ValueOfMessage(resource.ProtoReflect()))
			}
		}
		return true
	})
}
