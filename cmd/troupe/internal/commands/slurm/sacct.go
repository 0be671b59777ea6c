package slurm

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/pattern"
)

// accountField is a column of sacct. A negative width aligns to the left.
type accountField struct {
	name  string
	width int
	value func(row) string
}

// An abbreviation selects the first field that begins with it.
var accountFields = []accountField{
	{"Account", 10, row.account},
	{"AllocCPUS", 10, row.cpus},
	{"AllocNodes", 10, row.nodes},
	{"AllocTRES", 10, row.trackedResources},
	{"Cluster", 10, always[row](clusterName)},
	{"Comment", 14, func(r row) string { return r.Job.GetComment() }},
	{"CPUTime", 10, func(r row) string { return durationText(r.elapsed()*time.Duration(r.cpuCount()), false) }},
	{"CPUTimeRAW", 10, func(r row) string { return fmt.Sprint(int(r.elapsed().Seconds()) * r.cpuCount()) }},
	{"Elapsed", 10, func(r row) string { return durationText(r.elapsed(), false) }},
	{"ElapsedRaw", 10, func(r row) string { return fmt.Sprint(int(r.elapsed().Seconds())) }},
	{"End", 19, func(r row) string { return timeText(r.item.Ended, "Unknown") }},
	{"ExitCode", 8, row.exitCode},
	{"JobID", -12, row.id},
	{"JobIDRaw", -12, row.number},
	{"JobName", 10, row.name},
	{"NCPUS", 10, row.cpus},
	{"NNodes", 8, row.nodes},
	{"NodeList", 15, func(r row) string { return r.hostsOr("None assigned") }},
	{"Partition", 10, always[row](partition)},
	{"Reason", 22, row.reason},
	{"ReqCPUS", 8, row.cpus},
	{"ReqMem", 10, row.memory},
	{"ReqTRES", 10, row.trackedResources},
	{"Start", 19, func(r row) string { return timeText(r.item.Started, "Unknown") }},
	{"State", 10, row.recordedState},
	{"Submit", 19, row.submitted},
	{"Timelimit", 10, func(r row) string { return r.limit(false) }},
	{"User", 9, row.owner},
	{"WorkDir", 20, row.directory},
	// In Slurm, only the lines of steps have these values.
	{"AveCPU", 10, always[row]("")},
	{"AveRSS", 10, always[row]("")},
	{"MaxRSS", 10, always[row]("")},
	{"MaxVMSize", 10, always[row]("")},
	{"NTasks", 8, always[row]("")},
}

var stepSuffix = pattern.Of(`\.(batch|extern|interactive|\d+)$`)

func defineSacct(set *pflag.FlagSet) func(invocation) error {
	var f filter
	var table accountTable
	from, until := 0.0, math.Inf(1)
	f.define(set, "state", "s", "N")
	f.defineNames(set, "")
	table.define(set)
	set.StringSliceVarP(&f.ids, "jobs", "j", nil, "IDs of jobs; that of a step, such as 7.batch, selects its job")
	set.BoolVar(&f.expand, "array", false, "print a line for each waiting item of an array")
	set.FuncP("starttime", "S", "omit jobs that ended earlier (default without --jobs: today)", flags.Into(&from, parseMoment))
	set.FuncP("endtime", "E", "omit jobs that were submitted later", flags.Into(&until, parseMoment))
	set.BoolP("allocations", "X", true, "omit steps")
	set.StringVar(&table.delimiter, "delimiter", "", "text to print instead of |")
	definePartition(set, "r")
	allUsers := set.BoolP("allusers", "a", false, "list the jobs of all users")
	brief := set.BoolP("brief", "b", false, "print the ID, the state and the exit code")
	format := set.StringSliceP("format", "o", nil, "fields, with optional widths as in JobName%30")
	return func(call invocation) error {
		if *brief {
			*format = append(*format, "JobID,State,ExitCode")
		}
		if err := table.parse(cmp.Or(strings.Join(*format, ","), os.Getenv("SACCT_FORMAT"), "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode")); err != nil {
			return err
		}
		if len(f.ids) == 0 && !set.Changed("starttime") && !set.Changed("endtime") {
			from, _ = parseMoment("today")
		}
		for i, id := range f.ids {
			f.ids[i] = stepSuffix().ReplaceAllString(id, "")
		}
		f.mine = !*allUsers && len(f.users)+len(f.ids) == 0
		rows, err := f.find(call)
		if err != nil {
			return err
		}
		markResults(rows, f.ids)
		return table.write(call.OutOrStdout(), slices.DeleteFunc(rows, func(r row) bool {
			return math.Floor(r.Submitted) > until || r.State.Ended() && r.Progress.GetEnded() < from
		}))
	}
}

// markResults lets one item of each ended array stand for it, unless ids select that item by its number. In Slurm, the last item has the
// ID of its array. Snakemake waits for that row, and takes its state for all items.
func markResults(rows []row, ids []string) {
	var status *pb.Status
	var result *pb.Item
	for i, r := range rows {
		if r.Job.GetArray() == "" || !r.State.Ended() {
			continue
		}
		if r.Status != status {
			status, result = r.Status, resultOf(r.Status)
		}
		rows[i].standsForArray = r.item.Index == result.Index && !slices.Contains(ids, r.number())
	}
}

// resultOf returns the last unsuccessful item of a job, or else its last one.
func resultOf(status *pb.Status) (result *pb.Item) {
	for item := range status.AllItems() {
		if result == nil || result.State == pb.State_SUCCEEDED || item.State != pb.State_SUCCEEDED {
			result = item
		}
	}
	return result
}

// accountTable is the output of sacct.
type accountTable struct {
	columns                         []accountField
	noHeader, separated, terminated bool
	delimiter                       string
}

func (t *accountTable) define(set *pflag.FlagSet) {
	set.BoolVarP(&t.noHeader, "noheader", "n", false, "omit the header")
	set.BoolVarP(&t.terminated, "parsable", "p", false, "end each field with |")
	set.BoolVarP(&t.separated, "parsable2", "P", false, "separate the fields by |")
}

func (t *accountTable) parse(format string) error {
	for _, column := range cli.SplitList(format) {
		name, digits, _ := strings.Cut(column, "%")
		at := slices.IndexFunc(accountFields, func(f accountField) bool {
			return name != "" && strings.HasPrefix(strings.ToLower(f.name), strings.ToLower(name))
		})
		width, err := strconv.ParseInt(cmp.Or(digits, "0"), 10, 12)
		if at < 0 || err != nil || strings.EqualFold(name, "ALL") { // ALL must not match AllocCPUS as an abbreviation.
			return fmt.Errorf("the field %s is not supported", column)
		}
		f := accountFields[at]
		f.width = cmp.Or(int(width), f.width)
		t.columns = append(t.columns, f)
	}
	return nil
}

func (t *accountTable) write(to io.Writer, rows []row) error {
	out, aligned := bufio.NewWriter(to), !t.separated && !t.terminated
	line := func(cell func(accountField) string) {
		for i, f := range t.columns {
			value, width := cli.Printable(cell(f)), max(f.width, -f.width)
			switch {
			case aligned && utf8.RuneCountInString(value) > width:
				value = string([]rune(value)[:width-1]) + "+ "
			case aligned:
				value = pad(value, width, f.width > 0) + " "
			case t.terminated || i < len(t.columns)-1:
				value += cmp.Or(t.delimiter, "|")
			}
			out.WriteString(value)
		}
		out.WriteString("\n")
	}
	if !t.noHeader {
		if line(func(f accountField) string { return f.name }); aligned {
			line(func(f accountField) string { return strings.Repeat("-", max(f.width, -f.width)) })
		}
	}
	for _, r := range rows {
		line(func(f accountField) string { return f.value(r) })
	}
	return out.Flush()
}
