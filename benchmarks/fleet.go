package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

// fleetOptions are the flags that change what the benchmark fleet measures.
type fleetOptions struct{ hosts, phases string }

var standardFleet = fleetOptions{hosts: "25,100", phases: "empty,deploy,idle,update,failover,projects,projects-update,projects-failover,loss"}

// Rows that have a goal for their change from the smallest to the largest cluster.
const (
	leaderCPURow    = "the leader's CPU time"
	leaderMemoryRow = "the leader's private memory"
	hostCPURow      = "CPU time of a host"
	hostPacketsRow  = "packets from a host"
	instanceCPURow  = "CPU time per instance"
	updateCPURow    = instanceCPURow + ", without idle work"
)

const electionsUnit = "elections"

// fleetStep is a phase in a cluster of one size.
type fleetStep struct {
	hosts int
	phase string
}

func (s fleetStep) String() string { return fmt.Sprintf("%d hosts, %s", s.hosts, s.phase) }

// steps returns the selected phases, with those that they require. Only the largest cluster has faults.
func (o fleetOptions) steps() (steps []fleetStep, err error) {
	all, phases := strings.Split(standardFleet.phases, ","), strings.Split(o.phases, ",")
	for _, phase := range phases {
		if !slices.Contains(all, phase) {
			return nil, fmt.Errorf("flag --phases: expected some of %s, got %q", standardFleet.phases, phase)
		}
		if strings.HasPrefix(phase, "projects") {
			phases = append(phases, "projects")
		} else if phase != "empty" {
			phases = append(phases, "deploy")
		}
	}
	sizes, previous := strings.Split(o.hosts, ","), fleetMasters+1
	for i, size := range sizes {
		hosts, err := strconv.Atoi(size)
		if err != nil || hosts <= previous || hosts > 250 {
			return nil, fmt.Errorf("flag --hosts: expected increasing numbers from 5 to 250, got %q", o.hosts)
		}
		steps, previous = append(steps, fleetStep{hosts, "join"}), hosts
		for _, phase := range all {
			isFault := phase == "failover" || phase == "projects-failover" || phase == "loss"
			if slices.Contains(phases, phase) && (!isFault || i == len(sizes)-1) {
				steps = append(steps, fleetStep{hosts, phase})
			}
		}
	}
	return steps, nil
}

// measureFleet grows a cluster of real hosts, and then another one with the former version.
func measureFleet(ctx context.Context, e *environment) []report.Measurement {
	steps := must(e.fleet.steps())
	if os.Geteuid() != 0 {
		check(errors.New("hosts require root"))
	}
	measured := must(e.runFleet(ctx, "current", e.troupe, steps))
	var former fleetResults
	if e.former != "" {
		var err error
		if former, err = e.runFleet(ctx, "former", e.former, steps); err != nil {
			fmt.Fprintf(os.Stderr, "%s has no further results: %v\n", formerName, err)
		}
	}
	return append(measured.compare(former, steps[0].hosts, steps[len(steps)-1].hosts), measured.unplannedElections())
}

// runFleet returns the results before the first step that fails.
func (e *environment) runFleet(ctx context.Context, label, binary string, steps []fleetStep) (fleetResults, error) {
	f := &fleet{environment: e, label: label}
	var complete fleetResults
	err := withTestbed(e.folder("fleet"), func(bed *testbed) {
		f.prepare(bed, binary)
		if e.logs != "" {
			defer f.saveLogs(context.WithoutCancel(ctx), filepath.Join(e.logs, label))
		}
		for _, f.step = range steps {
			fleetPhases[f.step.phase](f, ctx)
			complete = f.results
		}
	})
	if err != nil {
		err = fmt.Errorf("%s: %w", f.step, err)
	}
	return complete, err
}

// add records a result of the current step. It also prints it, because a later step can fail.
func (f *fleet) add(m report.Measurement) {
	f.log("%s: %s  %s", m.Name, m.Amount(), m.Note)
	m.Name = f.step.String() + ": " + m.Name
	f.results = append(f.results, m)
}

func (f *fleet) log(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s %s, %s: %s\n", time.Now().Format(time.TimeOnly), f.label, f.step, fmt.Sprintf(format, args...))
}

// fleetResults are the measurements of one version.
type fleetResults []report.Measurement

func (r fleetResults) find(name string) (report.Measurement, bool) {
	if i := slices.IndexFunc(r, func(m report.Measurement) bool { return m.Name == name }); i >= 0 {
		return r[i], true
	}
	return report.Measurement{}, false
}

func (r fleetResults) unplannedElections() report.Measurement {
	sum := report.Measurement{Name: "all phases: unplanned", Unit: electionsUnit, GoalZero: true}
	for _, m := range r {
		if m.Unit == electionsUnit {
			sum.Value += m.Value
		}
	}
	return sum
}

// growth returns the changes between two sizes, for the rows that both have.
func (r fleetResults) growth(small, large int) (rows fleetResults) {
	for _, goal := range []struct {
		phase, row string
		// ofFormer limits the cost of a further host, relative to the former version. Without it, factor limits the growth, unless it is 0.
		ofFormer, factor float64
	}{
		{"empty", leaderCPURow, 1.0 / 5, 0}, {"empty", leaderMemoryRow, 1.0 / 3, 0},
		{"idle", leaderCPURow, 1.0 / 5, 0}, {"idle", leaderMemoryRow, 1.0 / 3, 0}, {"idle", hostPacketsRow, 0, 1.5}, {"idle", hostCPURow, 0, 1.5},
		{"update", updateCPURow, 0, 0}, // Each router needs each change of a project on all hosts.
		{"projects-update", updateCPURow, 0, 1.5},
	} {
		from, _ := r.find(fleetStep{small, goal.phase}.String() + ": " + goal.row)
		to, found := r.find(fleetStep{large, goal.phase}.String() + ": " + goal.row)
		switch name := goal.phase + ": " + goal.row; {
		case !found || small == large:
		case goal.ofFormer > 0:
			rows = append(rows, report.Measurement{Name: name + " for each further host", Unit: to.Unit, Value: (to.Value - from.Value) / float64(large-small), GoalRatio: goal.ofFormer})
		default:
			name = fmt.Sprintf("%s, from %d to %d hosts", name, small, large)
			rows = append(rows, report.Measurement{Name: name, Unit: "×", Value: to.Value / from.Value, Goal: goal.factor})
		}
	}
	return rows
}

// compare adds the growth, and the results of the former version as baselines.
func (r fleetResults) compare(former fleetResults, small, large int) fleetResults {
	r, former = slices.Concat(r.growth(small, large), r), slices.Concat(former.growth(small, large), former)
	for i, m := range r {
		if baseline, _ := former.find(m.Name); baseline.Value > 0 {
			r[i] = m.Over(formerName, baseline.Value)
		} else {
			r[i].GoalRatio = 0
		}
	}
	return r
}
