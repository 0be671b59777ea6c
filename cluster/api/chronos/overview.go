package chronos

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/schedule"
)

// row is the summary of a job for tables, which Chronos doesn't have. It is small, because clients request it
// frequently for many jobs.
type row struct {
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Owner       string `json:"owner,omitempty"`
	// Group is empty for /.
	Group string `json:"group,omitempty"`
	// Schedule is the original schedule. Words is its description in English, if there is one.
	Schedule string `json:"schedule,omitempty"`
	Words    string `json:"words,omitempty"`
	Zone     string `json:"zone,omitempty"`
	// Next is the time of the next run in the job's time zone; empty: none.
	Next     string   `json:"next,omitempty"`
	Left     int64    `json:"left"`
	Parents  []string `json:"parents,omitempty"`
	Awaited  []string `json:"awaited,omitempty"`
	Disabled bool     `json:"disabled,omitempty"`
	Queued   bool     `json:"queued,omitempty"`
	Unused   string   `json:"unused,omitempty"`
	Retry    int64    `json:"retry,omitempty"`
	Running  int      `json:"running,omitempty"`
	Failures int32    `json:"failures,omitempty"`
	Last     *lastRun `json:"last,omitempty"`
	State    string   `json:"state"`
	// Obstacle is the text of the first blocking reason.
	Obstacle string `json:"obstacle,omitempty"`
}

// lastRun is the last finished run.
type lastRun struct {
	State   string `json:"state"`
	Ended   int64  `json:"ended"`
	Message string `json:"message,omitempty"`
}

// overview handles /overview, which returns a row for each job.
func (g *Gateway) overview(w http.ResponseWriter, r *http.Request, path string) {
	if path != "" {
		sendError(w, http.StatusNotFound, "overview has no subpaths")
		return
	}
	found, ok := gateway.Ask[*pb.JobsFound](g.API, w, r, &pb.FindJobs{})
	if !ok {
		return
	}
	web.Value(w, http.StatusOK, gateway.WithLevels(r, object{"jobs": web.Convert(found.Jobs, rowOf), "cluster": g.ClusterName()}))
}

func rowOf(status *pb.JobStatus) row {
	job := status.Job
	shown := row{
		Name: job.Name, Description: job.Description, Owner: cmp.Or(job.OwnerName, job.Owner), Schedule: status.Schedule, Zone: job.ScheduleTimeZone,
		Group: strings.TrimSuffix(job.Group(), "/"), Left: status.Left, Parents: job.Parents, Awaited: status.Awaited, Disabled: job.Disabled, Queued: status.Queued, Unused: status.Unused,
		Retry: status.Retry, Running: len(status.Runs), Failures: job.ErrorsSinceLastSuccess,
	}
	shown.State, shown.Obstacle = status.State, reason.Obstacle(status.Reasons).GetText()
	if len(status.Past) > 0 {
		last := status.Past[len(status.Past)-1]
		shown.Last = &lastRun{last.State, last.Ended, last.Message}
	}
	if plan := planOf(status); plan != nil {
		shown.Words = plan.Words()
		if status.Next != 0 {
			shown.Next = timeText(time.UnixMilli(status.Next), plan)
		}
	}
	return shown
}

// planOf returns the schedule of a job, or nil for dependent jobs.
func planOf(status *pb.JobStatus) *schedule.Schedule {
	if len(status.Job.Parents) > 0 {
		return nil
	}
	plan, err := schedule.Parse(status.Schedule, status.Job.ScheduleTimeZone, time.UnixMilli(status.Next))
	if err != nil {
		return nil // The scheduler has already validated it.
	}
	return plan
}

// timeText formats a time in the time zone of the schedule.
func timeText(at time.Time, plan *schedule.Schedule) string {
	return at.In(plan.Zone()).Format(time.RFC3339)
}

// graph handles /graph/dot and /graph/csv, which return the dependencies between jobs.
func (g *Gateway) graph(w http.ResponseWriter, r *http.Request, path string) {
	write, found := map[string]func(*strings.Builder, []*pb.JobStatus){"dot": writeDot, "csv": writeCSV}[path]
	if !found {
		sendError(w, http.StatusNotFound, "Expected graph/dot or graph/csv")
		return
	}
	if found, ok := gateway.Find[*pb.JobsFound](g.API, w, r, &pb.FindJobs{}); ok {
		var text strings.Builder
		write(&text, found.Jobs)
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Write([]byte(text.String()))
	}
}

// Job names can't contain quotation marks or commas.

func writeDot(out *strings.Builder, jobs []*pb.JobStatus) {
	numbers := map[string]int{}
	out.WriteString("digraph G {\n")
	for i, status := range jobs {
		numbers[status.Job.Name] = i + 1
		fmt.Fprintf(out, "  %d [ label=\"%s\" ];\n", i+1, status.Job.Name)
	}
	for _, status := range jobs {
		for _, parent := range status.Job.Parents {
			fmt.Fprintf(out, "  %d -> %d;\n", numbers[parent], numbers[status.Job.Name])
		}
	}
	out.WriteString("}\n")
}

func writeCSV(out *strings.Builder, jobs []*pb.JobStatus) {
	for _, status := range jobs {
		fmt.Fprintf(out, "node,%s,%s,%s\n", status.Job.Name, lastState(status.Job), state(status))
	}
	for _, status := range jobs {
		for _, parent := range status.Job.Parents {
			fmt.Fprintf(out, "link,%s,%s\n", parent, status.Job.Name)
		}
	}
}
