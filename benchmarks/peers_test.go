package main

import (
	"reflect"
	"testing"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

func TestDefaultsAreAdaptedToTheMachineAndTheVersion(t *testing.T) {
	const defaults = "# Defaults: see /etc\nip: 127.0.0.1\nwork_dir: /var/lib/mesos\nnetwork_range: auto\n"
	const help = "      --ip text   address, see --network_range for more\n      --work_dir text   directory\n"
	if got, want := adaptDefaults(defaults, help, "/tmp/a"), "ip: 127.0.0.1\nwork_dir: /tmp/a/var/lib/mesos\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestContendersTakeTurns(t *testing.T) {
	c := &contest{environment: &environment{}, contenders: []*contender{{name: troupeName}, {name: formerName}, {name: swarmName}}}
	var got [][]string
	for _, round := range c.alternate(3) {
		var names []string
		for _, one := range round {
			names = append(names, one.name)
		}
		got = append(got, names)
	}
	want := [][]string{{troupeName, formerName, swarmName}, {formerName, swarmName, troupeName}, {swarmName, troupeName, formerName}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestVersionsAreComparedByMedians(t *testing.T) {
	runs := func(times ...float64) (runs [][]report.Measurement) {
		for _, cpu := range times {
			runs = append(runs, []report.Measurement{{Name: "CPU time", Value: cpu}, {Name: "rate", Value: 60 / cpu}})
		}
		return runs
	}
	got := medians(runs(3, 30, 2), runs(4, 5, 6))
	if cpu := got[0]; cpu.Value != 3 || cpu.BaselineValue != 5 || cpu.GoalRatio != cpuTolerance {
		t.Errorf("got %+v, want 3 over 5 with a goal", cpu)
	}
	if rate := got[1]; rate.Value != 20 || rate.BaselineValue != 12 || rate.GoalRatio != 0 {
		t.Errorf("got %+v, want 20 over 12 without a goal", rate)
	}
}

func TestRatioPerRoundIgnoresTheSpeedOfTheMachine(t *testing.T) {
	for _, c := range []struct {
		cpu, former report.Sample
		want        string
	}{
		{report.Sample{11, 22, 33}, report.Sample{10, 20, 30}, "median of 3: 11.0 to 33.0; ratio per round 1.10 ± 0.00"},
		{report.Sample{10, 22}, report.Sample{11, 20}, "median of 2: 10.0 to 22.0; ratio per round 1.00 ± 0.10"},
		{report.Sample{11}, report.Sample{10}, "median of 1: 11.0 to 11.0"},
	} {
		var runs, formerRuns [][]report.Measurement
		for round := range c.cpu {
			runs = append(runs, []report.Measurement{{Value: c.cpu[round]}})
			formerRuns = append(formerRuns, []report.Measurement{{Value: c.former[round]}})
		}
		if got := medians(runs, formerRuns)[0].Note; got != c.want {
			t.Errorf("%v over %v: got %q, want %q", c.cpu, c.former, got, c.want)
		}
	}
}
