package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

// A load is a request to the sending process. It sends messages of one size for a duration, and keeps at most Window of them unconfirmed.
// With a window of one, each is returned whole. Otherwise the receiver confirms each quarter of the window.
type load struct {
	Size, Window int
	Duration     time.Duration
}

// loadResult is the response of the sending process.
type loadResult struct {
	Messages int
	Took     time.Duration
}

// An actorSystem is one of the two contenders, with its sending and its receiving process.
type actorSystem struct{ sender, receiver *companion }

const remoteName = "`remote`"

func measureActors(ctx context.Context, e *environment) (measured []report.Measurement) {
	troupe, remote := startActorSystem(ctx, troupeActors), startActorSystem(ctx, remoteActors)
	defer troupe.stop()
	defer remote.stop()
	for _, size := range []struct {
		name          string
		bytes, window int
	}{{"100 bytes", 100, 8000}, {"10 KB", 10 << 10, 320}} {
		duration := time.Second
		stream := e.alternateLoads(troupe, remote, load{size.bytes, size.window, duration})
		trips := e.alternateLoads(troupe, remote, load{size.bytes, 1, duration})
		rate := report.Best("messages of "+size.name, "messages/s", stream[0].rates).Over(remoteName, stream[1].rates.Percentile(100))
		trip := report.Median("round trip of "+size.name, "µs", trips[0].times).Over(remoteName, trips[1].times.Median())
		rate.GoalRatio, trip.GoalRatio = 2, 1
		measured = append(measured,
			rate, report.Median("CPU time per message of "+size.name, "µs", stream[0].cpu).Over(remoteName, stream[1].cpu.Median()),
			trip, report.Median("CPU time per round trip of "+size.name, "µs", trips[0].cpu).Over(remoteName, trips[1].cpu.Median()))
	}
	return measured
}

// loadSamples contains the rate, the microseconds per message, and the CPU time of both processes per message, for each run.
type loadSamples struct{ rates, times, cpu report.Sample }

func (e *environment) alternateLoads(troupe, remote actorSystem, l load) (samples [2]loadSamples) {
	for run := range e.times(5) + 1 {
		for i, system := range []actorSystem{troupe, remote} {
			before := system.cpuTime()
			var result loadResult
			check(system.sender.say(l))
			check(system.sender.hear(&result))
			if s, count := &samples[i], float64(result.Messages); run > 0 { // The first run is a warm-up.
				s.rates = append(s.rates, count/result.Took.Seconds())
				s.times = append(s.times, float64(result.Took.Microseconds())/count)
				s.cpu = append(s.cpu, float64((system.cpuTime()-before).Microseconds())/count)
			}
		}
	}
	return samples
}

// startActorSystem starts the processes of a role. Its argument is empty for the receiver, and the receiver's address for the sender.
func startActorSystem(ctx context.Context, process role[string]) actorSystem {
	receiver := process.start(ctx, "")
	var address string
	check(receiver.hear(&address))
	return actorSystem{process.start(ctx, address), receiver}
}

func (s actorSystem) cpuTime() time.Duration {
	return cpuTime(s.sender.pid()) + cpuTime(s.receiver.pid())
}

func (s actorSystem) stop() {
	check(s.sender.stop())
	check(s.receiver.stop())
}

// serveLoads passes each load on the standard input to run, until that input ends.
func serveLoads(run func(*pacer)) {
	for requests := json.NewDecoder(os.Stdin); requests.More(); {
		p := &pacer{began: time.Now(), done: make(chan struct{})}
		check(requests.Decode(&p.load))
		run(p)
		select {
		case <-p.done:
			tell(loadResult{p.confirmed, time.Since(p.began)})
		case <-time.After(p.Duration + time.Minute):
			check(fmt.Errorf("messages of %d bytes were lost", p.Size))
		}
	}
}

// pacer decides when the sending actor of either system sends.
type pacer struct {
	load
	began           time.Time
	sent, confirmed int
	done            chan struct{}
}

// step is the number of messages that one response confirms.
func (p *pacer) step() int { return max(1, p.Window/4) }

// fill sends until the window is full. The first byte of a message selects the response.
func (p *pacer) fill(send func(data []byte)) {
	if p.confirmed > 0 && time.Since(p.began) > p.Duration {
		if p.confirmed == p.sent {
			close(p.done)
		}
		return
	}
	for p.sent-p.confirmed < p.Window {
		switch p.sent++; {
		case p.Window == 1:
			send(payloads[echoed][:p.Size])
		case p.sent%p.step() == 0:
			send(payloads[answered][:p.Size])
		default:
			send(payloads[unanswered][:p.Size])
		}
	}
}

// confirm handles a response.
func (p *pacer) confirm(send func(data []byte)) {
	p.confirmed += p.step()
	p.fill(send)
}

// The kinds of responses.
const (
	unanswered = iota
	answered
	echoed
)

var payloads = [...][10 << 10]byte{unanswered: {unanswered}, answered: {answered}, echoed: {echoed}}

// responseTo returns the data with which the receiving actor of either system responds, or nil.
func responseTo(data []byte) []byte {
	switch data[0] {
	case answered:
		return data[:1]
	case echoed:
		return data
	}
	return nil
}
