// Package report prints the results of benchmarks with their goals and baselines, as a table, as JSON, and in
// README.md.
package report

import (
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/procfs"
)

// Measurement is one result. Lower is better, except for rates.
type Measurement struct {
	Name  string  `json:"name"`
	Unit  string  `json:"unit"` // MB are 2^20 bytes
	Value float64 `json:"value"`
	Rate  bool    `json:"rate,omitempty"`
	Note  string  `json:"note,omitempty"`
	// Baseline names a minimal operation that was measured in the same run.
	Baseline      string  `json:"baseline,omitempty"`
	BaselineValue float64 `json:"baseline_value,omitempty"`
	// Goal is a limit for Value, and GoalRatio for its ratio to BaselineValue. Zero means no goal.
	Goal      float64 `json:"goal,omitempty"`
	GoalRatio float64 `json:"goal_ratio,omitempty"`
	// GoalZero is for a number of events that must not occur.
	GoalZero bool `json:"goal_zero,omitempty"`
	// Operations is the amount of work that was done, if the measurement lasted for a fixed time.
	Operations int64 `json:"operations,omitempty"`
}

// Median returns the median of a sample as a measurement.
func Median(name, unit string, sample Sample) Measurement {
	return Measurement{
		Name: name, Unit: unit, Value: sample.Median(),
		Note: fmt.Sprintf("median of %d: %s to %s", len(sample), number(sample.Percentile(0)), number(sample.Percentile(100))),
	}
}

// Best returns the highest value of a rate. It depends less on other load than the median.
func Best(name, unit string, sample Sample) Measurement {
	return Measurement{
		Name: name, Unit: unit, Value: sample.Percentile(100), Rate: true,
		Note: fmt.Sprintf("best of %d; median %s", len(sample), number(sample.Median())),
	}
}

// Within sets the goal.
func (m Measurement) Within(goal float64) Measurement {
	m.Goal = goal
	return m
}

// Over sets the baseline.
func (m Measurement) Over(baseline string, value float64) Measurement {
	m.Baseline, m.BaselineValue = baseline, value
	return m
}

// Amount returns the value with its unit.
func (m Measurement) Amount() string { return amount(m.Value, m.Unit) }

func amount(value float64, unit string) string {
	if unit == "×" {
		return number(value) + unit
	}
	return number(value) + " " + unit
}

// cells returns the columns of a table.
func (m Measurement) cells() []string {
	cells := []string{m.Name, m.Amount(), m.Note, "", "", ""}
	ratio := m.Value / m.BaselineValue
	if m.Baseline != "" {
		cells[3] = fmt.Sprintf("%s× %s (%s %s)", number(ratio), m.Baseline, number(m.BaselineValue), m.Unit)
	}
	met := false
	switch {
	case m.GoalZero:
		cells[4], met = "0", m.Value == 0
	case m.Goal == 0 && m.GoalRatio == 0:
		return cells
	case m.GoalRatio > 0 && m.Rate:
		cells[4], met = "≥ "+number(m.GoalRatio)+"×", ratio >= m.GoalRatio
	case m.GoalRatio > 0:
		cells[4], met = "≤ "+number(m.GoalRatio)+"×", ratio <= m.GoalRatio
	case m.Rate:
		cells[4], met = "≥ "+amount(m.Goal, m.Unit), m.Value >= m.Goal
	default:
		cells[4], met = "≤ "+amount(m.Goal, m.Unit), m.Value <= m.Goal
	}
	if cells[5] = "met"; !met {
		cells[5] = "MISSED"
	}
	return cells
}

// number formats a value with three significant digits and all digits before the decimal point.
func number(value float64) string {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		return "none"
	}
	decimals := 2
	for limit := 10.0; decimals > 0 && math.Abs(value) >= limit; limit *= 10 {
		decimals--
	}
	return strconv.FormatFloat(value, 'f', decimals, 64)
}

// Sample has repeated measurements in any order.
type Sample []float64

// Milliseconds converts durations to a sample.
func Milliseconds(durations []time.Duration) Sample {
	sample := make(Sample, len(durations))
	for i, d := range durations {
		sample[i] = d.Seconds() * 1000
	}
	return sample
}

// Median returns the middle value, or the mean of the two middle values. It is NaN if the sample is empty.
func (s Sample) Median() float64 {
	if len(s) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// Percentile returns the lowest value that at least p percent of the sample don't exceed. It is NaN if the sample is empty.
func (s Sample) Percentile(p float64) float64 {
	if len(s) == 0 {
		return math.NaN()
	}
	rank := int(math.Ceil(p / 100 * float64(len(s))))
	return slices.Sorted(slices.Values(s))[max(rank, 1)-1]
}

// Run is the result of a benchmark.
type Run struct {
	Benchmark    string        `json:"benchmark"`
	Conditions   string        `json:"conditions"`
	Measurements []Measurement `json:"measurements"`
}

// ReadConditions describes the machine, its load and the measured commit.
func ReadConditions() string {
	cpu, load, kernel, commit := "unknown CPU", "unknown", "unknown", "unknown"
	if proc, err := procfs.NewDefaultFS(); err == nil {
		if info, err := proc.CPUInfo(); err == nil && len(info) > 0 {
			cpu = info[0].ModelName
		}
		if average, err := proc.LoadAvg(); err == nil {
			load = fmt.Sprintf("%.2f", average.Load1)
		}
	}
	if release, err := os.ReadFile("/proc/sys/kernel/osrelease"); err == nil {
		kernel = strings.TrimSpace(string(release))
	}
	if described, err := exec.Command("git", "describe", "--always", "--dirty=+").Output(); err == nil {
		commit = strings.TrimSpace(string(described))
	}
	return fmt.Sprintf("%s, %d cores, Linux %s, %s, commit %s, %s, load before %s",
		cpu, runtime.NumCPU(), kernel, runtime.Version(), commit, time.Now().UTC().Format("2006-01-02 15:04 UTC"), load)
}

func (r Run) rows() [][]string {
	rows := [][]string{{"measured", "", "", "baseline", "goal", ""}}
	for _, m := range r.Measurements {
		rows = append(rows, m.cells())
	}
	return rows
}

// Print writes a table for a terminal.
func (r Run) Print(out io.Writer) {
	fmt.Fprintf(out, "%s: %s\n\n", r.Benchmark, r.Conditions)
	rows := r.rows()
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			line.WriteString(cell + strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)+2))
		}
		fmt.Fprintln(out, strings.TrimRight(line.String(), " "))
	}
	fmt.Fprintln(out)
}

// Write replaces the section of a benchmark in a Markdown file. The section ends at the next heading.
func Write(path string, run Run) error {
	document, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	heading := "### " + run.Benchmark + "\n"
	before, after, found := strings.Cut(string(document), heading)
	if !found {
		return fmt.Errorf("%s has no line %q", path, strings.TrimSpace(heading))
	}
	if next := strings.Index(after, "\n#"); next >= 0 {
		after = after[next:]
	} else {
		after = ""
	}
	var section strings.Builder
	for i, row := range run.rows() {
		fmt.Fprintf(&section, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			section.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return os.WriteFile(path, []byte(before+heading+"\n"+section.String()+"\n"+run.Conditions+"\n"+after), 0o644)
}
