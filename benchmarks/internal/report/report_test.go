package report

import (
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
	Benchmark: "example", Conditions: "a machine",
	Measurements: []Measurement{
		Median("fast", "ms", Sample{3, 1, 2}).Over("nothing", 0.5).Within(50),
		{Name: "heavy", Unit: "MB", Value: 80, Goal: 40},
		{Name: "isolated", Unit: "ms", Value: 90, Baseline: "plain", BaselineValue: 60, GoalRatio: 2},
		{Name: "no goal", Unit: "s", Value: 1234.5},
		Best("rate", "tasks/s", Sample{150, 200, 175}).Within(100),
		Median("no result", "ms", nil).Within(5),
	},
}

func TestPrint(t *testing.T) {
	var out strings.Builder
	example.Print(&out)
	want := `example: a machine

measured                                           baseline                 goal
fast       2.00 ms      median of 3: 1.00 to 3.00  4.00× nothing (0.50 ms)  ≤ 50.0 ms      met
heavy      80.0 MB                                                          ≤ 40.0 MB      MISSED
isolated   90.0 ms                                 1.50× plain (60.0 ms)    ≤ 2.00×        met
no goal    1234 s
rate       200 tasks/s  best of 3; median 175                               ≥ 100 tasks/s  met
no result  none ms      median of 0: none to none                           ≤ 5.00 ms      MISSED

`
	if out.String() != want {
		t.Errorf("printed\n%s\nwant\n%s", out.String(), want)
	}
}

// New results replace the previous ones of the same benchmark. The rest of the document doesn't change.
func TestWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "README.md")
	if err := os.WriteFile(path, []byte("before\n\n### example\n\nold\n\n### other\n\nkept\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := Write(path, example); err != nil {
			t.Fatal(err)
		}
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	document := string(content)
	if !strings.HasPrefix(document, "before\n\n### example\n\n| measured |") || !strings.HasSuffix(document, "|\n\na machine\n\n### other\n\nkept\n") ||
		strings.Contains(document, "old") || strings.Count(document, "| heavy |") != 1 {
		t.Errorf("document:\n%s", document)
	}
	if err := Write(path, Run{Benchmark: "unknown"}); err == nil || !strings.Contains(err.Error(), "### unknown") {
		t.Errorf("a benchmark without a section: %v", err)
	}
}

func TestGoalOfZero(t *testing.T) {
	for value, want := range []string{"met", "MISSED"} {
		if got := (Measurement{Value: float64(value), GoalZero: true}).cells()[5]; got != want {
			t.Errorf("%d events: got %q, want %q", value, got, want)
		}
	}
}
