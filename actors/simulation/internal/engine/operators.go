package engine

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/local"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// operators sends the operators' calls to the leading master and receives the responses. The storm selects the calls
// (faults_operators.go).
type operators struct {
	cluster *Cluster
	node    *simulation.Node
	calls   int
	waiting map[string]func(*local.CallAnswered) // by the name of the waiting actor
}

// callerKind makes one call, and waits for its response like a gateway does for its client.
const callerKind actors.Kind = "operator-call"

// principal is the principal of all operators.
const principal = "operator"

func (c *Cluster) addOperators() *operators {
	o := &operators{cluster: c, waiting: map[string]func(*local.CallAnswered){}}
	o.node = c.World.AddNode(address(220, 0, 80), map[actors.Kind]actors.Spec{
		callerKind: actors.SpecOf(actors.Restart, func(call *local.HandleOperatorCall) *caller { return &caller{o, call} }),
	})
	o.node.Boot(func(*simulation.Node) {})
	return o
}

// call makes a call. Without a leader or a response, it calls then with status 0. The master may still have processed
// the call.
func (o *operators) call(call *masterv1.Call, then func(*local.CallAnswered)) {
	o.request(call, false, then)
}

// request is like call. With ignoreLimits, a drain doesn't wait for the members of sets.
func (o *operators) request(call *masterv1.Call, ignoreLimits bool, then func(*local.CallAnswered)) {
	o.calls++
	name := fmt.Sprintf("call-%d", o.calls)
	o.waiting[name] = then
	o.node.Spawn(name, callerKind, &local.HandleOperatorCall{Call: call, Principal: principal, IgnoreDisruptionLimit: ignoreLimits})
}

// Operators retry necessary calls at this interval, and give up after this many rejections.
const (
	repeatAfter = 10 * time.Second
	repeats     = 60
)

// insist retries a call until the master has executed it, or responds that it is unnecessary.
func (o *operators) insist(call *masterv1.Call, then func()) { o.insistFor(repeats, call, then) }

// insistFor gives up when the master has rejected the call this many times. Missing responses don't count, since there
// will be a leader later.
func (o *operators) insistFor(times int, call *masterv1.Call, then func()) {
	o.call(call, func(answer *local.CallAnswered) {
		switch {
		case answered(answer):
			then()
		case answer.GetMessage() == "Agent is not deactivated":
			// Or not yet: the previous call may still be in transit.
			if times > 2 {
				o.cluster.World.After(repeatAfter, func() { o.insistFor(2, call, then) })
			}
		// The drain of an unreachable agent ends only when it returns, which can take longer than the faults.
		case answer.GetStatus() == 0, answer.GetMessage() == "Agent is still in the DRAINING state":
			o.cluster.World.After(repeatAfter, func() { o.insistFor(times, call, then) })
		case times > 1:
			o.cluster.World.After(repeatAfter, func() { o.insistFor(times-1, call, then) })
		}
	})
}

func answered(answer *local.CallAnswered) bool {
	return answer.GetStatus() == 200 || answer.GetStatus() == 202
}

// caller makes one call.
type caller struct {
	operators *operators
	call      *local.HandleOperatorCall
}

// patience is the timeout for a response, regardless of the master's state.
const patience = 30 * time.Second

// Receive implements actors.Actor.
func (c *caller) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		leader := c.operators.cluster.Leader()
		if leader == nil {
			c.end(ctx, &local.CallAnswered{})
			return
		}
		ctx.Send(actors.PID{Name: coordination.MasterName, Address: leader.Address()}, c.call)
		ctx.After(patience, &emptypb.Empty{})
	case *local.CallAnswered:
		c.end(ctx, msg)
	case *emptypb.Empty:
		c.end(ctx, &local.CallAnswered{})
	}
}

func (c *caller) end(ctx actors.Context, answer *local.CallAnswered) {
	name := ctx.Self().Name
	then := c.operators.waiting[name]
	if then == nil {
		return // only the first response counts
	}
	delete(c.operators.waiting, name)
	ctx.Stop(ctx.Self())
	then(answer)
}
