package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

func TestFleetSteps(t *testing.T) {
	for options, want := range map[fleetOptions]string{
		{"5", "empty"}:               "[5 hosts, join 5 hosts, empty]",
		{"5,8", "loss"}:              "[5 hosts, join 5 hosts, deploy 8 hosts, join 8 hosts, deploy 8 hosts, loss]",
		{"5,8", "projects-failover"}: "[5 hosts, join 5 hosts, projects 8 hosts, join 8 hosts, projects 8 hosts, projects-failover]",
		{"8,5", "empty"}:             "flag --hosts",
		{"4", "empty"}:               "flag --hosts",
		{"251", "empty"}:             "flag --hosts",
		{"5", "other"}:               "flag --phases",
	} {
		if got := fmt.Sprint(options.steps()); !strings.Contains(got, want) {
			t.Errorf("%v: got %s, want %s", options, got, want)
		}
	}
}

func TestFleetIsComparedAsFarAsTheFormerVersionSurvives(t *testing.T) {
	rows := func(name string, small, large float64) fleetResults {
		return fleetResults{{Name: "25 hosts, " + name, Value: small}, {Name: "100 hosts, " + name, Value: large}}
	}
	current := slices.Concat(rows("empty: "+leaderCPURow, 100, 250), rows("idle: "+leaderCPURow, 100, 400), rows("projects-update: "+updateCPURow, 40, 50))
	former := slices.Concat(rows("empty: "+leaderCPURow, 100, 1600), rows("idle: "+leaderCPURow, 100, 0)[:1])
	want := []report.Measurement{
		{Name: "empty: the leader's CPU time for each further host", Value: 2, Baseline: formerName, BaselineValue: 20, GoalRatio: 0.2},
		{Name: "idle: the leader's CPU time for each further host", Value: 4},
		{Name: "projects-update: CPU time per instance, without idle work, from 25 to 100 hosts", Unit: "×", Value: 1.25, Goal: 1.5},
		current[0].Over(formerName, 100),
	}
	if got := current.compare(former, 25, 100)[:len(want)]; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
