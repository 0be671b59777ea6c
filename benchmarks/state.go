package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

const (
	reading = 6 * time.Second
	// longestWaitPeriod is longer than the time for which master/event_queue_longest_wait_ms remembers a wait.
	longestWaitPeriod = 21 * time.Second
)

// stateReaders read the complete state of a master continuously, in their own process.
type stateReaders struct {
	Address string
	Accept  string // format of GET_STATE; empty reads /state
	Count   int
	During  time.Duration
}

func measureState(ctx context.Context, e *environment) []report.Measurement {
	each := e.tasks / e.agents
	c := e.simulate(ctx, loadgen.Fleet{Agents: e.agents, Running: each, Completed: each, Frameworks: max(1, e.tasks/1000)})
	defer c.stop()
	measured := []report.Measurement{
		{Name: fmt.Sprintf("master with %d agents, %d running and %[2]d completed tasks, RSS", e.agents, each*e.agents), Unit: "MB", Value: rss(c.master.pid())},
	}
	check(pause(ctx, e.lasting(longestWaitPeriod))) // The registrations don't count.
	var health, wait float64
	for _, format := range []struct {
		name, accept string
		goal         float64 // for one reader, in milliseconds
	}{{"`/state`", "", 300}, {"`GET_STATE` in protobuf", mediaType, 150}, {"`GET_STATE` in JSON", "application/json", 300}} {
		r := stateReaders{Address: c.master.address, Accept: format.accept, During: e.lasting(reading)}
		var size int64
		first := timed(func() { size = must(r.read(ctx, uncompressed())) })
		measured = append(measured, report.Measurement{
			Name: format.name + ", first response", Unit: "ms", Value: float64(first.Milliseconds()), Note: fmt.Sprintf("%d MB", size/mb),
		})
		for _, r.Count = range []int{1, 20} {
			response, probes := r.measure(ctx, format.name, format.goal)
			measured, health = append(measured, response), max(health, probes.Percentile(99))
			wait = max(wait, must(c.master.gauge("master/event_queue_longest_wait_ms")))
		}
	}
	return append(measured,
		report.Measurement{Name: "`/health` meanwhile, worst 99th percentile", Unit: "ms", Value: health}.Within(30),
		report.Measurement{Name: "longest wait in the master's mailbox", Unit: "ms", Value: wait}.Within(10))
}

// measure also queries /health while the state is read.
func (r stateReaders) measure(ctx context.Context, name string, goal float64) (response report.Measurement, health report.Sample) {
	readers := playReaders.start(ctx, r)
	if r.Count > runtime.GOMAXPROCS(0) {
		readers.giveWay()
	}
	health = probe(ctx, "http://"+r.Address+"/health", r.During)
	var times report.Sample
	check(readers.hear(&times))
	check(readers.stop())
	response = report.Median(name, "ms", times).Within(goal)
	if r.Count > 1 {
		response = report.Measurement{Name: fmt.Sprintf("slowest of %d readers", r.Count), Unit: "ms", Value: times.Percentile(100)}.Within(3000)
	}
	response.Operations = int64(len(times))
	return response, health
}

// uncompressed returns a client that doesn't request compression, which would be most of the work.
func uncompressed() *http.Client {
	return &http.Client{Transport: &http.Transport{DisableCompression: true}}
}

func (r stateReaders) read(ctx context.Context, client *http.Client) (size int64, err error) {
	if r.Accept == "" {
		return get(ctx, client, "http://"+r.Address+"/state", io.Discard)
	}
	request := must(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+r.Address+"/api/v1", strings.NewReader(`{"type":"GET_STATE"}`)))
	request.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {r.Accept}}
	response, err := accepted(client.Do(request))
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return io.Copy(io.Discard, response.Body)
}

// Readers finish their last request, so that the result includes the slowest responses.
var playReaders = newRole("readers", func(ctx context.Context, r stateReaders) {
	end := time.Now().Add(r.During)
	times, failures := make([][]time.Duration, r.Count), make([]error, r.Count)
	var reading sync.WaitGroup
	for i := range r.Count {
		reading.Go(func() {
			for client := uncompressed(); failures[i] == nil && time.Now().Before(end); {
				times[i] = append(times[i], timed(func() { _, failures[i] = r.read(ctx, client) }))
			}
		})
	}
	reading.Wait()
	check(errors.Join(failures...))
	tell(report.Milliseconds(slices.Concat(times...)))
})
