package agent

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/wire"
)

// emptyMessage returns a message whose submessages are empty up to the given depth, and whose lists have one element.
// Such messages reach all code that assumes the presence of a field.
func emptyMessage(typ protoreflect.MessageType, depth int) proto.Message {
	msg := typ.New()
	fields := typ.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if depth == 0 || field.IsMap() || field.Message() == nil {
			continue
		}
		inner, err := protoregistry.GlobalTypes.FindMessageByName(field.Message().FullName())
		if err != nil {
			continue
		}
		value := protoreflect.ValueOfMessage(emptyMessage(inner, depth-1).ProtoReflect())
		if field.IsList() {
			msg.Mutable(field).List().Append(value)
		} else {
			msg.Set(field, value)
		}
	}
	return msg.Interface()
}

// identify sets IDs in a message to known ones, so that it isn't rejected because of them.
func identify(msg protoreflect.Message) {
	msg.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.IsMap() || field.Message() == nil:
		case field.IsList():
			for i := range value.List().Len() {
				identify(value.List().Get(i).Message())
			}
		default:
			id := map[protoreflect.FullName]string{
				"mesos.v1.FrameworkID": "f1", "mesos.v1.ExecutorID": "t1", "mesos.v1.TaskID": "t1", "mesos.v1.AgentID": "S0",
				"mesos.v1.ContainerID": "00000000-0000-4000-8000-000000000003",
			}[field.Message().FullName()]
			inner := value.Message()
			if f := inner.Descriptor().Fields().ByName("value"); id != "" && f != nil {
				inner.Set(f, protoreflect.ValueOfString(id))
				return true
			}
			identify(inner)
		}
		return true
	})
}

// No message from a master, executor or gateway causes a panic in any phase: neither an empty one, nor one with empty
// submessages, nor one with known IDs and no other data.
func TestInvalidMessages(t *testing.T) {
	hosttest.Long(t)
	var types []protoreflect.MessageType
	protoregistry.GlobalTypes.RangeMessages(func(typ protoreflect.MessageType) bool {
		switch typ.Descriptor().ParentFile().Package() {
		case "troupe.wire", "troupe.local", "mesos.v1.executor":
			types = append(types, typ)
		}
		return true
	})
	phases := map[string]func(*world){
		"before start":  func(*world) {},
		"recovering":    func(w *world) { w.settle(w.rt.Start()) },
		"not connected": func(w *world) { w.start() },
		"registered":    func(w *world) { w.start(); w.register() },
		"running a task": func(w *world) {
			w.start()
			w.register()
			w.receive(masterPID, emptyRun())
			w.receive(w.latest, &executorv1.Call{Type: executorv1.Call_SUBSCRIBE.Enum(), FrameworkId: frameworkID("f1"),
				ExecutorId: executorID("t1"), Subscribe: &executorv1.Call_Subscribe{}})
		},
	}
	for name, prepare := range phases {
		for _, typ := range types {
			for depth := range 4 {
				for _, identified := range []bool{false, true} {
					msg := emptyMessage(typ, depth)
					if identified {
						identify(msg.ProtoReflect())
					}
					w := newWorld("", false)
					prepare(w)
					func() {
						defer func() {
							if p := recover(); p != nil {
								t.Errorf("%s: %T (depth %d, identified %t): panic: %v", name, msg, depth, identified, p)
							}
						}()
						for _, from := range []actors.PID{masterPID, w.latest, localPID("gateway"), {}} {
							w.receive(from, msg)
						}
					}()
				}
			}
		}
	}
}

func emptyRun() *wire.RunTask {
	run := emptyMessage((&wire.RunTask{}).ProtoReflect().Type(), 1).(*wire.RunTask)
	run.Framework.Id, run.Framework.Checkpoint = frameworkID("f1"), proto.Bool(true)
	run.Task.TaskId, run.Task.AgentId = taskID("t1"), &mesos.AgentID{Value: proto.String("S0")}
	run.Task.Command = &mesos.CommandInfo{Value: proto.String("true")}
	run.ResourceVersionUuids = nil
	return run
}
