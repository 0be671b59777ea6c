package engine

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
		counts = append(counts, Count{f, c.Storm.Counts[f]})
	}
	return counts
}

// Progress returns the current progress of the run.
func (c *Cluster) Progress() Progress {
	p := Progress{
		Elapsed: c.World.Elapsed(), Total: c.Options.Storm + c.Options.Calm, Events: c.World.Events(), Calm: c.Storm.Over,
	}
	for _, n := range c.Storm.Counts {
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
	c.Storm.next()
	wait := func(d time.Duration) error { return c.pass(ctx, d, tell) }
	if err := wait(c.Options.Storm); err != nil {
		return err
	}
	c.Storm.calm()
	for _, hooks := range c.hooks {
		if hooks.Calm != nil {
			hooks.Calm()
		}
	}
	return c.finish(wait)
}

// finish executes the calm and the final checks.
func (c *Cluster) finish(wait func(time.Duration) error) error {
	c.calmEnd = c.World.Now().Add(c.Options.Calm)
	var late []Scenario
	for _, scenario := range c.scenarios {
		if !scenario.endsEarly {
			late = append(late, scenario)
		} else if err := scenario.Check(wait); err != nil {
			return err
		}
	}
	if len(late) > 0 || len(c.scenarios) == 0 {
		if err := wait(c.CalmLeft()); err != nil {
			return err
		}
	}
	if err := c.World.Finish(); err != nil {
		return err
	}
	for _, scenario := range late {
		if err := scenario.Check(wait); err != nil {
			return err
		}
	}
	return c.satisfied()
}

// CalmLeft returns the time until the calm ends, which is negative after its end. It must not be called during the storm.
func (c *Cluster) CalmLeft() time.Duration { return c.calmEnd.Sub(c.World.Now()) }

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

// Violation returns the error of a check that fails now.
func (c *Cluster) Violation(checker, format string, args ...any) error {
	return &checks.Violation{Checker: checker, Time: c.World.Now(), What: fmt.Sprintf(format, args...)}
}

// Fail ends the run with a violation.
func (c *Cluster) Fail(checker, format string, args ...any) {
	c.World.Fail(c.Violation(checker, format, args...))
}
