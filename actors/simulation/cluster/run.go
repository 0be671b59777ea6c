package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/simulation/checks"
)

// Progress is the progress of a run.
type Progress struct {
	// Elapsed and Total are in virtual time.
	Elapsed, Total time.Duration
	Events, Faults uint64
	Calm           bool
}

// Count is the number of faults of one kind.
type Count struct {
	Fault Fault
	N     uint64
}

// Faults returns the number of faults so far, by kind.
func (c *Cluster) Faults() []Count {
	var counts []Count
	for _, f := range c.Options.Faults.list() {
		counts = append(counts, Count{f, c.storm.counts[f]})
	}
	return counts
}

// Progress returns the current progress of the run.
func (c *Cluster) Progress() Progress {
	p := Progress{
		Elapsed: c.World.Elapsed(), Total: c.Options.Storm + c.Options.Calm, Events: c.World.Events(), Calm: c.storm.over,
	}
	for _, n := range c.storm.counts {
		p.Faults += n
	}
	return p
}

// slice is the virtual time between two progress reports and checks for cancellation.
const slice = time.Second

// Run executes the storm, the calm and the final checks. It returns the first violation, or an error if ctx is
// canceled. Run frequently calls tell, which may be nil.
func (c *Cluster) Run(ctx context.Context, tell func(Progress)) error {
	there := c.Options
	there.Frameworks = len(c.frameworks)
	if err := there.validateFaults(); err != nil {
		return err
	}
	c.storm.next()
	if err := c.pass(ctx, c.Options.Storm, tell); err != nil {
		return err
	}
	c.storm.calm()
	if c.rollouts != nil {
		return c.rollouts.finish(ctx, tell)
	}
	if c.revisions != nil {
		return c.passUntil(ctx, c.revisions.finish, tell)
	}
	if c.apps != nil {
		c.apps.Rest()
	}
	if c.jobs != nil {
		c.jobs.Rest()
	}
	if c.volumes != nil {
		c.volumes.resting = true
	}
	if err := c.pass(ctx, c.Options.Calm, tell); err != nil {
		return err
	}
	if c.operations != nil {
		c.operations.finish()
	}
	if err := c.World.Finish(); err != nil {
		return err
	}
	if c.volumes != nil {
		return c.volumes.finish()
	}
	if c.memberApp != nil {
		return c.memberApp.finish()
	}
	if c.alerts != nil {
		return c.alerts.finish(ctx)
	}
	if c.snapshotter != nil {
		return c.snapshotter.finish()
	}
	return c.satisfied()
}

// satisfied returns an error that lists the unreached goals of frameworks.
func (c *Cluster) satisfied() error {
	var missing []string
	for _, w := range c.Workloads() {
		missing = append(missing, w.Missing()...)
	}
	if len(missing) > 0 {
		return fmt.Errorf("%v after the last fault, %d requirements of frameworks are not met: %s", c.Options.Calm, len(missing), strings.Join(missing, "; "))
	}
	return nil
}

// passUntil ends the calm as soon as a check passes, which it repeats each minute.
func (c *Cluster) passUntil(ctx context.Context, check func() error, tell func(Progress)) error {
	for left := c.Options.Calm; ; left -= time.Minute {
		if err := c.pass(ctx, min(left, time.Minute), tell); err != nil {
			return err
		}
		if err := check(); err == nil || left <= time.Minute {
			return err
		}
	}
}

func (c *Cluster) pass(ctx context.Context, d time.Duration, tell func(Progress)) error {
	for end := c.World.Now().Add(d); c.World.Now().Before(end); {
		if ctx.Err() != nil {
			return fmt.Errorf("the run was interrupted: %w", context.Cause(ctx))
		}
		if err := c.World.RunFor(min(slice, end.Sub(c.World.Now()))); err != nil {
			return err
		}
		if tell != nil {
			tell(c.Progress())
		}
	}
	return nil
}

// violation returns the error of a check that fails now.
func (c *Cluster) violation(checker, format string, args ...any) error {
	return &checks.Violation{Checker: checker, Time: c.World.Now(), What: fmt.Sprintf(format, args...)}
}

// fail ends the run with a violation.
func (c *Cluster) fail(checker, format string, args ...any) {
	c.World.Fail(c.violation(checker, format, args...))
}
