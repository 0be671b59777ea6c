package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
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
	e := explainJob(job)
	if leader, _ := c.Flags.Cluster.Leader(ctx); leader != nil {
		allows := func(host string) bool {
			return len(job.Hosts) == 0 && job.Obstacle != "volume" || slices.Contains(job.Hosts, host)
		}
		preflight.ExplainShortage(ctx, *leader, e, preflight.Demand{Role: job.Role, CPUs: job.Job.Cpus, Mem: job.Job.Mem, Disk: job.Job.Disk}, allows, job.Hosts...)
	}
	return e, nil
}

func explainJob(status *pb.JobStatus) *explain.Explanation {
	job := status.Job
	e := &explain.Explanation{About: "job", ID: job.Name, Name: job.Name, Summary: NextRun(status), Reasons: []*explain.Reason{}}
	named := text.ShellLine(job.Name)
	switch {
	case status.Queued && status.Unused != "":
		explainObstacle(status, e)
	case status.Queued:
		e.Because("no_offers", "it is due and waits for an offer", "Run troupe why chronos, or use the name under which it is registered.")
	case job.Disabled:
		e.Because("disabled", "it is disabled", "troupe job run "+named+" runs it anyway, and troupe job add replaces it.")
	case status.Retry != 0:
		e.Because("retry", "it failed, and is retried at "+Clock(status.Retry), "").Until = time.UnixMilli(status.Retry).UTC().Format(time.RFC3339)
	case len(status.Awaited) > 0:
		e.Because("awaits", "it waits until "+strings.Join(status.Awaited, ", ")+" succeeds", "")
	}
	if run := LastRun(status); run != nil && HasFailed(run) {
		e.Because("failed", fmt.Sprintf("its last run, on %s, ended as %s: %s", target.Host(run.Host), run.State, text.FirstLine(run.Message)),
			"Show its output: troupe job logs "+named).Task = run.TaskId
	}
	return e
}

// explainObstacle adds why a job can't use its offers.
func explainObstacle(status *pb.JobStatus, e *explain.Explanation) {
	subject, advice := "", ""
	switch status.Obstacle {
	case "volume":
		subject, advice = " for its volumes", "troupe volume list shows their hosts and problems."
	case "cpus", "mem", "disk":
		if subject, advice = " for resources", explain.AddRoom; len(status.Hosts) > 0 {
			advice = "" // Other agents wouldn't help. The master knows whether its hosts are too small or full.
		}
	case "constraints":
		advice = "Compare its constraints with the attributes of the agents."
	case "host_not_offered":
		advice = "troupe agents shows the state of each host."
	case "outdated_agent":
		advice = "troupe agents shows the version of each host."
	}
	e.Because("no_room", "it is due, and waits"+subject+": "+status.Unused, advice)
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
