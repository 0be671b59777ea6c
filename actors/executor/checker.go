package executor

import (
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// checker checks a task periodically. The interval starts after each result, so only one check runs at a time. The
// judge evaluates the results.
type checker struct {
	id                       uint64
	task                     *task
	probe                    *local.RunCheck // only the method of checking; nil for an unknown type
	delay, interval, timeout time.Duration
	startInterval            time.Duration // the longest pause while the task starts; 0: the interval
	judge                    judge

	timer   actors.Timer
	looking bool
}

// judge evaluates a result; nil means that the check timed out or could not be performed.
type judge interface {
	result(ctx actors.Context, e *Executor, t *task, result *mesos.CheckStatusInfo, completed *local.CheckCompleted)
	// starts returns since when the task has been starting, as long as failures don't count; zero if they count.
	starts(now time.Time) time.Time
}

var _ = image.Types(&check{}, &healthCheck{})

// startCheckers starts the checks of a running task. Those of a recovered task continue immediately. It ignores checks of
// an unknown type, which the master rejects anyway.
func (e *Executor) startCheckers(ctx actors.Context, t *task, recovered bool) {
	var list []*checker
	if info := t.info.GetCheck(); info != nil {
		list = append(list, newCheck(t, info))
	}
	if info := t.info.GetHealthCheck(); info != nil {
		list = append(list, newHealthCheck(ctx, t, info))
	}
	for _, c := range list {
		if c.probe == nil {
			ctx.Log().Error().Str("task", t.id()).Msg("running a task without its check, which has an unknown type")
			continue
		}
		if recovered {
			c.delay = 0
		}
		e.lastChecker++
		c.id = e.lastChecker
		e.checkers = append(e.checkers, c)
		c.schedule(ctx, c.delay)
	}
}

func (c *checker) schedule(ctx actors.Context, after time.Duration) {
	c.timer = ctx.After(after, &local.ProbeDue{Checker: c.id})
}

// checkerOf returns the checker with this number, which its timers and checks contain; nil if it was stopped.
func (e *Executor) checkerOf(id uint64) *checker {
	return ordered.First(e.checkers, func(c *checker) bool { return c.id == id })
}

// stopCheckers stops the checks of a task. Pending results are ignored.
func (e *Executor) stopCheckers(ctx actors.Context, t *task) {
	e.checkers = slices.DeleteFunc(e.checkers, func(c *checker) bool {
		if c.task == t {
			ctx.Cancel(c.timer)
		}
		return c.task == t
	})
}

func (e *Executor) probeDue(ctx actors.Context, msg *local.ProbeDue) {
	c := e.checkerOf(msg.GetChecker())
	if c == nil {
		return
	}
	c.looking = true
	order := &local.RunCheck{
		Correlation: c.id, ContainerId: c.task.container, TimeoutNanos: int64(c.timeout),
		Sandbox: c.task.sandbox, User: e.user(c.task.info), Probe: c.probe.Probe,
	}
	if command := c.probe.GetCommand(); command != nil {
		// It runs in the task's container. Its own variables override those of the task.
		var env environment
		env.add(c.task.environment)
		env.add(command.GetEnvironment())
		order.Environment = env.proto()
	}
	ctx.Send(e.checks, order)
}

func (e *Executor) checkCompleted(ctx actors.Context, msg *local.CheckCompleted) {
	c := e.checkerOf(msg.GetCorrelation())
	if c == nil || !c.looking {
		return
	}
	c.looking = false
	if msg.GetPostponed() {
		ctx.Log().Warn().Str("task", c.task.id()).Str("error", msg.GetError()).Msg("postponed a check")
		c.schedule(ctx, max(c.interval, time.Second))
		return
	}
	var result *mesos.CheckStatusInfo
	if !msg.GetTimedOut() && msg.GetError() == "" {
		result = c.resultOf(msg)
	}
	if result == nil {
		ctx.Log().Warn().Str("task", c.task.id()).Bool("timeout", msg.GetTimedOut()).Str("error", msg.GetError()).
			Str("detail", msg.GetMessage()).Msg("a check has no result")
	}
	if health, ok := c.judge.(*healthCheck); ok && msg.ImageSettings != nil {
		health.useRetries(c, msg.ImageSettings)
	}
	c.judge.result(ctx, e, c.task, result, msg)
	if e.checkerOf(msg.GetCorrelation()) == c { // The result did not kill the task.
		c.schedule(ctx, c.pause(ctx))
	}
}

// pause returns the time until the next check.
func (c *checker) pause(ctx actors.Context) time.Duration {
	began := c.judge.starts(ctx.Now())
	if began.IsZero() {
		return c.interval
	}
	elapsed, longest := ctx.Now().Sub(began), c.interval
	if c.startInterval > 0 {
		longest = min(longest, c.startInterval)
	}
	if c.probe.GetCommand() == nil {
		return min(longest, max(elapsed, shortestConnectionPause))
	}
	return actors.StartPause(elapsed, longest)
}

// shortestConnectionPause applies to HTTP and TCP checks of a starting task. They are much cheaper than commands, and
// each step of a rolling update waits for them.
const shortestConnectionPause = 10 * time.Millisecond

// seconds converts a user's value to a valid duration for a timer.
func seconds(s float64) time.Duration {
	switch {
	case !(s > 0): // includes NaN
		return 0
	case s > math.MaxInt64/float64(time.Second):
		return math.MaxInt64
	}
	return time.Duration(s * float64(time.Second))
}

// check reports changed results to the framework. It never kills the task.
type check struct {
	empty, previous *mesos.CheckStatusInfo
}

func newCheck(t *task, info *mesos.CheckInfo) *checker {
	empty := emptyCheckStatus(info)
	c := &check{empty: empty, previous: empty}
	if status := t.last.GetCheckStatus(); status != nil {
		c.previous = status
	}
	return &checker{
		task: t, judge: c, probe: checkProbe(info),
		delay: seconds(info.GetDelaySeconds()), interval: seconds(info.GetIntervalSeconds()), timeout: seconds(info.GetTimeoutSeconds()),
	}
}

func (c *check) starts(time.Time) time.Time { return time.Time{} }

func (c *check) result(ctx actors.Context, e *Executor, t *task, result *mesos.CheckStatusInfo, _ *local.CheckCompleted) {
	if result == nil {
		result = c.empty
	}
	if proto.Equal(result, c.previous) {
		return
	}
	c.previous = result
	e.update(ctx, nextStatus(ctx, t, mesos.TaskStatus_REASON_TASK_CHECK_STATUS_UPDATED, func(status *mesos.TaskStatus) {
		status.CheckStatus = result
	}))
}
