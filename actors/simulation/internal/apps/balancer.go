package apps

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/simulation"
)

const (
	balancerKind actors.Kind = "balancer"
	// routedID is the app with a domain.
	routedID = "/shop/api"
	// routesWait is how long the balancer's requests wait for changes.
	routesWait = 2 * time.Second
	// withdrawalTimeout is how long Marathon waits for balancers before it kills a task.
	withdrawalTimeout = 20 * time.Second
)

// polling describes the balancer's requests as the scheduler receives them, by the clock of its node.
type polling struct {
	last        time.Time
	steadySince time.Time // end of the last gap, as after a freeze, a slow write or a change of the clock
}

func (p *polling) hasGap(now time.Time) bool { return now.Sub(p.last).Abs() > routesWait+time.Second }

func (p *polling) received(now time.Time) {
	if p.hasGap(now) {
		p.steadySince = now
	}
	p.last = now
}

// balancer fetches the routes from one life of the scheduler, and confirms them at once.
type balancer struct{ *Client }

// Receive implements actors.Actor.
func (b balancer) Receive(ctx actors.Context, msg actors.Message) {
	next := &pb.FetchRoutes{Balancer: &pb.Balancer{Host: "balancer", HttpPort: 80}, Wait: durationpb.New(routesWait)}
	switch msg := msg.(type) {
	case *local.Started, *pb.Refused:
		b.backends = nil
		ctx.After(time.Second, &simulation.WorkloadDue{})
		return
	case *pb.RoutesFetched:
		if next.Term, next.Number = msg.Term, msg.Number; msg.Complete {
			b.backends = nil
		}
		for _, route := range msg.Routes {
			if b.backends = nil; len(route.Domains) > 0 {
				b.backends = route.Domains[0].Backends
			}
		}
	}
	ctx.Send(actors.PID{Name: SchedulerName, Address: ctx.Self().Address}, next)
}

func backendOf(task *pb.Task) string {
	if task.GetAppId() != routedID || len(task.GetPorts()) == 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d", task.GetHost(), task.Ports[0])
}

// checkWithdrawn checks that a running task is killed only after it has left the routes. Marathon may give up waiting for a
// balancer whose requests had a gap.
func (t *tape) checkWithdrawn(task *pb.Task) {
	runs := task.GetState() == mesos.TaskState_TASK_RUNNING.String() && t.running[task.GetId()] // The stored state can be older.
	steady := !t.polling.hasGap(t.now) && t.now.Sub(t.polling.steadySince) > withdrawalTimeout
	if runs && steady && slices.Contains(t.backends, backendOf(task)) {
		t.fail("routes", "%s is killed while the load balancer sends requests to it", task.GetId())
	}
}

// judgeRoutes checks that the balancer uses exactly the instances of a complete app.
func (c *Client) judgeRoutes(status *pb.AppStatus) {
	if status.App.GetId() != routedID || len(status.Deployments) > 0 {
		return
	}
	var wanted []string
	for _, task := range status.Tasks {
		if task.GetState() == mesos.TaskState_TASK_RUNNING.String() {
			wanted = append(wanted, backendOf(task))
		}
	}
	if slices.Sort(wanted); len(wanted) > 0 && !slices.Equal(wanted, slices.Sorted(slices.Values(c.backends))) {
		c.fail("routes", "the load balancer sends the requests for %s to %v, but it runs at %v", routedID, c.backends, wanted)
	}
}
