package slurm

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/termination"
)

// row is what Slurm calls a job: an item, or the items of an array that have never started.
type row struct {
	*pb.Status
	item *pb.Item
	// spans contains the first and last indexes of the ranges of a row for several items.
	spans [][2]uint32
	// standsForArray gives an item the ID of its array as its number.
	standsForArray bool
}

// stateCodes contains the short forms of Slurm's states.
var stateCodes = map[string]string{
	"PENDING": "PD", "RUNNING": "R", "COMPLETING": "CG", "COMPLETED": "CD", "CANCELLED": "CA", "FAILED": "F", "TIMEOUT": "TO",
	"OUT_OF_MEMORY": "OOM", "NODE_FAIL": "NF", "PREEMPTED": "PR",
	// No job has these states, but scripts ask for them.
	"SUSPENDED": "S", "CONFIGURING": "CF", "REQUEUED": "RQ", "BOOT_FAIL": "BF", "DEADLINE": "DL", "RESV_DEL_HOLD": "RD", "REQUEUE_FED": "RF",
	"REQUEUE_HOLD": "RH", "RESIZING": "RS", "REVOKED": "RV", "SIGNALING": "SI", "SPECIAL_EXIT": "SE", "STAGE_OUT": "SO", "STOPPED": "ST",
}

func (r row) id() string {
	if r.spans != nil {
		return fmt.Sprintf("%d_[%s]", r.Id, r.indexes())
	}
	return batchjobs.ItemName(r.Status, r.item)
}

// number returns the value of SLURM_JOB_ID. As in Slurm, a row for several items has the ID of their array.
func (r row) number() string {
	switch {
	case r.standsForArray:
		return fmt.Sprint(r.Id)
	case r.FirstNumber == 0:
		return r.id()
	case r.spans != nil:
		return fmt.Sprint(r.Id)
	}
	return fmt.Sprint(r.Number(r.item))
}

func (r row) indexes() string {
	if r.Job.GetArray() == "" {
		return "N/A"
	} else if r.spans == nil {
		return fmt.Sprint(r.item.Index)
	}
	parts := make([]string, len(r.spans))
	for i, span := range r.spans {
		if parts[i] = fmt.Sprint(span[0]); span[1] > span[0] {
			parts[i] += fmt.Sprint("-", span[1])
		}
	}
	if _, limit, found := strings.Cut(r.Job.Array, "%"); found {
		return strings.Join(parts, ",") + "%" + limit
	}
	return strings.Join(parts, ",")
}

// include adds an item with a higher index.
func (r *row) include(item *pb.Item) {
	if last := len(r.spans) - 1; last >= 0 && r.spans[last][1]+1 == item.Index {
		r.spans[last][1]++
	} else {
		r.item, r.spans = item, append(r.spans, [2]uint32{item.Index, item.Index})
	}
}

// jobIDs returns the jobs to which rows belong.
func jobIDs(rows []row) (ids []string) {
	for _, r := range rows {
		ids = append(ids, fmt.Sprint(r.Id))
	}
	return slices.Compact(ids)
}

func (r row) name() string      { return r.Job.GetName() }
func (r row) account() string   { return strings.TrimPrefix(r.Job.GetGroup(), "/") }
func (r row) directory() string { return r.Job.GetDirectory() }
func (r row) nodes() string     { return fmt.Sprint(r.Job.GetTasks()) }
func (r row) cpuCount() int     { return int(math.Ceil(r.Job.GetCpus() * float64(r.Job.GetTasks()))) }
func (r row) cpus() string      { return fmt.Sprint(r.cpuCount()) }
func (r row) memory() string    { return memoryText(r.Job.GetMem() * float64(r.Job.GetTasks())) }
func (r row) submitted() string { return timeText(r.Submitted, "") }
func (r row) owner() string     { return cmp.Or(r.Job.GetUser(), r.Principal) }
func (r row) waits() bool       { return r.item.State == pb.State_WAITING }

// elapsed doesn't count the former attempt of an item that waits again.
func (r row) elapsed() time.Duration {
	if r.waits() {
		return 0
	}
	return batchjobs.Elapsed(r.item)
}

func (r row) state() string {
	switch state, outcome := r.item.State, r.item.Outcome; {
	case state == pb.State_WAITING:
		return "PENDING"
	case state == pb.State_RUNNING && outcome == pb.Outcome_UNDECIDED:
		return "RUNNING"
	case state == pb.State_RUNNING:
		return "COMPLETING"
	case state == pb.State_SUCCEEDED:
		return "COMPLETED"
	case state == pb.State_CANCELED:
		return "CANCELLED"
	case outcome == pb.Outcome_TIMEOUT, outcome == pb.Outcome_OUT_OF_MEMORY:
		return outcome.String()
	case outcome == pb.Outcome_INTERRUPTION && r.termination().GetCause() == termination.Stopped:
		return "PREEMPTED"
	case outcome == pb.Outcome_INTERRUPTION:
		return "NODE_FAIL"
	}
	return "FAILED"
}

// recordedState is the state in sacct, which has no COMPLETING. Tools would take that for an end.
func (r row) recordedState() string { return strings.Replace(r.state(), "COMPLETING", "RUNNING", 1) }

func (r row) reason() string {
	switch array, _ := pb.ParseArray(r.Job.GetArray()); {
	case r.state() == "FAILED":
		return "NonZeroExitCode"
	case r.state() == "TIMEOUT":
		return "TimeLimit"
	case !r.waits():
		return "None"
	case len(r.Progress.GetAwaited()) > 0:
		return "Dependency"
	case array.Cap > 0 && r.Running >= array.Cap:
		return "JobArrayTaskLimit"
	}
	return "Resources"
}

// hostsOr returns the hosts of the row, or a text if it waits.
func (r row) hostsOr(waiting string) string {
	if r.waits() || r.item.Attempts == 0 {
		return waiting
	}
	return batchjobs.Hosts(r.item)
}

func (r row) limit(short bool) string {
	if r.Job.GetTimeSeconds() == 0 {
		return "UNLIMITED"
	}
	return durationText(time.Duration(r.Job.TimeSeconds)*time.Second, short)
}

func (r row) timeLeft() string {
	if r.Job.GetTimeSeconds() == 0 {
		return "UNLIMITED"
	}
	return durationText(max(0, time.Duration(r.Job.TimeSeconds)*time.Second-r.elapsed()), true)
}

// end returns the time of the end or, for a running item, of its limit.
func (r row) end(unknown string) string {
	if r.item.State == pb.State_RUNNING && r.item.Started > 0 && r.Job.GetTimeSeconds() > 0 {
		return timeText(r.item.Started+float64(r.Job.TimeSeconds), unknown)
	}
	return timeText(r.item.Ended, unknown)
}

func (r row) termination() *termination.Termination {
	return termination.Stored(r.item.Termination, r.item.Message)
}

// exitCode returns the exit status and the signal.
func (r row) exitCode() string {
	switch signal := r.termination().GetSignal(); {
	case r.state() == "OUT_OF_MEMORY":
		return "0:125"
	case r.state() != "FAILED":
		return "0:0"
	case signal != 0:
		return fmt.Sprint("0:", signal)
	}
	return fmt.Sprint(max(r.item.ExitStatus, 1), ":0")
}

func (r row) dependencies() string {
	var list []string
	for _, d := range r.Progress.GetAwaited() {
		id := fmt.Sprint(d.Job)
		if d.Index != nil {
			id += fmt.Sprint("_", *d.Index)
		}
		for kind, condition := range conditions {
			if condition == d.Condition {
				list = append(list, fmt.Sprintf("%s:%s(unfulfilled)", kind, id))
			}
		}
	}
	return cmp.Or(strings.Join(list, ","), "(null)")
}

func (r row) trackedResources() string {
	gpus := ""
	if count := r.Job.GetGpus() * r.Job.GetTasks(); count > 0 {
		gpus = fmt.Sprint(",gres/gpu=", count)
	}
	return "cpu=" + r.cpus() + gpus + ",mem=" + r.memory() + ",node=" + r.nodes()
}

func (r row) outputFile() string { return r.File(r.Job.GetOutput(), r.item, 0) }
func (r row) errorFile() string {
	return r.File(cmp.Or(r.Job.GetError(), r.Job.GetOutput()), r.item, 0)
}
