package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

// peersOptions make the benchmark peers shorter.
type peersOptions struct {
	instances int
	parts     string
	swarm     bool
}

var standardPeers = peersOptions{instances: 50, parts: "submit,crash,scale,empty,idle,update,tasks", swarm: true}

const (
	troupeName, formerName, swarmName = "Troupe", "the former version", "Swarm"
	// stableAfter is longer than no_backoff_after of troupe-marathon, and than the time until daemons release their garbage.
	stableAfter = 11 * time.Second
	// idlePerInstance gives 30 s for the standard number of instances.
	idlePerInstance = 600 * time.Millisecond
)

// A contender is a cluster manager on its own machine.
type contender struct {
	name string
	*companion
	results map[string][]stepResult // by row
}

// contest runs the same steps on all contenders. The first one is the measured program.
type contest struct {
	*environment
	contenders []*contender
}

// measurePeers compares Troupe with Docker Swarm and with a former version.
func measurePeers(ctx context.Context, e *environment) []report.Measurement {
	if os.Geteuid() != 0 {
		check(errors.New("containers require root"))
	}
	if e.peers.instances < 5 || e.peers.instances > 200 {
		check(fmt.Errorf("flag --instances: expected 5 to 200, got %d", e.peers.instances))
	}
	parts := strings.Split(e.peers.parts, ",")
	for _, part := range parts {
		if !slices.Contains(strings.Split(standardPeers.parts, ","), part) {
			check(fmt.Errorf("flag --parts: expected some of %s, got %q", standardPeers.parts, part))
		}
	}
	c, images := &contest{environment: e}, e.makeImage()
	defer c.add(ctx, troupeName, e.troupe, images)()
	if e.former != "" {
		check(evict(e.former))
		defer c.add(ctx, formerName, must(filepath.Abs(e.former)), images)()
	}
	if e.peers.swarm {
		defer c.add(ctx, swarmName, "", images)()
	}
	var measured, idle []report.Measurement
	if slices.Contains(parts, "empty") {
		idle = c.empty(ctx)
	}
	c.all(step{Action: submitStep}) // A warm-up, which unpacks the image.
	c.all(step{Action: removeStep})
	if slices.Contains(parts, "idle") { // first, because daemons remember the tasks of the other parts
		idle = append(idle, c.idle(ctx)...)
	}
	if slices.Contains(parts, "crash") {
		measured = append(measured, c.crash(ctx)...)
	}
	if slices.Contains(parts, "submit") {
		measured = append(measured, c.submit()...)
	}
	if slices.Contains(parts, "scale") {
		measured = append(measured, c.scale()...)
	}
	if slices.Contains(parts, "update") {
		measured = append(measured, c.update()...)
	}
	if slices.Contains(parts, "tasks") {
		measured = append(measured, c.shortTasks()...)
	}
	return append(measured, idle...)
}

// add starts a contender: a troupe binary, or Swarm if there is none.
func (c *contest) add(ctx context.Context, name, troupe, images string) (stop func()) {
	dir := c.folder("machine")
	machine, stop := startMachine(ctx, machineSettings{Troupe: troupe, Images: images, Dir: dir, Cgroup: "troupe-benchmark-" + filepath.Base(dir)})
	c.contenders = append(c.contenders, &contender{name, machine, map[string][]stepResult{}})
	return stop
}

func (c *contender) begin(s step) { check(c.say(s)) }

func (c *contender) result() (r stepResult) {
	if err := c.hear(&r); err != nil {
		check(fmt.Errorf("%s: %w", c.name, err))
	}
	return r
}

func (c *contender) do(s step) stepResult {
	c.begin(s)
	return c.result()
}

// measure adds the result of a step to a row.
func (c *contender) measure(row string, s step) { c.results[row] = append(c.results[row], c.do(s)) }

// all runs a step on all contenders at the same time.
func (c *contest) all(s step) (results []stepResult) {
	for _, one := range c.contenders {
		one.begin(s)
	}
	for _, one := range c.contenders {
		results = append(results, one.result())
	}
	return results
}

// alternate returns the contenders of each round. Each round begins with another one.
func (c *contest) alternate(rounds int) (order [][]*contender) {
	for round := range cmp.Or(c.rounds, rounds) {
		first := round % len(c.contenders)
		order = append(order, slices.Concat(c.contenders[first:], c.contenders[:first]))
	}
	return order
}

func (c *contest) crash(ctx context.Context) []report.Measurement {
	const row = "`kill -9` until the replacement answers"
	c.all(step{Action: submitStep})
	for _, round := range c.alternate(3) {
		check(pause(ctx, stableAfter))
		for _, one := range round {
			one.measure(row, step{Action: crashStep})
		}
	}
	c.all(step{Action: removeStep})
	return c.times(row, 10)
}

func (c *contest) submit() []report.Measurement {
	const row = "submit until the service answers"
	for _, one := range slices.Concat(c.alternate(9)...) {
		one.measure(row, step{Action: submitStep})
		one.do(step{Action: removeStep})
	}
	return c.times(row, 53)
}

func (c *contest) scale() []report.Measurement {
	n := c.peers.instances
	up, down := fmt.Sprintf("scale from 1 to %d", n), fmt.Sprintf("scale from %d to 0", n)
	for _, one := range slices.Concat(c.alternate(3)...) {
		one.do(step{Action: changeStep, Service: service{Instances: 1}})
		one.measure(up, step{Action: changeStep, Service: service{Instances: n}})
		one.measure(down, step{Action: changeStep})
	}
	c.all(step{Action: removeStep})
	return append(c.times(up, 14), c.times(down, 32)...)
}

func (c *contest) update() []report.Measurement {
	updated := service{Instances: c.peers.instances * 2 / 5, Checked: true}
	row := fmt.Sprintf("rolling update of %d, %d at a time", updated.Instances, updated.surge())
	initial := updated
	updated.Version++
	// Only one contender has the service at a time, because the health checks of Swarm would slow down the others.
	for _, one := range slices.Concat(c.alternate(3)...) {
		one.do(step{Action: changeStep, Service: initial})
		one.measure(row, step{Action: changeStep, Service: updated})
		one.do(step{Action: removeStep})
	}
	return c.times(row, 32)
}

func (c *contest) shortTasks() []report.Measurement {
	n := 4 * c.peers.instances
	row := fmt.Sprintf("%d short tasks", n)
	for _, one := range slices.Concat(c.alternate(3)...) {
		one.measure(row, step{Action: tasksStep, Tasks: n})
	}
	return c.times(row, 14)
}

// empty measures the memory of contenders that have never run an instance.
func (c *contest) empty(ctx context.Context) []report.Measurement {
	check(pause(ctx, stableAfter))
	var memory []report.Measurement
	for _, r := range c.all(step{Action: idleStep}) {
		memory = append(memory, report.Measurement{
			Name: "PSS without instances", Unit: "MB", Value: r.Memory.total(), Note: r.Memory.String(),
		})
	}
	return c.ratios(memory, 2)
}

// idle measures all contenders at the same time, since they hardly use the CPUs.
func (c *contest) idle(ctx context.Context) []report.Measurement {
	n := c.peers.instances
	window := time.Duration(n) * idlePerInstance
	c.all(step{Action: changeStep, Service: service{Instances: n}})
	check(pause(ctx, stableAfter))
	results := c.all(step{Action: idleStep, Window: window})
	c.all(step{Action: removeStep})
	var memory, cpu []report.Measurement
	for _, r := range results {
		memory = append(memory, report.Measurement{
			Name: fmt.Sprintf("PSS with %d instances", n), Unit: "MB", Value: r.Memory.total(), Note: r.Memory.String(),
		})
		cpu = append(cpu, report.Measurement{
			Name: fmt.Sprintf("their idle CPU time in %.0f s", window.Seconds()), Unit: "ms", Value: r.CPU.total(), Note: r.CPU.String(),
		})
	}
	return append(c.ratios(memory, 3), c.ratios(cpu, 4)...)
}

// times returns the results of a row. The goal is a speed-up over Swarm.
func (c *contest) times(row string, goal float64) []report.Measurement {
	var measured []report.Measurement
	for _, one := range c.contenders {
		var wall []time.Duration
		var cpu float64
		for _, r := range one.results[row] {
			wall, cpu = append(wall, r.Took), cpu+r.CPU.total()
		}
		m := report.Median(row, "ms", report.Milliseconds(wall))
		if len(wall) == 1 {
			m.Note = "one run"
		}
		m.Note += fmt.Sprintf("; CPU time %.0f ms", cpu/float64(len(wall)))
		measured = append(measured, m)
	}
	return c.ratios(measured, goal)
}

// ratios takes a measurement of each contender. It returns the first one with its lead over Swarm, which has the goal, and the
// others without a goal.
func (c *contest) ratios(measured []report.Measurement, goal float64) []report.Measurement {
	for i, other := range c.contenders[1:] {
		m := &measured[i+1]
		if m.Name = "the same with " + other.name; other.name == swarmName {
			measured[0].Baseline, measured[0].BaselineValue, measured[0].GoalLead = swarmName, m.Value, goal
		} else {
			*m = m.Over(troupeName, measured[0].Value)
		}
	}
	return measured
}
