package chronos

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// The percentiles of a histogram have different names in the statistics and in the metrics.
var (
	statsPercentiles  = map[string]float64{"median": .5, "75thPercentile": .75, "95thPercentile": .95, "98thPercentile": .98, "99thPercentile": .99}
	metricPercentiles = map[string]float64{"min": 0, "p50": .5, "p75": .75, "p95": .95, "p98": .98, "p99": .99, "p999": .999, "max": 1}
)

// runTimes returns the sorted durations of the stored successful runs in milliseconds.
func runTimes(status *pb.JobStatus) (times []float64) {
	for _, run := range status.Past {
		if succeeded(run) {
			times = append(times, float64(run.Ended-run.Launched))
		}
	}
	slices.Sort(times)
	return times
}

func mean(values []float64) float64 {
	sum := 0.0
	for _, value := range values {
		sum += value
	}
	return sum / float64(max(len(values), 1))
}

// summarize returns the number, the mean and the percentiles of sorted values.
func summarize(values []float64, percentiles map[string]float64) map[string]float64 {
	numbers := map[string]float64{"mean": mean(values), "count": float64(len(values))}
	for name, share := range percentiles {
		numbers[name] = 0
		if len(values) > 0 {
			numbers[name] = values[max(int(math.Ceil(share*float64(len(values)))), 1)-1]
		}
	}
	return numbers
}

func histogram(status *pb.JobStatus) map[string]float64 {
	return summarize(runTimes(status), statsPercentiles)
}

// jobMetrics returns the counters and the histogram that Chronos has for each job.
func jobMetrics(jobs []*pb.JobStatus) map[string]object {
	counters, histograms := object{}, object{}
	for _, status := range jobs {
		job, times := status.Job, runTimes(status)
		counters["jobs.run.success."+job.Name] = object{"count": job.SuccessCount}
		counters["jobs.run.failure."+job.Name] = object{"count": job.ErrorCount}
		numbers := summarize(times, metricPercentiles)
		squares := web.Convert(times, func(t float64) float64 { return (t - numbers["mean"]) * (t - numbers["mean"]) })
		numbers["stddev"] = math.Sqrt(mean(squares))
		histograms["jobs.run.time."+job.Name] = numbers
	}
	return map[string]object{"counters": counters, "histograms": histograms}
}

func succeeded(run *pb.Run) bool { return run.State == mesos.TaskState_TASK_FINISHED.String() }

// stats handles /stats/PART, which returns the jobs with the longest durations, in seconds.
func (g *Gateway) stats(w http.ResponseWriter, r *http.Request, path string) {
	if _, known := histogram(&pb.JobStatus{})[path]; !known || path == "count" {
		sendError(w, http.StatusNotFound, "Expected stats/ and one of 75thPercentile, 95thPercentile, 98thPercentile, 99thPercentile, median and mean")
		return
	}
	found, ok := gateway.Ask[*pb.JobsFound](g.API, w, r, &pb.FindJobs{})
	if !ok {
		return
	}
	type entry struct {
		Name string  `json:"jobNameLabel"`
		Time float64 `json:"time"`
	}
	list := web.Convert(found.Jobs, func(status *pb.JobStatus) entry { return entry{status.Job.Name, histogram(status)[path] / 1000} })
	slices.SortStableFunc(list, func(a, b entry) int { return cmp.Compare(b.Time, a.Time) })
	web.Value(w, http.StatusOK, list)
}

// history handles /job/stat/NAME, which returns the durations of a job and its last runs, newest first.
func (g *Gateway) history(w http.ResponseWriter, r *http.Request, name string) {
	found, ok := gateway.Find[*pb.JobsFound](g.API, w, r, &pb.FindJobs{Name: name})
	if !ok {
		return
	}
	status, list := found.Jobs[0], []object{}
	for _, run := range slices.Backward(slices.Concat(status.Past, status.Runs)) {
		shown := object{
			"taskId": run.TaskId, "jobName": name, "slaveId": run.AgentId,
			"startTime": clock(cmp.Or(run.Started, run.Launched)), "endTime": clock(run.Ended), "status": "Running",
		}
		if run.Ended != 0 {
			shown["duration"] = duration(time.Duration(run.Ended-cmp.Or(run.Started, run.Launched)) * time.Millisecond)
			shown["status"] = map[bool]string{true: "Success", false: "Fail"}[succeeded(run)]
		}
		if status.Job.DataProcessingJobType {
			shown["numElementsProcessed"] = run.Processed
		}
		list = append(list, shown)
	}
	web.Value(w, http.StatusOK, object{"histogram": histogram(status), "taskStatHistory": list})
}

// clock formats a time as Chronos does only in this response.
func clock(at int64) string {
	if at == 0 {
		return "N/A"
	}
	return time.UnixMilli(at).UTC().Format("01/02/06 15:04:05")
}

func duration(d time.Duration) string {
	var out strings.Builder
	for _, part := range []struct {
		unit time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}} {
		if n := d / part.unit; n > 0 {
			fmt.Fprintf(&out, "%d%s", n, part.name)
			d %= part.unit
		}
	}
	fmt.Fprintf(&out, "%ds", d/time.Second)
	return out.String()
}
