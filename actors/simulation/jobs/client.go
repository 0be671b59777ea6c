package jobs

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/simulation"
)

// Client represents all clients of a Chronos instance, and knows the expected jobs. It is a simulation.Checker.
type Client struct {
	// Clock returns the true time, which never jumps.
	Clock func() time.Time
	// Dice determine the requests.
	Dice *actors.Dice

	history    History
	names      []string // of all jobs requested so far
	resting    bool
	misled     time.Time          // last time at which the scheduler's clock was wrong
	launches   map[string]*launch // by task ID
	containers map[string]*process
	starts     map[string]int // of agents, by address
	err        error
}

// recovery is the time after a fault during which jobs can be late. An unreachable agent usually returns within a
// minute or two. If an operator takes its machine out of service instead, a master that became the leader in the
// meantime waits ten minutes before it gives up the agent's tasks. Failed runs are retried after a minute.
const recovery = 12 * time.Minute

// NewClient returns a client without jobs.
func NewClient() *Client {
	return &Client{
		history:  History{Jobs: map[string]*Job{}, Recovery: recovery},
		launches: map[string]*launch{}, containers: map[string]*process{}, starts: map[string]int{},
	}
}

// Rest stops new requests. Existing jobs continue.
func (c *Client) Rest() { c.resting = true }

// Trouble reports that there is a fault now, or was within the last second.
func (c *Client) Trouble() {
	now := c.Clock()
	if n := len(c.history.Troubles); n > 0 && now.Sub(c.history.Troubles[n-1].Until) <= time.Second {
		c.history.Troubles[n-1].Until = now
		return
	}
	c.history.Troubles = append(c.history.Troubles, Span{now, now})
}

// Err implements simulation.Checker.
func (c *Client) Err() error { return c.err }

// Finish implements simulation.Checker.
func (c *Client) Finish(now time.Time) error {
	if broken := c.history.Judge(now); len(broken) > 0 {
		c.err = &checks.Violation{Checker: "jobs", Time: now, What: fmt.Sprintf("%s (first of %d violations)", broken[0], len(broken))}
	}
	return c.err
}

// callerKind is the kind of actors that send requests on the scheduler's node.
const callerKind actors.Kind = "caller"

// callers is the number of concurrent clients.
const callers = 3

// Kinds returns the client's actors, for the scheduler's node.
func (c *Client) Kinds() map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{
		callerKind: {OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return &caller{Client: c} }},
	}
}

// Spawner is implemented by nodes.
type Spawner interface {
	Spawn(name string, kind actors.Kind, config actors.Message) actors.PID
}

// Spawn starts the callers for one life of the scheduler, whose actor must have the name SchedulerName.
func (c *Client) Spawn(node Spawner) {
	for i := range callers {
		node.Spawn(fmt.Sprintf("caller-%d", i), callerKind, nil)
	}
}

// SchedulerName is the name of the scheduler's actor.
const SchedulerName = "framework"

// caller sends requests to one life of the scheduler, one at a time.
type caller struct {
	*Client
	job *Job // the last requested job; nil after a request without permission
}

// pause is the average time between two requests of a caller.
const pause = 20 * time.Second

// Receive implements actors.Actor.
func (c *caller) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *simulation.WorkloadDue:
		if !c.resting {
			c.ask(ctx)
		}
		return
	case *pb.Done:
		if c.job == nil {
			c.err = &checks.Violation{Checker: "permissions", Time: c.Clock(), What: "a viewer has deleted a job"}
		} else if c.job.Acknowledged.IsZero() {
			c.job.Acknowledged = c.Clock()
		}
	case *pb.Refused: // The job may exist because of an earlier request.
	case *local.Started:
	default:
		return
	}
	ctx.After(time.Duration(c.Dice.Float64()*2*float64(pause)), &simulation.WorkloadDue{})
}

// Dice return a number in [0, n).
type Dice interface{ Intn(n int) int }

// Draw creates a random job similar to those of Jepsen, but more often with only a few runs. Each run is shorter than
// the interval.
func Draw(dice Dice, name string, now time.Time) *Job {
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	j := &Job{
		Name: name, Start: now.Add(10 * time.Second).UTC().Truncate(time.Millisecond), Count: 1 + dice.Intn(1+dice.Intn(99)),
		Duration: seconds(dice.Intn(10)), Epsilon: seconds(10 + dice.Intn(20)),
	}
	j.Interval = j.Duration + j.Epsilon + forgiveness + seconds(1+dice.Intn(30))
	return j
}

// Request returns the API request for the job, with a command that takes Duration. Failed runs are retried
// indefinitely.
func (j *Job) Request(command string) *pb.Job {
	return &pb.Job{
		Name: j.Name, Command: command, Cpus: 0.001, Mem: 1, Disk: 1, Retries: new(int32(1_000_000)),
		Schedule: fmt.Sprintf("R%d/%s/PT%dS", j.Count, j.Start.Format("2006-01-02T15:04:05.000Z"), j.Interval/time.Second),
	}
}

// ask sends a new job or, sometimes, an earlier one again, like tools that apply the same configuration repeatedly.
// Now and then, a viewer tries to delete one.
func (c *caller) ask(ctx actors.Context) {
	scheduler := actors.PID{Name: SchedulerName, Address: ctx.Self().Address}
	if len(c.names) > 0 && c.Dice.Intn(10) == 0 {
		viewer := &local.Caller{Principal: "viewer", Rights: rights.Levels(map[string]rights.Level{"/": rights.Viewer})}
		c.job = nil
		ctx.Send(scheduler, &pb.DeleteJob{Name: c.names[c.Dice.Intn(len(c.names))], Caller: viewer})
		return
	}
	if len(c.names) == 0 || c.Dice.Intn(4) > 0 {
		name := fmt.Sprintf("job-%d", len(c.names))
		c.names = append(c.names, name)
		c.history.Jobs[name] = Draw(c.Dice, name, c.Clock())
		c.job = c.history.Jobs[name]
	} else {
		c.job = c.history.Jobs[c.names[c.Dice.Intn(len(c.names))]]
	}
	ctx.Send(scheduler, &pb.PutJob{Job: c.job.Request(fmt.Sprintf("sleep %d", c.job.Duration/time.Second))})
}
