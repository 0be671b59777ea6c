package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/units"
)

const (
	// chartWidth is the maximum number of characters of a chart.
	chartWidth = 60
	// maxRows limits the lists of events and workloads. The output in JSON has all of them.
	maxRows = 20
)

// historyQuery contains the arguments of `troupe top --since`.
type historyQuery struct {
	name         string
	since, until time.Duration
	byMemory     bool
}

func (q historyQuery) fetch(ctx context.Context, leader cli.Endpoint) (cli.Listed, error) {
	ago := func(age time.Duration) []string { return []string{strconv.Itoa(-int(math.Ceil(age.Seconds())))} }
	report := &history.Report{}
	err := leader.Get(ctx, history.Path+"?"+url.Values{"name": {q.name}, "since": ago(q.since), "until": ago(q.until)}.Encode(), report)
	if refusal, is := errors.AsType[*cli.HTTPError](err); is && refusal.Status == http.StatusNotFound {
		err = errors.New("the leading master keeps no history; upgrade the cluster")
	}
	if err != nil {
		return cli.Listed{}, err
	}
	if q.name != "" && len(report.Workloads)+len(report.Hosts)+len(report.Missing) == 0 {
		return cli.Listed{}, cli.NotFound(fmt.Errorf("no app, group, job or host %s has samples in this period; omit the name to list them", q.name))
	}
	if q.byMemory {
		slices.SortStableFunc(report.Workloads, func(a, b history.Total) int { return cmp.Compare(b.Mem, a.Mem) })
	}
	listed := cli.Listed{Objects: report, Table: func(out io.Writer) error { return writeHistory(out, report) }}
	for _, one := range report.Workloads {
		listed.Names = append(listed.Names, one.Name)
	}
	return listed, nil
}

func writeHistory(out io.Writer, report *history.Report) error {
	if len(report.Times) == 0 {
		_, err := fmt.Fprintln(out, "No samples in this period. Hosts keep them for a week.")
		return err
	}
	writeCharts(out, report)
	for _, missing := range report.Missing {
		text := missing.Reason
		if missing.Hostname != "" {
			text = "the samples of " + missing.Hostname + " are missing: " + text
		}
		fmt.Fprintln(out, "Incomplete:", cli.Printable(text))
	}
	return errors.Join(writeWorst(out, report), writeEvents(out, report.Events), writeTotals(out, report.Workloads))
}

func moment(seconds int64) string { return time.Unix(seconds, 0).Format("2006-01-02 15:04") }

func fixed(value float64) string        { return strconv.FormatFloat(value, 'f', 2, 64) }
func size(bytes float64) string         { return cli.Megabytes(math.Round(bytes / (1 << 20))) }
func percentage(share float64) string   { return fmt.Sprintf("%.0f%%", 100*share) }
func milliseconds(value float64) string { return fmt.Sprintf("%.0f ms", value) }

// writeCharts prints a line for each series. A character shows the highest value of its intervals, and a space is a gap.
func writeCharts(out io.Writer, report *history.Report) {
	perColumn := (len(report.Times) + chartWidth - 1) / chartWidth
	end := report.Times[len(report.Times)-1] + report.Interval
	fmt.Fprintf(out, "%s to %s, %s per character\n\n", moment(report.Times[0]), moment(end),
		units.FormatAge(time.Duration(int64(perColumn)*report.Interval)*time.Second))
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	// A full bar stands for the highest value, or for full if that is higher.
	chart := func(title string, series history.Series, full float64, format func(float64) string) {
		peak := highest(series)
		if math.IsNaN(peak) {
			return
		}
		var bars strings.Builder
		for column := range slices.Chunk(series, perColumn) {
			bars.WriteRune(bar(highest(column), max(peak, full)))
		}
		summary := "none"
		if peak > 0 {
			summary = "up to " + format(peak) + " at " + moment(report.Times[slices.Index(series, peak)])
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", cli.Printable(title), &bars, summary)
	}
	if traffic := report.Traffic; traffic != nil {
		chart("requests/s", traffic.RequestRate, 0, fixed)
		chart("errors/s", traffic.ErrorRate, 0, fixed)
		chart("latency p95", traffic.P95Millis, 0, milliseconds)
	}
	chart("CPUs", report.Usage.CPUs, 0, fixed)
	if highest(report.Usage.Throttled) > 0 {
		chart("throttled", report.Usage.Throttled, 1, percentage)
	}
	chart("memory", report.Usage.Mem, 0, size)
	for _, host := range report.Hosts {
		chart(host.Hostname+" CPUs", shares(host.CPUs, host.CPUsTotal), 1, percentage)
		if len(report.Hosts) == 1 {
			chart(host.Hostname+" memory", shares(host.Mem, host.MemTotal), 1, percentage)
			chart(host.Hostname+" disk", shares(host.Disk, host.DiskTotal), 1, percentage)
		}
	}
	if len(report.Events) > 0 {
		fmt.Fprintf(table, "events\t%s\tD deployment, R restart, P problem, A agent\n", eventMarks(report, perColumn))
	}
}

// highest is NaN if the series has only gaps.
func highest(series history.Series) float64 {
	if values := slices.DeleteFunc(slices.Clone(series), math.IsNaN); len(values) > 0 {
		return slices.Max(values)
	}
	return math.NaN()
}

func shares(used, total history.Series) history.Series {
	series := make(history.Series, min(len(used), len(total)))
	for i := range series {
		series[i] = used[i] / total[i]
	}
	return series
}

func bar(value, full float64) rune {
	bars := []rune("▁▂▃▄▅▆▇█")
	if math.IsNaN(value) {
		return ' '
	}
	return bars[min(max(int(math.Ceil(value/cmp.Or(full, 1)*float64(len(bars)-1))), 0), len(bars)-1)]
}

// eventMarks has the initial of the first event that begins in each column.
func eventMarks(report *history.Report, perColumn int) []byte {
	marks := []byte(strings.Repeat(" ", (len(report.Times)+perColumn-1)/perColumn))
	for _, event := range slices.Backward(report.Events) {
		column := max(event.Time-report.Times[0], 0) / (int64(perColumn) * report.Interval)
		marks[min(int(column), len(marks)-1)] = strings.ToUpper(event.Kind + " ")[0]
	}
	return marks
}

func length(since, until int64) string {
	if until <= since {
		return ""
	}
	return units.FormatAge(time.Duration(until-since) * time.Second)
}

func writeWorst(out io.Writer, report *history.Report) error {
	if len(report.Worst) == 0 {
		return nil
	}
	// Each cause has its own line, and only the first one has the figures.
	type row struct{ from, length, errors, latency, cause string }
	var rows []row
	for _, spell := range report.Worst {
		line := row{from: moment(spell.Time), length: length(spell.Time, spell.End)}
		if spell.Requests > 0 {
			line.errors, line.latency = fmt.Sprintf("%d of %d", spell.Errors, spell.Requests), milliseconds(spell.P95Millis)
		}
		if len(spell.Causes) == 0 {
			spell.Causes = []string{"no event or shortage"}
		}
		for _, line.cause = range spell.Causes {
			rows, line = append(rows, line), row{}
		}
	}
	fmt.Fprintln(out, "\nWorst minutes:")
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "FROM\tFOR\tERRORS\tP95\tAT THAT TIME")
	for _, r := range rows {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", r.from, r.length, r.errors, r.latency, cli.Printable(r.cause))
	}
	return table.Flush()
}

func writeEvents(out io.Writer, events []history.Event) error {
	if len(events) == 0 {
		return nil
	}
	fmt.Fprintf(out, "\nEvents%s:\n", excerpt("last", len(events)))
	return cli.WriteTable(out, []cli.Column[history.Event]{
		{Name: "TIME", Text: func(e history.Event) string { return time.Unix(e.Time, 0).Format(time.DateTime) }},
		{Name: "FOR", Text: func(e history.Event) string { return length(e.Time, e.End) }},
		{Name: "HOST", Text: func(e history.Event) string { return e.Hostname }},
		{Name: "EVENT", Text: func(e history.Event) string { return e.Text }},
	}, events[max(0, len(events)-maxRows):], false)
}

func writeTotals(out io.Writer, totals []history.Total) error {
	if len(totals) == 0 {
		return nil
	}
	ofTraffic := func(text func(history.Total) string) func(history.Total) string {
		return func(t history.Total) string {
			if t.Requests == 0 {
				return ""
			}
			return text(t)
		}
	}
	fmt.Fprintf(out, "\nAverages and totals%s:\n", excerpt("first", len(totals)))
	return cli.WriteTable(out, []cli.Column[history.Total]{
		{Name: "NAME", Text: func(t history.Total) string { return t.Name }},
		{Name: "CPUS", Right: true, Text: func(t history.Total) string { return fixed(t.CPUs) }},
		{Name: "MEM", Right: true, Text: func(t history.Total) string { return size(t.Mem) }},
		{Name: "RESTARTS", Right: true, Text: func(t history.Total) string { return fmt.Sprint(t.Restarts) }},
		{Name: "REQUESTS", Right: true, Text: ofTraffic(func(t history.Total) string { return fmt.Sprint(t.Requests) })},
		{Name: "ERRORS", Right: true, Text: ofTraffic(func(t history.Total) string { return fmt.Sprint(t.Errors) })},
		{Name: "P95", Right: true, Text: ofTraffic(func(t history.Total) string { return milliseconds(t.P95Millis) })},
	}, totals[:min(len(totals), maxRows)], false)
}

func excerpt(which string, count int) string {
	if count <= maxRows {
		return ""
	}
	return fmt.Sprintf(" (the %s %d of %d; -o json has all)", which, maxRows, count)
}
