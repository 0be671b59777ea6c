package marathon

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// eventTo returns an event as the client at this address may view it; nil: it is hidden. An event that names no app or
// group is hidden from clients that don't see all groups.
func eventTo(who rights.Set, event *pb.Event, address string) *pb.Event {
	sees := func(id string) bool { return who.Level(appid.Parent(id)) >= rights.Viewer }
	pod, _ := strings.CutPrefix(event.GetUri(), "/v2/pods")
	visible := false
	switch app := cmp.Or(event.GetAppId(), event.GetRunSpecId(), event.GetAppDefinition().GetId()); {
	case sees("/"), strings.HasPrefix(event.GetEventType(), "scheduler_"):
		visible = true
	case app != "":
		visible = sees(app)
	case event.GroupId != nil:
		visible = who.Level(event.GetGroupId()) >= rights.Viewer
	case strings.HasPrefix(event.GetEventType(), "pod_"):
		visible = pod != event.GetUri() && sees(appid.Absolute(pod))
	case event.Plan != nil:
		event = proto.CloneOf(event)
		for _, step := range append([]*pb.Step{cmp.Or(event.CurrentStep, &pb.Step{})}, event.Plan.Steps...) {
			step.Actions = slices.DeleteFunc(step.Actions, func(action *pb.Action) bool { return !sees(cmp.Or(action.GetApp(), action.GetPod())) })
			visible = visible || len(step.Actions) > 0
		}
	default:
		visible = event.GetRemoteAddress() == address
	}
	if !visible {
		return nil
	}
	return event
}
