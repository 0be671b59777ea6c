package daemon

import (
	"errors"
	"net"
	"path/filepath"
	"time"

	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/messages/units"
)

// metricsFlags configure where a daemon sends its metrics, in addition to serving them.
type metricsFlags struct{ graphite metrics.Graphite }

func defineMetricsFlags(set *flags.Set) *metricsFlags {
	defer set.Section("Logging, metrics and traces")()
	f := &metricsFlags{metrics.Graphite{Prefix: "troupe", Interval: time.Minute}}
	set.TextVar(&f.graphite.Address, "graphite_host_port", "Graphite server to send metrics to: host:port")
	set.TextVar(&f.graphite.Prefix, "graphite_group_prefix", "prefix of metric names in Graphite")
	set.DurationVar(&f.graphite.Interval, "graphite_reporting_interval", "interval between metric reports to Graphite")
	return f
}

func (f *metricsFlags) check() error {
	_, _, wrongAddress := net.SplitHostPort(f.graphite.Address)
	return errors.Join(
		when(f.graphite.Address != "" && wrongAddress != nil, "flag --graphite_host_port=%s: expected host:port, such as graphite.example.com:2003", f.graphite.Address),
		when(f.graphite.Interval <= 0, "flag --graphite_reporting_interval=%s: expected more than 0", f.graphite.Interval))
}

// traceFlags configure the recording of actors. Without --trace, nothing is recorded.
type traceFlags struct{ recording node.Recording }

func defineTraceFlags(set *flags.Set) *traceFlags {
	defer set.Section("Logging, metrics and traces")()
	f := &traceFlags{node.Recording{MaxSize: trace.DefaultMaxSize}}
	set.Optional("trace", "trace_max_size")
	set.TextVar(&f.recording.Dir, "trace", "directory for recordings of this node's actors; use a separate one for each node")
	set.BytesVar(&f.recording.MaxSize, "trace_max_size", "maximum size of the recordings; the oldest are deleted")
	return f
}

func (f *traceFlags) check() error {
	return when(f.recording.MaxSize < trace.MinMaxSize,
		"flag --trace_max_size=%s: expected at least %s", units.Bytes(f.recording.MaxSize), units.Bytes(trace.MinMaxSize))
}

// below returns the flags for a separate directory if several nodes run in this process.
func (f *traceFlags) below(name string) []string {
	if f.recording.Dir == "" {
		return nil
	}
	return []string{"--trace=" + filepath.Join(f.recording.Dir, name), "--trace_max_size=" + units.Bytes(f.recording.MaxSize).String()}
}
