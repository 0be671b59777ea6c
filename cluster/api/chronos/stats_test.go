package chronos

import (
	"testing"

	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

func TestJobMetrics(t *testing.T) {
	got := web.PlainJSON(jobMetrics([]*pb.JobStatus{{Job: &pb.Job{Name: "report", SuccessCount: 7, ErrorCount: 1}, Past: []*pb.Run{
		{State: "TASK_FINISHED", Launched: 10, Ended: 40}, {State: "TASK_FAILED", Launched: 50, Ended: 51}, {State: "TASK_FINISHED", Launched: 60, Ended: 70},
	}}}))
	const want = `{"counters":{"jobs.run.failure.report":{"count":1},"jobs.run.success.report":{"count":7}},"histograms":{"jobs.run.time.report":` +
		`{"count":2,"max":30,"mean":20,"min":10,"p50":10,"p75":30,"p95":30,"p98":30,"p99":30,"p999":30,"stddev":10}}}`
	if string(got) != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
