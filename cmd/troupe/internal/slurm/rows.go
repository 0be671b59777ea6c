package slurm

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// row is what Slurm calls a job: an item.
type row struct {
	*pb.Status
	item *pb.Item
}

// stateCodes contains the short forms of Slurm's states.
var stateCodes = map[string]string{
	"PENDING": "PD", "RUNNING": "R", "COMPLETING": "CG", "COMPLETED": "CD", "CANCELLED": "CA", "FAILED": "F", "TIMEOUT": "TO",
	"OUT_OF_MEMORY": "OOM", "NODE_FAIL": "NF",
}

func (r row) id() string    { return batchjobs.ItemName(r.Status, r.item) }
func (r row) owner() string { return cmp.Or(r.Job.GetUser(), r.Principal) }
func (r row) waits() bool   { return r.item.State == pb.State_WAITING }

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
	case outcome == pb.Outcome_INTERRUPTION:
		return "NODE_FAIL"
	}
	return "FAILED"
}

// recordedState is the state in sacct, which has no COMPLETING. Tools would take that for an end.
func (r row) recordedState() string { return strings.Replace(r.state(), "COMPLETING", "RUNNING", 1) }

func (r row) reason() string {
	switch {
	case !r.waits():
		return "None"
	case len(r.Progress.GetAwaited()) > 0:
		return "Dependency"
	}
	return "Resources"
}

// hostsOr returns the hosts of the row, or a text if it waits.
func (r row) hostsOr(waiting string) string {
	if r.waits() {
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

// exitCode is never 0:0 for a failure, although the queue doesn't know the numbers of signals.
func (r row) exitCode() string {
	if r.state() == "FAILED" {
		return fmt.Sprint(max(r.item.ExitStatus, 1), ":0")
	}
	return "0:0"
}

// field is a column of squeue, with its letter and title, or of sacct, with its name and width. A negative width aligns to the left.
type field struct {
	letter      byte
	title, name string
	width       int
	value       func(row) string
}

var fields = []field{
	{'i', "JOBID", "JobID", -12, row.id},
	{'A', "JOBID", "JobIDRaw", -12, row.id},
	{'j', "NAME", "JobName", 10, func(r row) string { return r.Job.GetName() }},
	{'u', "USER", "User", 9, row.owner},
	{'a', "ACCOUNT", "Account", 10, func(r row) string { return strings.TrimPrefix(r.Job.GetGroup(), "/") }},
	{'P', "PARTITION", "Partition", 10, func(row) string { return partition }},
	{'k', "COMMENT", "Comment", 14, func(r row) string { return r.Job.GetComment() }},
	{'D', "NODES", "NNodes", 8, func(r row) string { return fmt.Sprint(r.Job.GetTasks()) }},
	{'C', "CPUS", "AllocCPUS", 10, func(r row) string { return cli.Number(r.Job.GetCpus() * float64(r.Job.GetTasks())) }},
	{'r', "REASON", "Reason", 22, row.reason},
	{'V', "SUBMIT_TIME", "Submit", 19, func(r row) string { return timeText(r.Submitted) }},
	{'S', "START_TIME", "Start", 19, func(r row) string { return timeText(r.item.Started) }},
	{'Z', "WORK_DIR", "WorkDir", 20, func(r row) string { return r.Job.GetDirectory() }},
	{letter: 'T', title: "STATE", value: row.state},
	{letter: 't', title: "ST", value: func(r row) string { return stateCodes[r.state()] }},
	{letter: 'M', title: "TIME", value: func(r row) string { return durationText(batchjobs.Elapsed(r.item), true) }},
	{letter: 'l', title: "TIME_LIMIT", value: func(r row) string { return r.limit(true) }},
	{letter: 'N', title: "NODELIST", value: func(r row) string { return r.hostsOr("") }},
	{letter: 'R', title: "NODELIST(REASON)", value: func(r row) string { return r.hostsOr("(" + r.reason() + ")") }},
	{name: "State", width: 10, value: row.recordedState},
	{name: "ExitCode", width: 8, value: row.exitCode},
	{name: "NodeList", width: 15, value: func(r row) string { return r.hostsOr("None assigned") }},
	{name: "Elapsed", width: 10, value: func(r row) string { return durationText(batchjobs.Elapsed(r.item), false) }},
	{name: "Timelimit", width: 10, value: func(r row) string { return r.limit(false) }},
	{name: "End", width: 19, value: func(r row) string { return timeText(r.item.Ended) }},
}

// filter selects rows. An empty list allows every value.
type filter struct {
	ids, users, names, states []string
	mine, onlyActive          bool
}

// rows returns the selected rows. Unknown jobs have none.
func (f *filter) rows(ctx context.Context, c batchjobs.Client) (rows []row, err error) {
	if err := f.normalize(); err != nil {
		return nil, err
	}
	jobs, selections, err := f.jobs(ctx, c)
	allows := func(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }
	for _, status := range jobs {
		if !allows(f.users, row{Status: status}.owner()) || !allows(f.names, status.Job.GetName()) {
			continue
		}
		for item := range status.AllItems() {
			isSelected := len(f.ids) == 0 || slices.ContainsFunc(selections[status.Id], func(s batchjobs.Selection) bool { return s.Contains(item) })
			if r := (row{status, item}); isSelected && allows(f.states, stateCodes[r.state()]) && !(f.onlyActive && item.State.Ended()) {
				rows = append(rows, r)
			}
		}
	}
	return rows, err
}

// normalize converts the states to their codes, and adds the calling user.
func (f *filter) normalize() error {
	for i, state := range f.states {
		state = strings.ToUpper(state)
		if f.states[i] = cmp.Or(stateCodes[state], state); state != "ALL" && !slices.Contains(slices.Collect(maps.Values(stateCodes)), f.states[i]) {
			return fmt.Errorf("the state %s is not supported", state)
		}
	}
	if slices.Contains(f.states, "ALL") {
		f.states = nil
	}
	if !f.mine {
		return nil
	}
	caller, err := user.Current()
	if err == nil {
		f.users = append(f.users, caller.Username)
	}
	return err
}

func (f *filter) jobs(ctx context.Context, c batchjobs.Client) (jobs []*pb.Status, selections map[uint32][]batchjobs.Selection, err error) {
	if len(f.ids) == 0 {
		jobs, err = c.Jobs(ctx, f.onlyActive, true)
		return jobs, nil, err
	}
	selections = map[uint32][]batchjobs.Selection{}
	for _, id := range f.ids {
		selection, err := batchjobs.ParseSelection(id)
		if err != nil {
			return nil, nil, err
		}
		selections[selection.ID] = append(selections[selection.ID], selection)
	}
	for _, id := range slices.Sorted(maps.Keys(selections)) {
		if status, err := c.Job(ctx, id, true); err == nil {
			jobs = append(jobs, status)
		} else if !cli.IsNotFound(err) {
			return nil, nil, err
		}
	}
	return jobs, selections, nil
}

// find returns the rows for a command that has no arguments.
func (f *filter) find(call invocation) ([]row, error) {
	if len(call.args) > 0 {
		return nil, fmt.Errorf("unexpected argument %q", call.args[0])
	}
	c, err := call.client()
	if err != nil {
		return nil, err
	}
	return f.rows(call.Context(), c)
}
