package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// trials injects faults into a cluster and checks it.
type trials struct {
	*cluster
	out   io.Writer
	dice  *rand.Rand
	spent *overspending
	// decided contains the changes made by a simulated operator.
	decided *decisions
	count   map[string]int
	// known contains the violations that were already reported.
	known map[string]bool
}

// begin waits until the cluster is ready, and then monitors it until ctx ends.
func begin(ctx context.Context, c *cluster, seed uint64, out io.Writer) (*trials, error) {
	t := &trials{cluster: c, out: out, dice: rand.New(rand.NewPCG(seed, 0)), spent: &overspending{cluster: c},
		decided: &decisions{cluster: c, acknowledged: map[string]float64{}}, count: map[string]int{}, known: map[string]bool{}}
	if _, err := c.awaitAgreement(ctx, startTimeout); err != nil {
		return nil, fmt.Errorf("the cluster did not start: %w", err)
	}
	go t.spent.watch(ctx)
	go t.decided.decide(ctx)
	if c.chronos != nil {
		go c.chronos.ask(ctx)
	}
	return t, nil
}

// say prints a line to the output of the run.
func (s *scene) say(format string, args ...any) { fmt.Fprintf(s.out, "    "+format+"\n", args...) }

// try injects the faults simultaneously, repairs them after the longest duration, and returns an error if the cluster
// doesn't recover or has violated a rule.
func (t *trials) try(ctx context.Context, list ...fault) (took time.Duration, err error) {
	s := &scene{cluster: t.cluster, ctx: ctx, dice: t.dice, out: t.out}
	var began time.Time
	if t.chronos != nil {
		began = t.chronos.now()
	}
	var repairs []func() error
	var lasts time.Duration
	var failed []error
	for _, f := range list {
		repair, err := f.strike(s)
		if err != nil && len(list) > 1 {
			s.say("%s: skipped: %v", f.name, err) // An earlier fault may already affect the process.
			continue
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", f.name, err))
		}
		if repair != nil {
			repairs = append(repairs, repair)
		}
		lasts = max(lasts, f.lasts)
		t.count[f.name]++
	}
	sleep.For(ctx, lasts)
	for _, repair := range repairs {
		failed = append(failed, repair())
	}
	if err := errors.Join(append(failed, s.awaitZooKeeper())...); err != nil {
		return 0, err
	}
	repaired := ledger.Now()
	took, err = t.awaitAgreement(ctx, t.patience)
	if t.chronos != nil {
		t.chronos.trouble(began, slices.ContainsFunc(list, func(f fault) bool { return strings.HasPrefix(f.name, "clock-") }))
	}
	if err != nil {
		return took, err
	}
	return took, t.verdict(repaired)
}

// checks returns all rules with their violations.
func (t *trials) checks(repaired time.Time) []check {
	always := []check{
		t.decided.kept(context.Background()),
		{"no master allocates more resources than exist", t.spent.found.all()},
		{"no process exits unexpectedly", t.exits.all()},
	}
	if t.chronos != nil {
		return append(always, check{"a job runs exactly once whenever it is due", t.chronos.broken(context.Background())})
	}
	return append(always, []check{
		{"no acknowledged state is reverted, and no task runs twice", t.book.Histories()},
		{"frameworks receive the real states of their tasks", t.book.Outcomes()},
		{"no terminal state of a task is lost", t.book.Unreported(repaired)},
		{"no port is assigned to two tasks at the same time", t.book.Overlaps()},
	}...)
}

// check contains a rule and its violations.
type check struct {
	rule  string
	wrong []string
}

// verdict returns an error if there are new violations since the last call.
func (t *trials) verdict(repaired time.Time) error {
	var broken []error
	for _, c := range t.checks(repaired) {
		for _, what := range c.wrong {
			if !t.known[what] {
				t.known[what] = true
				broken = append(broken, fmt.Errorf("violation of \"%s\": %s", c.rule, what))
			}
		}
	}
	return errors.Join(broken...)
}

// tally describes how often each fault was injected.
func (t *trials) tally() string {
	var list []string
	for name, n := range t.count {
		list = append(list, fmt.Sprintf("%s %d", name, n))
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

// decisions simulates an operator who sets weights of roles, which only the masters' registry contains. Each weight is
// higher than the previous one.
type decisions struct {
	*cluster
	mu           sync.Mutex
	acknowledged map[string]float64 // by role
	made         int
}

// weighted is the number of roles with weights.
const weighted = 20

// decide sets weights until ctx ends, each through a random master. Standby masters reject the request, and so must a
// former leader that has not noticed the loss of its leadership.
func (d *decisions) decide(ctx context.Context) {
	for weight := 1.0; ctx.Err() == nil; weight++ {
		role := fmt.Sprintf("role-%d", int(weight)%weighted)
		call := &masterv1.Call{Type: masterv1.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &masterv1.Call_UpdateWeights{
			WeightInfos: []*mesos.WeightInfo{{Role: &role, Weight: &weight}}}}
		if d.masters[rand.IntN(masters)].at(masterPort).Call(ctx, call, nil) == nil {
			d.mu.Lock()
			d.acknowledged[role] = weight
			d.made++
			d.mu.Unlock()
		}
		sleep.For(ctx, lookAgain/2)
	}
}

// kept checks the rule that the leader has all acknowledged changes.
func (d *decisions) kept(ctx context.Context) check {
	d.mu.Lock()
	defer d.mu.Unlock()
	return check{fmt.Sprintf("none of %d changes by operators is lost", d.made), d.lost(ctx)}
}

func (d *decisions) lost(ctx context.Context) (lost []string) {
	leader, err := d.leader(ctx)
	if err != nil {
		return nil // Other checks detect a missing leader.
	}
	answer, err := leader.at(masterPort).MasterCall(ctx, masterv1.Call_GET_WEIGHTS)
	if err != nil {
		return nil
	}
	now := map[string]float64{}
	for _, info := range answer.GetGetWeights().GetWeightInfos() {
		now[info.GetRole()] = info.GetWeight()
	}
	for role, weight := range d.acknowledged {
		if now[role] < weight {
			lost = append(lost, fmt.Sprintf("%s was set to weight %g, but %s has %g", role, weight, leader.name, now[role]))
		}
	}
	return lost
}
