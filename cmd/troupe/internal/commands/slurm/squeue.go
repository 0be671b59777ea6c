package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

var queueFields = []field[row]{
	{"%i", "jobarrayid", "JOBID", row.id},
	{"%A", "jobid", "JOBID", row.number},
	{"%F", "arrayjobid", "ARRAY_JOB_ID", func(r row) string { return fmt.Sprint(r.Id) }},
	{"%K", "arraytaskid", "ARRAY_TASK_ID", row.indexes},
	{"%j", "name", "NAME", row.name},
	{"%u", "username", "USER", row.owner},
	{"%a", "account", "ACCOUNT", row.account},
	{"%P", "partition", "PARTITION", always[row](partition)},
	{"%k", "comment", "COMMENT", func(r row) string { return cmp.Or(r.Job.GetComment(), "(null)") }},
	{"%Z", "workdir", "WORK_DIR", row.directory},
	{"%T", "state", "STATE", row.state},
	{"%t", "statecompact", "ST", func(r row) string { return stateCodes[r.state()] }},
	{"%r", "reason", "REASON", row.reason},
	{"%E", "dependency", "DEPENDENCY", row.dependencies},
	{"%D", "numnodes", "NODES", row.nodes},
	{"%C", "numcpus", "CPUS", row.cpus},
	{"%c", "mincpus", "MIN_CPUS", func(r row) string { return fmt.Sprint(math.Ceil(r.Job.GetCpus())) }},
	{"%m", "minmemory", "MIN_MEMORY", func(r row) string { return memoryText(r.Job.GetMem()) }},
	{"%b", "tres-per-node", "TRES_PER_NODE", func(r row) string { return gresText(float64(r.Job.GetGpus()), "gres:", "N/A") }},
	{"%N", "nodelist", "NODELIST", func(r row) string { return r.hostsOr("") }},
	{"%R", "reasonlist", "NODELIST(REASON)", func(r row) string { return r.hostsOr("(" + r.reason() + ")") }},
	{"%B", "batchhost", "EXEC_HOST", func(r row) string { return strings.Split(r.hostsOr("n/a"), ",")[0] }},
	{"%V", "submittime", "SUBMIT_TIME", row.submitted},
	{"%S", "starttime", "START_TIME", func(r row) string { return timeText(r.item.Started, "N/A") }},
	{"%e", "endtime", "END_TIME", func(r row) string { return r.end("N/A") }},
	{"%M", "timeused", "TIME", func(r row) string { return durationText(r.elapsed(), true) }},
	{"%l", "timelimit", "TIME_LIMIT", func(r row) string { return r.limit(true) }},
	{"%L", "timeleft", "TIME_LEFT", row.timeLeft},
}

// errInvalidID has the text of Slurm, which scripts look for.
var errInvalidID = errors.New("no such job: Invalid job id specified")

func defineSqueue(set *pflag.FlagSet) func(invocation) error {
	var f filter
	var l listing
	f.define(set, "states", "t", "w")
	f.defineNames(set, "n")
	l.define(set)
	set.StringSliceVarP(&f.ids, "jobs", "j", nil, "IDs of jobs")
	set.BoolVar(&f.mine, "me", false, "select your jobs")
	set.BoolVarP(&f.expand, "array", "r", false, "print a line for each waiting item of an array")
	set.BoolP("all", "a", true, "include all partitions")
	order := set.StringSliceP("sort", "S", []string{"t"}, "letters of the fields to sort by; - reverses the order")
	return func(call invocation) error {
		format := cmp.Or(os.Getenv("SQUEUE_FORMAT"), "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R")
		if l.long {
			format = "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R"
		}
		columns, err := l.columns(format)
		if err != nil {
			return err
		}
		f.onlyActive = len(f.states) == 0
		rows, err := f.find(call)
		if err = cmp.Or(err, sortRows(rows, *order)); err != nil {
			return err
		}
		if len(f.ids) == 1 && len(f.known) == 0 {
			return errInvalidID
		}
		return writeListing(call.OutOrStdout(), l, columns, queueFields, rows)
	}
}

func sortRows(rows []row, order []string) error {
	// The texts of these fields have varying units.
	amounts := map[string]func(row) float64{
		"%m": func(r row) float64 { return r.Job.GetMem() },
		"%M": func(r row) float64 { return r.elapsed().Seconds() },
		"%l": func(r row) float64 { return cmp.Or(float64(r.Job.GetTimeSeconds()), math.Inf(1)) },
		"%L": func(r row) float64 {
			return cmp.Or(float64(r.Job.GetTimeSeconds()), math.Inf(1)) - r.elapsed().Seconds()
		},
	}
	for _, key := range slices.Backward(order) {
		f, err := findField(queueFields, "%"+strings.TrimLeft(key, "+-"))
		if err != nil {
			return fmt.Errorf("--sort: %w", err)
		}
		slices.SortStableFunc(rows, func(a, b row) int {
			if key[0] == '-' {
				a, b = b, a
			}
			if amount := amounts[f.letter]; amount != nil {
				return cmp.Compare(amount(a), amount(b))
			}
			return cli.Natural(f.value(a), f.value(b))
		})
	}
	return nil
}
