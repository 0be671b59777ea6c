// Package report prints the results of benchmarks with their goals and baselines, as a table, as JSON, and in
// README.md.
package report

import (
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"regexp"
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
	// GoalLead is the least factor by which Value must be lower than BaselineValue.
	GoalLead float64 `json:"goal_lead,omitempty"`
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

// goal returns the goal as text, which is empty if there is none, and whether it is met.
func (m Measurement) goal() (text string, met bool) {
	switch ratio := m.Value / m.BaselineValue; {
	case m.GoalZero:
		return "0", m.Value == 0
	case m.GoalLead > 0:
		return "≥" + number(m.GoalLead) + "× lead", 1/ratio >= m.GoalLead
	case m.GoalRatio > 0 && m.Rate:
		return "≥" + number(m.GoalRatio) + "×", ratio >= m.GoalRatio
	case m.GoalRatio > 0:
		return "≤" + number(m.GoalRatio) + "×", ratio <= m.GoalRatio
	case m.Goal == 0:
		return "", false
	case m.Rate:
		return "≥" + number(m.Goal), m.Value >= m.Goal
	}
	return "≤" + number(m.Goal), m.Value <= m.Goal
}

// verdict returns the goal, with a mark if it is missed.
func (m Measurement) verdict() string {
	goal, met := m.goal()
	if goal != "" && !met {
		return goal + " MISSED"
	}
	return goal
}

// comparison relates the value to the baseline.
func (m Measurement) comparison() string {
	switch {
	case m.Baseline == "":
		return ""
	case m.GoalLead > 0:
		return fmt.Sprintf("%s× lead over %s", number(m.BaselineValue/m.Value), m.Baseline)
	}
	return fmt.Sprintf("%s× %s", number(m.Value/m.BaselineValue), m.Baseline)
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
	Seconds      float64       `json:"seconds"`
	Measurements []Measurement `json:"measurements"`
}

// ReadConditions describes the machine and the measured commit.
func ReadConditions() string {
	cpu, commit := "unknown CPU", "unknown"
	if proc, err := procfs.NewDefaultFS(); err == nil {
		if info, err := proc.CPUInfo(); err == nil && len(info) > 0 {
			cpu = info[0].ModelName
		}
	}
	if described, err := exec.Command("git", "describe", "--always", "--dirty=+").Output(); err == nil {
		commit = strings.TrimSpace(string(described))
	}
	return fmt.Sprintf("%s, %d cores, commit %s", cpu, runtime.NumCPU(), commit)
}

// Print writes all measurements as a table for a terminal.
func (r Run) Print(out io.Writer) {
	fmt.Fprintf(out, "%s, in %.0f s: %s\n\n", r.Benchmark, r.Seconds, r.Conditions)
	rows := [][]string{{"measured", "result", "", "baseline", "goal"}}
	for _, m := range r.Measurements {
		baseline := m.comparison()
		if baseline != "" {
			baseline += " (" + amount(m.BaselineValue, m.Unit) + ")"
		}
		rows = append(rows, []string{m.Name, m.Amount(), m.Note, baseline, m.verdict()})
	}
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

// tablePattern matches the results in a section of a Markdown file. The first heading of the table has the conditions.
var tablePattern = regexp.MustCompile(`(?m)^\| .* \| result \| goal \|\n(?:\|.*\n)+`)

// Write stores the measurements that have a goal in a Markdown file. It replaces the table in the section of the benchmark, or
// adds one at its end.
func Write(path string, run Run) error {
	document, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	heading := "### " + run.Benchmark + "\n"
	before, section, found := strings.Cut(string(document), heading)
	if !found {
		return fmt.Errorf("%s has no line %q", path, strings.TrimSpace(heading))
	}
	var after string
	if next := strings.Index(section, "\n#"); next >= 0 {
		section, after = section[:next], section[next:]
	}
	if tablePattern.MatchString(section) {
		section = tablePattern.ReplaceAllLiteralString(section, run.table())
	} else {
		section += "\n" + run.table()
	}
	return os.WriteFile(path, []byte(before+heading+section+after), 0o644)
}

func (r Run) table() string {
	var table strings.Builder
	fmt.Fprintf(&table, "| %s | result | goal |\n|---|---|---|\n", r.Conditions)
	for _, m := range r.Measurements {
		if m.verdict() == "" {
			continue
		}
		result := m.Amount()
		if m.Baseline != "" {
			result += ", " + m.comparison()
		}
		fmt.Fprintf(&table, "| %s | %s | %s |\n", m.Name, result, m.verdict())
	}
	return table.String()
}
