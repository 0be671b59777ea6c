package namedtest

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors/simulation"
)

// This file adds faults of executors, clients and the database to those of the cluster.

const (
	faultPause   = 10 * time.Second
	longestFault = 40 * time.Second
)

// faults contains functions that start a fault on a worker, and return the one that ends it.
var faults = []func(w *world, worker *simulation.Node) (end func()){
	pause, suspend, isolate, cutFromStore, fillMailboxes, shiftClock, speedUpStoreClock, crashStore, powerOff, drain, update,
}

func (w *world) nextFault() {
	w.World.After(w.upTo(2*faultPause), func() {
		left := storm - w.World.Elapsed()
		if left <= 0 {
			return
		}
		if workers := w.workers(); len(workers) > 0 {
			end := faults[w.dice.Intn(len(faults))](w, workers[w.dice.Intn(len(workers))])
			w.World.After(min(w.upTo(longestFault), left), end)
		}
		w.nextFault()
	})
}

func (w *world) upTo(limit time.Duration) time.Duration {
	return time.Duration(w.dice.Float64() * float64(limit))
}

func pause(_ *world, worker *simulation.Node) func() {
	worker.Freeze()
	return worker.Thaw
}

// suspend is the pause of a virtual machine, whose timers stand still: much more time passes in the database than the worker notices.
func suspend(w *world, worker *simulation.Node) func() {
	thaw, slowDown := pause(w, worker), speedUpStoreClock(w, worker)
	w.World.After(5*time.Second, func() { thaw(); slowDown() })
	return func() {}
}

func isolate(_ *world, worker *simulation.Node) func() {
	links := worker.Links()
	for _, link := range links {
		link.Part()
	}
	return func() {
		for _, link := range links {
			link.Heal()
		}
	}
}

// cutFromStore blocks either the requests or their results. Clients still reach the worker.
func cutFromStore(w *world, worker *simulation.Node) func() {
	link := w.World.Link(worker, w.store())
	if w.dice.Intn(2) == 0 {
		link = link.Reverse()
	}
	link.Block()
	return link.Heal
}

func (w *world) store() *simulation.Node {
	if w.deployment.Store != nil {
		return w.database
	}
	return w.scheduler.Node
}

// fillMailboxes drops single messages on open connections, as full mailboxes do. Transactions also overtake each other.
func fillMailboxes(w *world, worker *simulation.Node) func() {
	links := []simulation.Link{w.World.Link(worker, w.store())}
	links[0].SetWeather(simulation.Weather{Lose: 0.2})
	if w.store() == w.database {
		links[0].SetWeather(simulation.Weather{Lose: 0.2, Reorder: 0.3, Jitter: 500 * time.Millisecond})
	}
	for _, client := range w.clients {
		links = append(links, w.World.Link(worker, client))
		links[len(links)-1].SetWeather(simulation.Weather{Lose: 0.02})
	}
	return func() {
		for _, link := range links {
			link.SetWeather(simulation.Weather{})
		}
	}
}

func shiftClock(w *world, worker *simulation.Node) func() {
	worker.SetClock(w.upTo(2*time.Hour) - time.Hour)
	return func() { worker.SetClock(0) }
}

// speedUpStoreClock lets the leases in the database expire while their workers still trust them.
func speedUpStoreClock(w *world, _ *simulation.Node) func() {
	ended, interval := false, 10*time.Millisecond+w.upTo(200*time.Millisecond)
	var tick func()
	tick = func() {
		if w.stored.Tick(); !ended {
			w.World.After(interval, tick)
		}
	}
	tick()
	return func() { ended = true }
}

func crashStore(w *world, _ *simulation.Node) func() {
	w.database.Crash()
	return w.database.Restart
}

func (w *world) anyAgent() (name string, duration time.Duration) {
	return fmt.Sprint("agent-", w.dice.Intn(w.Options.Agents)), min(w.upTo(longestFault), storm-w.World.Elapsed())
}

func powerOff(w *world, _ *simulation.Node) func() {
	w.PowerOff(w.anyAgent())
	return func() {}
}

func drain(w *world, _ *simulation.Node) func() {
	w.Drain(w.anyAgent())
	return func() {}
}

func update(w *world, _ *simulation.Node) func() {
	if w.build(); w.scheduler.Running() {
		w.scheduler.Restart()
	}
	return func() {}
}
