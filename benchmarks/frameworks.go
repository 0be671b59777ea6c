package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

// frameworks run in their own process. They decline all offers, or launch tasks.
type frameworks struct {
	Master string
	Via    string // protocol: native, protobuf or json
	Count  int
	Launch int // concurrent tasks per framework; 0 declines all offers
	During time.Duration
}

// performance is the result of frameworks.
type performance struct {
	Rates report.Sample // offers or finished tasks in each second
	Done  int64         // their total number
}

var playFrameworks = newRole("frameworks", func(ctx context.Context, f frameworks) {
	tell(must(f.run(ctx)))
	awaitEnd() // until the CPU time of this process has been read
})

// measure runs the frameworks. note has the CPU time per offer or task, in the frameworks and in the processes of the
// cluster.
func (f frameworks) measure(ctx context.Context, c *cluster, unit string) (p performance, note string) {
	names, pids := []string{"master", "agents", "frameworks"}, []int{c.master.pid(), c.agents.pid()}
	var before []time.Duration
	for _, pid := range pids {
		before = append(before, cpuTime(pid))
	}
	f.Master = c.master.address
	companion := playFrameworks.start(ctx, f)
	check(companion.hear(&p))
	for i, pid := range append(pids, companion.pid()) {
		used := cpuTime(pid)
		if i < len(before) {
			used -= before[i]
		}
		note += fmt.Sprintf(", %s %.2g", names[i], used.Seconds()*1e6/float64(max(1, p.Done)))
	}
	check(companion.stop())
	return p, "; CPU time in µs per " + unit + ": " + note[2:]
}

func (f frameworks) run(ctx context.Context) (performance, error) {
	if f.Launch > 0 { // Frameworks that only receive offers are measured with the default.
		debug.SetGCPercent(garbagePercent)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	var done atomic.Int64
	for i := range f.Count {
		var scheduler framework.Scheduler = loadgen.Decliner{Received: &done}
		if f.Launch > 0 {
			scheduler = &launcher{name: fmt.Sprintf("task-%d", i), finished: &done, free: f.Launch}
		}
		running.Go(func() {
			one := loadgen.Framework{Name: fmt.Sprintf("framework-%d", i), Master: f.Master, Via: f.Via}
			if err := one.Run(ctx, scheduler); ctx.Err() == nil {
				cancel(fmt.Errorf("framework %d: %w", i, err))
			}
		})
	}
	defer running.Wait()
	defer cancel(nil)
	rates, err := countPerSecond(ctx, &done, f.During)
	return performance{rates, done.Load()}, err
}

// warmUp is the time between the first event and the measurement.
const warmUp = 2 * time.Second

// countPerSecond returns how much a counter increases in each second.
func countPerSecond(ctx context.Context, counter *atomic.Int64, during time.Duration) (rates report.Sample, err error) {
	err = eventually(ctx, 10*time.Millisecond, "the first event", func() error {
		if counter.Load() == 0 {
			return errors.New("none received")
		}
		return nil
	})
	if err == nil {
		err = pause(ctx, warmUp)
	}
	for began := time.Now(); err == nil && time.Since(began) < during; {
		before, since := counter.Load(), time.Now()
		err = pause(ctx, time.Second)
		rates = append(rates, float64(counter.Load()-before)/time.Since(since).Seconds())
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	return rates, err
}

// cluster is a master with simulated agents.
type cluster struct {
	master *daemon
	agents *companion
}

func (e *environment) simulate(ctx context.Context, fleet loadgen.Fleet, masterFlags ...string) *cluster {
	raiseFileLimit(uint64(fleet.Files() + 4*otherFiles))
	master := e.startMaster(ctx, masterFlags...)
	agents, _ := join(ctx, master, fleet)
	return &cluster{master, agents}
}

func (c *cluster) stop() {
	c.agents.stop()
	c.master.stop()
}

// measureOffers measures frameworks that decline all offers of 5,000 agents every 5 ms.
func measureOffers(ctx context.Context, e *environment) (measured []report.Measurement) {
	for _, recording := range []bool{false, true} {
		flags, suffix := []string{"--allocation_interval=" + loadgen.AllocationInterval.String()}, ""
		protocols := []struct{ name, via string }{{"native protocol", "native"}, {"HTTP with protobuf", "protobuf"}, {"HTTP with JSON", "json"}}
		if recording {
			flags, suffix, protocols = append(flags, "--trace="+filepath.Join(e.dir, "recording")), ", master with `--trace`", protocols[:1]
		}
		c := e.simulate(ctx, loadgen.Fleet{Agents: 5000, Complete: true}, flags...)
		for _, protocol := range protocols {
			p, note := frameworks{Via: protocol.via, Count: 4, During: e.lasting(5 * time.Second)}.measure(ctx, c, "offer")
			m := report.Best(protocol.name+suffix, "offers/s", p.Rates)
			m.Note, m.Operations = m.Note+note, p.Done
			measured = append(measured, m.Within(250_000))
		}
		c.stop()
	}
	return measured
}
