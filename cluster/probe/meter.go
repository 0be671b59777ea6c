package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/usage"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	// measureTimeout is shorter than a round of the autoscaler, so each app has at most one measurement in progress.
	measureTimeout = 12 * time.Second
	// averagedSamples is the number of latest samples whose average is the usage of a task.
	averagedSamples = 3
	// sampleLifetime is the age at which samples are ignored. It allows for the difference between clocks.
	sampleLifetime = 2 * time.Minute
	// tasksPerRequest keeps the URL short, also with long task IDs.
	tasksPerRequest = 100
	longestLoad     = 64 << 10
)

// Meter responds to MeasureLoad (messages/marathon/scaling.proto).
type Meter struct {
	// Master reads a path from the leading master, and decodes the JSON of the response.
	Master func(ctx context.Context, path string, into any) error
}

// Receive implements actors.Adapter.
func (m Meter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if request, ok := msg.(*pb.MeasureLoad); ok {
		go func() { messenger.Send(from, m.measure(request)) }()
	}
}

func (m Meter) measure(request *pb.MeasureLoad) *pb.LoadMeasured {
	ctx, cancel := context.WithTimeout(context.Background(), measureTimeout)
	defer cancel()
	measured := &pb.LoadMeasured{AppId: request.AppId, Correlation: request.Correlation}
	var reading sync.WaitGroup
	var urlErr error
	if request.Url != nil {
		reading.Go(func() {
			if value, err := readLoad(ctx, request.GetUrl(), request.GetAddress()); err != nil {
				urlErr = fmt.Errorf("read %s: %w", request.GetUrl(), err)
			} else {
				measured.Value = &value
			}
		})
	}
	usageErr := m.addUsage(ctx, request, measured)
	reading.Wait()
	if err := cmp.Or(usageErr, urlErr); err != nil {
		measured.Failure = new(strings.ToValidUTF8(err.Error(), "\uFFFD"))
	}
	return measured
}

// addUsage adds the usage of the tasks that have recent samples, or the connections of all tasks.
func (m Meter) addUsage(ctx context.Context, request *pb.MeasureLoad, measured *pb.LoadMeasured) error {
	counted := 0
	for tasks := range slices.Chunk(request.TaskIds, tasksPerRequest) {
		var histories usage.Histories
		query := url.Values{"framework_id": {request.GetFrameworkId()}, "task_id": tasks, "samples": {strconv.Itoa(averagedSamples)}}
		if request.GetConnections() {
			query.Set("connections", "true")
		}
		if err := m.Master(ctx, "/usage-history?"+query.Encode(), &histories); err != nil {
			// The query would make the message too long to read.
			return errors.New("read the usage from the master: " + strings.ReplaceAll(err.Error(), "?"+query.Encode(), ""))
		}
		for _, task := range histories.Tasks {
			if task.Connections != nil {
				counted, measured.Connections = counted+1, new(measured.GetConnections()+int32(*task.Connections))
			}
			if len(task.Times) == 0 || time.Since(time.Unix(int64(slices.Max(task.Times)), 0)) > sampleLifetime {
				continue
			}
			measured.Tasks = new(measured.GetTasks() + 1)
			measured.Cpus = new(measured.GetCpus() + fractionOf(task.CPUs, task.CPUsRequested))
			measured.Mem = new(measured.GetMem() + fractionOf(task.Mem, task.MemRequested))
		}
	}
	if request.GetConnections() && counted < len(request.TaskIds) {
		return fmt.Errorf("the agents report nothing for %d of %d instances", len(request.TaskIds)-counted, len(request.TaskIds))
	}
	return nil
}

// fractionOf returns the average of samples as a fraction of the request.
func fractionOf(samples []float32, request float64) (fraction float64) {
	if request <= 0 {
		return 0
	}
	for _, sample := range samples {
		fraction += float64(sample) / request / float64(len(samples))
	}
	return fraction
}

// readLoad returns the number at a URL. If address is not empty, it connects to that instance of an app instead of the
// host. It follows no redirects, which could lead to hosts that the app must not name.
func readLoad(ctx context.Context, location, address string) (float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return 0, err
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if address != "" {
		transport.TLSClientConfig = taskTLS()
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, address)
		}
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("expected the status 200, not %d", response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, longestLoad+1))
	switch {
	case err != nil:
		return 0, err
	case len(body) > longestLoad:
		return 0, fmt.Errorf("response exceeds %d bytes", longestLoad)
	}
	return parseLoad(string(body))
}

// parseLoad parses a number, or one sample in the text format of Prometheus. Its errors don't quote the text, because
// more users can read them than the URL.
func parseLoad(text string) (float64, error) {
	var samples []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			samples = append(samples, line)
		}
	}
	if len(samples) != 1 {
		return 0, fmt.Errorf("expected a number or one Prometheus sample, not %d lines", len(samples))
	}
	labelsEnd := strings.LastIndexByte(samples[0], '}')
	fields := strings.Fields(samples[0][labelsEnd+1:])
	if labelsEnd < 0 && len(fields) > 1 && !strings.ContainsAny(fields[0][:1], "0123456789+-.") {
		fields = fields[1:] // the name of the metric
	}
	if len(fields) == 1 || len(fields) == 2 && fields[0] != strings.Fields(samples[0])[0] { // A sample can have a timestamp.
		if value, err := strconv.ParseFloat(fields[0], 64); err == nil && value >= 0 && !math.IsInf(value, 0) {
			return value, nil
		}
	}
	return 0, errors.New("expected a number, 0 or more, or one Prometheus sample")
}
