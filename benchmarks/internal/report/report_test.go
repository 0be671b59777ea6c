package report

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestSample(t *testing.T) {
	for _, test := range []struct {
		sample           Sample
		median, p50, p99 float64
	}{
		{Sample{7}, 7, 7, 7},
		{Sample{3, 1, 2}, 2, 2, 3},
		{Sample{4, 1, 3, 2}, 2.5, 2, 4},
		{Milliseconds([]time.Duration{time.Second, time.Millisecond}), 500.5, 1, 1000},
	} {
		if got := test.sample.Median(); got != test.median {
			t.Errorf("median of %v: %v, want %v", test.sample, got, test.median)
		}
		if got := test.sample.Percentile(50); got != test.p50 {
			t.Errorf("50th percentile of %v: %v, want %v", test.sample, got, test.p50)
		}
		if got := test.sample.Percentile(99); got != test.p99 {
			t.Errorf("99th percentile of %v: %v, want %v", test.sample, got, test.p99)
		}
	}
	if !math.IsNaN(Sample{}.Median()) || !math.IsNaN(Sample{}.Percentile(99)) {
		t.Error("an empty sample has a median or a percentile")
	}
}

// example has a row for each kind of goal.
var example = Run{
	Benchmark: "example", Conditions: "a machine", Seconds: 12,
	Measurements: []Measurement{
		Median("fast", "ms", Sample{3, 1, 2}).Over("nothing", 0.5).Within(50),
		{Name: "heavy", Unit: "MB", Value: 80, Goal: 40},
		{Name: "isolated", Unit: "ms", Value: 90, Baseline: "plain", BaselineValue: 60, GoalRatio: 2},
		{Name: "ahead", Unit: "ms", Value: 20, Baseline: "peer", BaselineValue: 160, GoalLead: 10},
		{Name: "no goal", Unit: "s", Value: 1234.5},
		Best("rate", "tasks/s", Sample{150, 200, 175}).Within(100),
		Median("no result", "ms", nil).Within(5),
	},
}

func TestPrint(t *testing.T) {
	var out strings.Builder
	example.Print(&out)
	want := `example, in 12 s: a machine

measured   result                                  baseline                       goal
fast       2.00 ms      median of 3: 1.00 to 3.00  4.00× nothing (0.50 ms)        ≤50.0
heavy      80.0 MB                                                                ≤40.0 MISSED
isolated   90.0 ms                                 1.50× plain (60.0 ms)          ≤2.00×
ahead      20.0 ms                                 8.00× lead over peer (160 ms)  ≥10.0× lead MISSED
no goal    1234 s
rate       200 tasks/s  best of 3; median 175                                     ≥100
no result  none ms      median of 0: none to none                                 ≤5.00 MISSED

`
	if out.String() != want {
		t.Errorf("printed\n%s\nwant\n%s", out.String(), want)
	}
}

// New results replace the table of the same benchmark. The rest of the document doesn't change.
func TestWrite(t *testing.T) {
	const (
		old   = "| old | result | goal |\n|---|---|---|\n| a | 1 s | ≤2.00 |\n"
		other = "\n### other\n\n" + old
		table = `| a machine | result | goal |
|---|---|---|
| fast | 2.00 ms, 4.00× nothing | ≤50.0 |
| heavy | 80.0 MB | ≤40.0 MISSED |
| isolated | 90.0 ms, 1.50× plain | ≤2.00× |
| ahead | 20.0 ms, 8.00× lead over peer | ≥10.0× lead MISSED |
| rate | 200 tasks/s | ≥100 |
| no result | none ms | ≤5.00 MISSED |
`
	)
	path := filepath.Join(t.TempDir(), "README.md")
	for before, want := range map[string]string{
		"### example\n\nmethod\n" + other:                        "### example\n\nmethod\n\n" + table + other,
		"### example\n\nmethod\n\n" + old + "\nreason\n" + other: "### example\n\nmethod\n\n" + table + "\nreason\n" + other,
	} {
		if err := errors.Join(os.WriteFile(path, []byte(before), 0o644), Write(path, example)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("got\n%s\nwant\n%s\n%v", got, want, err)
		}
	}
	if err := Write(path, Run{Benchmark: "unknown"}); err == nil || !strings.Contains(err.Error(), "### unknown") {
		t.Errorf("a benchmark without a section: %v", err)
	}
}

func TestGoalOfZero(t *testing.T) {
	for value, want := range []string{"0", "0 MISSED"} {
		if got := (Measurement{Value: float64(value), GoalZero: true}).verdict(); got != want {
			t.Errorf("%d events: got %q, want %q", value, got, want)
		}
	}
}
