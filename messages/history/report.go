package history

import (
	"encoding/json"
	"math"
	"strconv"
)

// Report is the response of Path. Times are seconds since 1970, and each Series has one value for each of the Times.
type Report struct {
	// Interval is in seconds, and Times are the beginnings of the intervals. The last one can be unfinished.
	Interval int64   `json:"interval"`
	Times    []int64 `json:"times"`
	// Incomplete marks the intervals for which a host has no sample, so that the sums can be too low.
	Incomplete []bool `json:"incomplete"`
	// Usage and Traffic are the sums for the selected workloads. Traffic is nil if no load balancer had a route to them.
	Usage   UsageSeries    `json:"usage"`
	Traffic *TrafficSeries `json:"traffic,omitempty"`
	// Hosts are those on which the selected workloads ran, or all if the query selects all. It is empty if they exceed MaxHosts.
	Hosts   []*HostSeries `json:"hosts"`
	Missing []Missing     `json:"missing"`
	// Workloads are sorted by CPU time, Events by time, and Worst by the number of failed and slow requests, or else by length.
	Workloads []Total `json:"workloads"`
	Events    []Event `json:"events"`
	Worst     []Spell `json:"worst"`
}

// MaxHosts limits the size of a Report.
const MaxHosts = 200

// Pressure contains the shares of time in which a process waited for a resource.
type Pressure struct {
	CPUPressure Series `json:"cpu_pressure"`
	MemPressure Series `json:"mem_pressure"`
	IOPressure  Series `json:"io_pressure"`
}

// UsageSeries contains averages, with memory and disks in bytes.
type UsageSeries struct {
	CPUs          Series `json:"cpus"`
	CPUsRequested Series `json:"cpus_requested"`
	// Throttled is the share of the periods in which the CPU limit stopped an instance.
	Throttled    Series `json:"throttled"`
	Mem          Series `json:"mem"`
	MemRequested Series `json:"mem_requested"`
	Disk         Series `json:"disk"` // of volumes
	Pressure
	Restarts Series `json:"restarts"`
}

// TrafficSeries contains the requests at all load balancers. Errors have a status of 500 or more, and rates are per second.
type TrafficSeries struct {
	Requests    Series `json:"requests"`
	Errors      Series `json:"errors"`
	RequestRate Series `json:"request_rate"`
	ErrorRate   Series `json:"error_rate"`
	// The percentiles are those of the time until the header of the response.
	MedianMillis Series `json:"median_ms"`
	P95Millis    Series `json:"p95_ms"`
	P99Millis    Series `json:"p99_ms"`
}

// HostSeries contains the averages for all processes of a host.
type HostSeries struct {
	Hostname  string `json:"hostname"`
	CPUs      Series `json:"cpus"`
	CPUsTotal Series `json:"cpus_total"`
	Mem       Series `json:"mem"`
	MemTotal  Series `json:"mem_total"`
	Disk      Series `json:"disk"`
	DiskTotal Series `json:"disk_total"`
	Pressure
	// Busiest names the visible workload with the most CPU time, which needn't be a selected one.
	Busiest     []string `json:"busiest"`
	BusiestCPUs Series   `json:"busiest_cpus"`
}

// Missing describes a host whose samples are not in a Report. Without a hostname, the deployments and problems are missing.
type Missing struct {
	Hostname string `json:"hostname,omitempty"`
	Reason   string `json:"reason"`
}

// Total summarizes the whole range for one workload. CPUs and Mem are averages.
type Total struct {
	Kind      string  `json:"kind"` // app, job or framework
	Name      string  `json:"name"`
	CPUs      float64 `json:"cpus"`
	Mem       float64 `json:"mem"`
	Restarts  uint32  `json:"restarts"`
	Requests  uint64  `json:"requests"`
	Errors    uint64  `json:"errors"`
	P95Millis float64 `json:"p95_ms"`
}

// The kinds of events.
const (
	Deployment = "deployment"
	Restart    = "restart"
	Problem    = "problem"
	AgentStart = "agent"
)

// Event is something that can explain a change in a series.
type Event struct {
	Kind string `json:"kind"`
	Time int64  `json:"time"`
	// End is 0 for a moment, and the present time for an event that lasts.
	End      int64  `json:"end,omitempty"`
	Name     string `json:"name,omitempty"` // of the app, job or group
	Hostname string `json:"hostname,omitempty"`
	Text     string `json:"text"`
}

// Spell is a run of bad intervals.
type Spell struct {
	Time      int64   `json:"time"`
	End       int64   `json:"end"`
	Requests  uint64  `json:"requests"`
	Errors    uint64  `json:"errors"`
	P95Millis float64 `json:"p95_ms"`
	// Causes are the events and shortages of that time. They are candidates, and not proven.
	Causes []string `json:"causes"`
}

// Series contains a value for each interval. A gap is NaN, and null in JSON.
type Series []float64

// MarshalJSON writes whole numbers exactly, and others with four digits.
func (s Series) MarshalJSON() ([]byte, error) {
	text := append(make([]byte, 0, 6*len(s)+2), '[')
	for i, value := range s {
		if i > 0 {
			text = append(text, ',')
		}
		switch {
		case math.IsNaN(value) || math.IsInf(value, 0):
			text = append(text, "null"...)
		case value == float64(int64(value)):
			text = strconv.AppendInt(text, int64(value), 10)
		default:
			text = strconv.AppendFloat(text, value, 'g', 4, 64)
		}
	}
	return append(text, ']'), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Series) UnmarshalJSON(text []byte) error {
	var values []*float64
	err := json.Unmarshal(text, &values)
	*s = make(Series, len(values))
	for i, value := range values {
		if (*s)[i] = math.NaN(); value != nil {
			(*s)[i] = *value
		}
	}
	return err
}
