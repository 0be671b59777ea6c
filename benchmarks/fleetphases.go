package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

const (
	fleetPollInterval = 500 * time.Millisecond
	// An idle measurement begins after fleetCalm, when the balancers have reported their last requests, and lasts fleetIdleWindow.
	fleetCalm, fleetIdleWindow = 25 * time.Second, 20 * time.Second
	// baselineWindow is the time before an update in which the idle work is measured, with the same requests.
	baselineWindow = 10 * time.Second
	// failoverAftermath is longer than agent_reregister_timeout of troupe-master, after which missing agents lose their routes.
	failoverAftermath = 20 * time.Second
	// collapseTimeout is the time without a leader's response after which a cluster is given up.
	collapseTimeout = 30 * time.Second
)

var fleetPhases = map[string]func(*fleet, context.Context){
	"join": (*fleet).join, "empty": (*fleet).idle, "deploy": (*fleet).deploy, "idle": (*fleet).idle,
	"update": (*fleet).update, "failover": (*fleet).failover, "loss": (*fleet).loss,
	"projects": (*fleet).deployProjects, "projects-update": (*fleet).update, "projects-failover": (*fleet).failover,
}

// join removes the apps of the previous size, and adds hosts.
func (f *fleet) join(ctx context.Context) {
	f.removeProjects(ctx)
	took := timed(func() {
		f.grow(ctx, f.step.hosts)
		f.awaitAgents(ctx, len(f.hosts))
	})
	f.log("all hosts are active after %.0f s", took.Seconds())
	f.addElections(0)
}

func (f *fleet) idle(ctx context.Context) {
	leader := f.awaitAgents(ctx, len(f.hosts))
	check(pause(ctx, f.lasting(fleetCalm)))
	var memory report.Sample
	began, before := time.Now(), f.counters()
	for len(memory) == 0 || time.Since(began) < f.lasting(fleetIdleWindow) {
		memory = append(memory, leader.masterMemory())
		check(pause(ctx, fleetPollInterval))
	}
	seconds, after, others := time.Since(began).Seconds(), f.counters(), f.hosts[fleetMasters:]
	cpu, _ := after.since(before, seconds/1000, leader)
	f.add(report.Measurement{Name: leaderCPURow, Unit: "µs/s", Value: cpu["master"]})
	f.add(report.Median(leaderMemoryRow, "MB", memory))
	cpu, _ = after.since(before, seconds/1000, f.hosts[:fleetMasters]...)
	f.log("CPU time of all hosts with a master in µs/s: %s", cpu)
	cpu, packets := after.since(before, seconds/1000*float64(len(others)), others...)
	f.add(report.Measurement{Name: hostCPURow, Unit: "µs/s", Value: cpu.total(), Note: cpu.String()})
	f.add(report.Measurement{Name: hostPacketsRow, Unit: "/s", Value: packets / 1000})
	f.addElections(0)
}

// deploy starts one project with as many web servers as hosts.
func (f *fleet) deploy(ctx context.Context) { f.start(ctx, []string{"shop"}, len(f.hosts)) }

// deployProjects replaces that project by many small ones.
func (f *fleet) deployProjects(ctx context.Context) {
	var projects []string
	for n := range len(f.hosts) / projectReplicas {
		projects = append(projects, fmt.Sprint("project", n+1))
	}
	f.start(ctx, projects, projectReplicas)
}

func (f *fleet) start(ctx context.Context, projects []string, replicas int) {
	defer f.addElections(0)
	f.removeProjects(ctx)
	f.push(ctx, projects)
	f.projects, f.replicas, f.cacheVersion = projects, replicas, f.version
	f.change(ctx, "until the balancers serve it", len(projects)*replicas, func(ctx context.Context) { f.apply(ctx, projects) })
}

func (f *fleet) update(ctx context.Context) {
	defer f.addElections(0)
	projects := f.updated()
	instances := len(projects) * f.replicas
	f.push(ctx, projects)
	defer f.sendRequests(ctx, f.hosts, false)()
	check(pause(ctx, f.lasting(baselineWindow))) // The previous phase still causes work.
	before, began := f.counters(), time.Now()
	check(pause(ctx, f.lasting(baselineWindow)))
	idle, _ := f.counters().since(before, float64(instances), f.hosts...)
	window := time.Since(began)
	cpu, took := f.change(ctx, "until the balancers serve it", instances, func(ctx context.Context) { f.apply(ctx, projects) })
	for program, used := range idle {
		cpu[program] -= used * took.Seconds() / window.Seconds()
	}
	f.add(report.Measurement{Name: updateCPURow, Unit: "ms", Value: cpu.total(), Note: cpu.String()})
}

func (f *fleet) failover(ctx context.Context) {
	leader := f.awaitAgents(ctx, len(f.hosts))
	defer f.addElections(1)
	defer f.sendRequests(ctx, f.hosts, false)()
	f.change(ctx, "until all agents and Marathon are back", len(f.hosts), func(ctx context.Context) {
		leader.run(ctx, "systemctl kill --signal=KILL --kill-whom=main troupe-master")
		f.awaitAgents(ctx, len(f.hosts))
	})
	check(pause(ctx, f.lasting(failoverAftermath)))
}

// loss cuts the power of a fifth of the hosts.
func (f *fleet) loss(ctx context.Context) {
	lost := len(f.hosts) / 5
	left := len(f.hosts) - lost
	defer f.addElections(0)
	defer f.sendRequests(ctx, f.hosts[:left], true)()
	f.change(ctx, fmt.Sprintf("until the instances of %d hosts are replaced", lost), len(f.hosts), func(ctx context.Context) {
		concurrently(ctx, lost, func(_ context.Context, i int) { f.hosts[left+i].PowerOff() })
		f.awaitAgents(ctx, left)
	})
}

// change measures an operation until all instances run. It also reports the cost of one that fails. It returns the CPU time of all
// hosts per instance, in ms.
func (f *fleet) change(ctx context.Context, row string, instances int, operation func(context.Context)) (cpu usage, took time.Duration) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	before, began := f.counters(), time.Now()
	responded, memory := began, 0.0
	stop := repeat(ctx, time.Second, func(ctx context.Context) {
		for _, h := range f.hosts[:fleetMasters] {
			memory = max(memory, h.masterMemory())
		}
		if _, _, err := f.leader(ctx); err == nil {
			responded = time.Now()
		} else if time.Since(responded) > collapseTimeout {
			giveUp(fmt.Errorf("gave up after %v: %w", collapseTimeout, err))
		}
		if time.Since(began) > f.phaseTimeout {
			giveUp(fmt.Errorf("not complete after %v (--phase_timeout)", f.phaseTimeout))
		}
	})
	var used int
	err := catch(func() {
		operation(ctx)
		used = f.awaitInstances(ctx)
	})
	took = time.Since(began)
	stop()
	cpu, _ = f.counters().since(before, float64(instances), f.hosts...)
	if err != nil {
		f.log("failed after %.0f s; the largest master had %.0f MB; %s in ms: %s", took.Seconds(), memory, instanceCPURow, cpu)
		if cause := context.Cause(ctx); !errors.Is(err, cause) {
			err = errors.Join(cause, err)
		}
		check(err)
	}
	f.add(report.Measurement{Name: row, Unit: "s", Value: took.Seconds(), Note: fmt.Sprintf("instances on %d hosts", used)})
	f.add(report.Measurement{Name: instanceCPURow, Unit: "ms", Value: cpu.total(), Note: cpu.String()})
	f.add(report.Measurement{Name: "highest private memory of a master", Unit: "MB", Value: memory})
	return cpu, took
}

// addElections reports the unplanned elections since the previous step.
func (f *fleet) addElections(planned int) {
	before := f.elections
	f.elections = f.countElections()
	f.add(report.Measurement{Name: "unplanned", Unit: electionsUnit, Value: float64(f.elections - before - planned)})
}

// repeat calls do in the background, with pauses. stop waits for the last call.
func repeat(ctx context.Context, interval time.Duration, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var loop sync.WaitGroup
	loop.Go(func() {
		for do(ctx); pause(ctx, interval) == nil; {
			do(ctx)
		}
	})
	return func() {
		cancel()
		loop.Wait()
	}
}
