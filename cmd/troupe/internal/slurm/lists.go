package slurm

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

func defineSqueue(set *pflag.FlagSet) func(invocation) error {
	var f filter
	set.StringSliceVarP(&f.ids, "jobs", "j", nil, "IDs of jobs")
	set.StringSliceVarP(&f.users, "user", "u", nil, "users")
	set.StringSliceVarP(&f.names, "name", "n", nil, "names of jobs")
	set.StringSliceVarP(&f.states, "states", "t", nil, "states, or all")
	set.BoolVar(&f.mine, "me", false, "list only your jobs")
	set.BoolP("array", "r", true, "print a line for each item of an array")
	defineChoice(set, "partition", "p", "partition", partition)
	format := set.StringP("format", "o", "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R", "fields")
	noHeader := set.BoolP("noheader", "h", false, "omit the header")
	line := func(cell func(field) string) (string, error) {
		return formatLine(*format, func(letter byte) (string, bool) {
			at := slices.IndexFunc(fields, func(f field) bool { return f.letter == letter })
			return cell(fields[max(at, 0)]), at >= 0
		})
	}
	return func(call invocation) error {
		header, err := line(func(f field) string { return f.title })
		if err != nil {
			return err
		}
		f.onlyActive = len(f.states) == 0
		rows, err := f.find(call)
		if err != nil {
			return err
		}
		out := bufio.NewWriter(call.OutOrStdout())
		if !*noHeader {
			fmt.Fprintln(out, header)
		}
		for _, r := range rows {
			values, _ := line(func(f field) string { return f.value(r) }) // The header had the same fields.
			fmt.Fprintln(out, values)
		}
		return out.Flush()
	}
}

func defineSacct(set *pflag.FlagSet) func(invocation) error {
	var f filter
	var table accountTable
	from, until := 0.0, math.Inf(1)
	set.StringSliceVarP(&f.ids, "jobs", "j", nil, "IDs of jobs")
	set.StringSliceVarP(&f.users, "user", "u", nil, "users (default: you)")
	set.StringSliceVar(&f.names, "name", nil, "names of jobs")
	set.StringSliceVarP(&f.states, "state", "s", nil, "states")
	set.FuncP("starttime", "S", "omit jobs that ended earlier", flags.Into(&from, parseMoment))
	set.FuncP("endtime", "E", "omit jobs that were submitted later", flags.Into(&until, parseMoment))
	set.BoolP("allocations", "X", true, "omit steps")
	defineChoice(set, "clusters", "M", "clusters", "all")
	set.BoolVarP(&table.noHeader, "noheader", "n", false, "omit the header")
	set.BoolVarP(&table.terminated, "parsable", "p", false, "end each field with |")
	set.BoolVarP(&table.separated, "parsable2", "P", false, "separate the fields by |")
	allUsers := set.BoolP("allusers", "a", false, "list the jobs of all users")
	format := set.StringP("format", "o", "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode", "fields, with optional widths as in JobName%30")
	return func(call invocation) error {
		if err := table.parse(*format); err != nil {
			return err
		}
		f.mine = !*allUsers && len(f.users)+len(f.ids) == 0
		rows, err := f.find(call)
		if err != nil {
			return err
		}
		return table.write(call.OutOrStdout(), slices.DeleteFunc(rows, func(r row) bool {
			return r.Submitted > until || r.State.Ended() && r.Progress.GetEnded() < from
		}))
	}
}

// accountTable is the output of sacct.
type accountTable struct {
	columns                         []field
	noHeader, separated, terminated bool
}

func (t *accountTable) parse(format string) error {
	for _, column := range cli.SplitList(format) {
		name, digits, _ := strings.Cut(column, "%")
		at := slices.IndexFunc(fields, func(f field) bool { return f.name != "" && strings.EqualFold(f.name, name) })
		width, err := strconv.ParseInt(cmp.Or(digits, "0"), 10, 12)
		if at < 0 || err != nil {
			return fmt.Errorf("the field %s is not supported", column)
		}
		f := fields[at]
		f.width = cmp.Or(int(width), f.width)
		t.columns = append(t.columns, f)
	}
	return nil
}

func (t *accountTable) write(to io.Writer, rows []row) error {
	out, aligned := bufio.NewWriter(to), !t.separated && !t.terminated
	line := func(cell func(field) string) {
		for i, f := range t.columns {
			value, width := cli.Printable(cell(f)), max(f.width, -f.width)
			switch {
			case aligned && utf8.RuneCountInString(value) > width:
				value = string([]rune(value)[:width-1]) + "+ "
			case aligned:
				value = pad(value, width, f.width > 0) + " "
			case t.terminated || i < len(t.columns)-1:
				value += "|"
			}
			out.WriteString(value)
		}
		out.WriteString("\n")
	}
	if !t.noHeader {
		if line(func(f field) string { return f.name }); aligned {
			line(func(f field) string { return strings.Repeat("-", max(f.width, -f.width)) })
		}
	}
	for _, r := range rows {
		line(func(f field) string { return f.value(r) })
	}
	return out.Flush()
}

func defineSinfo(set *pflag.FlagSet) func(invocation) error {
	format := set.StringP("format", "o", "%9P %.5a %.10l %.6D %N", "fields")
	noHeader := set.BoolP("noheader", "h", false, "omit the header")
	defineChoice(set, "partition", "p", "partition", partition)
	return func(call invocation) error {
		c, err := call.client()
		if err != nil {
			return err
		}
		answer, err := c.Leader.MasterCall(call.Context(), masterv1.Call_GET_AGENTS)
		if err != nil {
			return err
		}
		var hosts []string
		for _, agent := range answer.GetGetAgents().GetAgents() {
			hosts = append(hosts, agent.GetAgentInfo().GetHostname())
		}
		slices.SortFunc(hosts, cli.Natural)
		lines := []map[byte]string{
			{'P': "PARTITION", 'R': "PARTITION", 'a': "AVAIL", 'l': "TIMELIMIT", 'D': "NODES", 'N': "NODELIST"},
			{'P': partition + "*", 'R': partition, 'a': "up", 'l': "infinite", 'D': fmt.Sprint(len(hosts)), 'N': strings.Join(hosts, ",")},
		}
		if *noHeader {
			lines = lines[1:]
		}
		for _, values := range lines {
			line, err := formatLine(*format, func(letter byte) (string, bool) { value, known := values[letter]; return value, known })
			if err != nil {
				return err
			}
			fmt.Fprintln(call.OutOrStdout(), line)
		}
		return nil
	}
}
