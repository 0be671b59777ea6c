package jobs

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
)

// LastRun returns the last finished run, or nil if none is stored.
func LastRun(status *pb.JobStatus) *pb.Run {
	if len(status.Past) == 0 {
		return nil
	}
	return status.Past[len(status.Past)-1]
}

// HasFailed reports whether an ended run has failed.
func HasFailed(run *pb.Run) bool { return run.State != mesos.TaskState_TASK_FINISHED.String() }

// Clock formats a time in the local time zone; empty for 0.
func Clock(at int64) string {
	if at == 0 {
		return "-"
	}
	return time.UnixMilli(at).Format("2006-01-02 15:04:05")
}

// Chronos is the Chronos instance with the job.
type Chronos struct {
	Client
	// Base is the definition from which those of Plan and Put were made; nil for files.
	Base map[string]any
}

// DefineChronos defines the flag --chronos for commands whose --credential belongs to the cluster.
func DefineChronos(set *flags.Set) Chronos {
	return Chronos{Client: Client{ChronosService.DefineAddress(set)}}
}

// HasAddress reports whether the user has named a Chronos instance.
func (c Chronos) HasAddress() bool { return c.Flags.Configured().Address != "" }

// In returns the Chronos of a cluster, unless the user has named another one.
func (c Chronos) In(cluster *cli.Cluster) Chronos {
	c.Flags.Cluster = cluster
	return c
}

// Explain explains why a job is not running, or why it fails.
func (c Chronos) Explain(ctx context.Context, name string) (*explain.Explanation, error) {
	job, err := c.Status(ctx, name)
	if err != nil {
		return nil, err
	}
	e := &explain.Explanation{About: "job", ID: name, Name: name, Summary: NextRun(job), Reasons: []*explain.Reason{}}
	if job.Queued {
		e.Summary = "It is due."
	}
	for _, one := range job.Reasons {
		one.Text = LocalText(one)
		e.Add(one)
	}
	if leader, _ := c.Flags.Cluster.Leader(ctx); leader != nil {
		allows := func(host string) bool {
			return len(job.Hosts) == 0 && job.Obstacle != "volume" || slices.Contains(job.Hosts, host)
		}
		preflight.ExplainShortage(ctx, *leader, e, preflight.Demand{Role: job.Role, CPUs: job.Job.Cpus, Mem: job.Job.Mem, Disk: job.Job.Disk}, allows, job.Hosts...)
	}
	return e, nil
}

// LocalText returns the text of a reason, with its time in the local time zone.
func LocalText(one *reason.Reason) string {
	until, err := time.Parse(time.RFC3339, one.GetUntil())
	if err != nil {
		return one.GetText()
	}
	return strings.Replace(one.Text, one.Until, Clock(until.UnixMilli()), 1)
}

// NextRun describes when a job runs next.
func NextRun(status *pb.JobStatus) string {
	switch {
	case len(status.Runs) > 0:
		return "It is running."
	case len(status.Job.Parents) > 0:
		return "It runs after " + strings.Join(status.Job.Parents, ", ") + "."
	case status.Next != 0:
		return "It runs next at " + Clock(status.Next) + "."
	}
	return "No run is scheduled."
}
