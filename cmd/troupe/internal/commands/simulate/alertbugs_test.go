package simulate

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/alerter"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
)

// alertBug is an error in the list of problems or in the alerter. It exists only in this test.
type alertBug struct {
	name string
	// check is the check that must find it.
	check string
	// listed changes each list of problems, and loaded the entries that a new alerter reads. Both can be nil.
	listed func(problemLister, *alerts.ProblemsFound)
	loaded func(*local.EntriesFetched)
}

var alertBugs = []alertBug{
	{
		name: "takes failing apps for notices", check: "announced",
		listed: func(_ problemLister, found *alerts.ProblemsFound) {
			for _, one := range found.Troubles {
				if one.Kind == "app_failing" {
					one.Severity = trouble.Severity_NOTICE
				}
			}
		},
	},
	{
		name: "takes disconnected observers for removed", check: "resolved",
		listed: func(_ problemLister, found *alerts.ProblemsFound) {
			found.Observers = slices.DeleteFunc(found.Observers, func(o *alerts.Observer) bool { return o.Session == "" })
		},
	},
	{
		name: "forgets open problems in a failover", check: "ended",
		loaded: func(fetched *local.EntriesFetched) {
			fetched.Entries = slices.DeleteFunc(fetched.Entries, func(e *local.Entry) bool { return strings.HasPrefix(e.Key, "problem-") })
		},
	},
	{
		name: "sends the whole text", check: "output",
		listed: func(l problemLister, found *alerts.ProblemsFound) {
			for i, one := range l.troubles.All(context.Background()) {
				found.Troubles[i].Summary = one.Text
			}
		},
	},
}

type mistakenLister struct {
	problemLister
	bug alertBug
}

func (l mistakenLister) Find(request *alerts.FindProblems) *alerts.ProblemsFound {
	found := l.problemLister.Find(request)
	if found != nil && l.bug.listed != nil {
		l.bug.listed(l.problemLister, found)
	}
	return found
}

type mistakenAlerter struct {
	actors.Actor
	bug alertBug
}

func (a mistakenAlerter) Receive(ctx actors.Context, msg actors.Message) {
	if fetched, is := msg.(*local.EntriesFetched); is && a.bug.loaded != nil {
		a.bug.loaded(fetched)
	}
	a.Actor.Receive(ctx, msg)
}

// runAlerts simulates the cluster that `task simulate` uses for alerts.
func runAlerts(t *testing.T, seed uint64, bug alertBug) error {
	t.Helper()
	options := cluster.Options{
		Seed: seed, Masters: 3, Agents: 3, Storm: time.Hour, Calm: 20 * time.Minute, Pause: time.Minute,
		Scenarios: []scenarios.Spec{scenarios.Alerts(func(now func() time.Time) scenarios.ProblemLister {
			return mistakenLister{newProblemLister(now).(problemLister), bug}
		})},
	}
	options.Faults = cluster.AllFaults.Possible(options)
	c, err := cluster.New(options)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.World.Nodes() {
		if n.Has(alerter.Kind) {
			n.Substitute(alerter.Kind, func(spec actors.Spec) actors.Spec {
				return actors.Spec{OnPanic: spec.OnPanic, New: func(config actors.Message) actors.Actor { return mistakenAlerter{spec.New(config), bug} }}
			})
		}
	}
	return c.Run(t.Context(), nil)
}

// A bug can also violate other checks, so seeds in which those fail first are skipped.
func TestInjectedAlertBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	const seeds = 40
	for _, bug := range alertBugs {
		t.Run(strings.ReplaceAll(bug.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				if err := runAlerts(t, seed, bug); err != nil && strings.HasPrefix(err.Error(), bug.check+": ") {
					t.Logf("seed %d: %v", seed, err)
					if err := runAlerts(t, seed, alertBug{}); err != nil {
						t.Fatalf("seed %d also fails without the bug: %v", seed, err)
					}
					return
				}
			}
			t.Fatalf("not found in %d seeds", seeds)
		})
	}
}

// In this seed, Marathon runs only between two comparisons of the check. It acknowledges the failure of a task in that time, so
// the master no longer knows of the app.
func TestAlertsAfterShortLifeOfMarathon(t *testing.T) {
	hosttest.Slow(t, "simulation")
	if err := runAlerts(t, 590636255990, alertBug{}); err != nil {
		t.Fatal(err)
	}
}

// The list of problems must depend on neither the real clock nor the order of maps.
func TestAlertsAreDeterministic(t *testing.T) {
	hosttest.Long(t)
	if _, errors, err := simulate("--seed=1", "--agents=3", "--frameworks=0", "--alerts", "--hours=0.25", "--pause=1mins", "--calm=10mins", "--twice"); err != nil {
		t.Fatal(err, errors)
	}
}
