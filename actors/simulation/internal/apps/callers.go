package apps

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/simulation"
)

// sentBy returns a request as the gateway sends it for a user with these levels.
func sentBy(principal string, levels map[string]rights.Level, request actors.Message) actors.Message {
	message := proto.Clone(request).ProtoReflect()
	caller := &local.Caller{Principal: principal, Rights: rights.Levels(levels)}
	message.Set(message.Descriptor().Fields().ByName("caller"), protoreflect.ValueOfMessage(caller.ProtoReflect()))
	return message.Interface()
}

const (
	outsiderKind  actors.Kind = "outsider"
	outsiderPause             = 30 * time.Second
	// viewedGroup is the only group with apps that the outsider may view.
	viewedGroup = "/shop"
)

// outsider is a deployer of a group without apps. It sends the same requests as the admin, and all of them must be refused.
type outsider struct {
	*Client
	asked actors.Message
}

// Receive implements actors.Actor.
func (o *outsider) Receive(ctx actors.Context, msg actors.Message) {
	send := func(request actors.Message) {
		o.asked = request
		levels := map[string]rights.Level{"/other": rights.Deployer, viewedGroup: rights.Viewer}
		ctx.Send(actors.PID{Name: SchedulerName, Address: ctx.Self().Address}, sentBy("outsider", levels, request))
	}
	switch msg := msg.(type) {
	case *local.Started:
	case *simulation.WorkloadDue:
		if !o.resting {
			send(&pb.FindApps{})
		}
		return
	case *pb.AppsFound:
		for _, status := range msg.Apps {
			if id := status.App.GetId(); !strings.HasPrefix(id, viewedGroup+"/") {
				o.fail("permissions", "a viewer of %s sees %s", viewedGroup, id)
			}
		}
		request := o.draw().message
		if kill, ok := request.(*pb.KillTasks); ok && kill.AppId == "" { // A task that has ended belongs to no group.
			kill.AppId = appOf(kill.TaskIds[0])
		}
		send(request)
		return
	case *pb.Refused:
		_, cancels := o.asked.(*pb.CancelDeployment) // It may have finished.
		if !slices.Contains([]int32{forbidden, unavailable}, msg.Status) && !(cancels && msg.Status == notFound) {
			o.fail("permissions", "%v was handled without permission, and then rejected: %v", o.asked, msg)
		}
	default:
		o.fail("permissions", "%v was accepted without permission", o.asked)
	}
	ctx.After(time.Duration(o.Dice.Float64()*2*float64(outsiderPause)), &simulation.WorkloadDue{})
}
