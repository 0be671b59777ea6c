package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// convergence is the maximum time for the cluster to recover if nothing else runs on the machine.
const convergence = 10 * time.Second

// lookAgain is the interval between two checks of the cluster.
const lookAgain = 200 * time.Millisecond

// awaitAgreement waits until master, agents and frameworks agree on all existing tasks, and until new ones have been
// launched. Agreement on each task is only required once, because tasks start and end during the checks.
func (c *cluster) awaitAgreement(ctx context.Context, within time.Duration) (took time.Duration, err error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	a := agreement{cluster: c, since: ledger.Now(), open: map[string]string{}}
	if err := c.book.Read(); err != nil {
		return 0, err
	}
	for _, t := range c.book.Tasks() {
		if t.Terminal.IsZero() || ledger.Now().Sub(t.Terminal) < time.Minute {
			a.open[t.ID] = "not checked yet"
		}
	}
	for {
		err := a.look(ctx)
		if err == nil {
			return time.Since(began), nil
		}
		if !sleep.For(ctx, lookAgain) {
			return time.Since(began), fmt.Errorf("the cluster has not recovered after %v: %w", within, a.last(err))
		}
	}
}

// agreement is the state of a call of agree.
type agreement struct {
	*cluster
	since time.Time
	// open contains the tasks without agreement so far, and the reasons.
	open map[string]string
	seen error
}

// last adds the last failed check to the error if that is only a timeout.
func (a *agreement) last(err error) error {
	if errors.Is(err, context.DeadlineExceeded) && a.seen != nil {
		return fmt.Errorf("%w; %w", a.seen, err)
	}
	return err
}

func (a *agreement) look(ctx context.Context) error {
	err := a.examine(ctx)
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		a.seen = err
	}
	return err
}

func (a *agreement) examine(ctx context.Context) error {
	leader, err := a.leader(ctx)
	if err != nil {
		return err
	}
	if a.zk == nil {
		if err := a.checkLogs(ctx, leader); err != nil {
			return err
		}
	}
	view, err := a.viewOf(ctx, leader)
	if err != nil {
		return err
	}
	live, ended := map[string]*mesos.Task{}, map[string]*mesos.Task{}
	for _, agent := range a.agents {
		if known := view.agents[agent.host.Address]; known == nil || !known.GetActive() {
			return fmt.Errorf("%s is not registered with %s", agent.name, leader.name)
		}
		l, e, err := agentTasks(ctx, agent)
		if err != nil {
			return err
		}
		maps.Copy(live, l)
		maps.Copy(ended, e)
	}
	if err := a.book.Read(); err != nil {
		return err
	}
	for id := range a.open {
		if why := disagreement(a.book.Task(id), view, live[id], ended[id]); why != "" {
			a.open[id] = why
		} else {
			delete(a.open, id)
		}
	}
	for id, why := range a.open {
		return fmt.Errorf("%d tasks have inconsistent states, such as %s: %s", len(a.open), id, why)
	}
	if a.chronos != nil {
		return a.chronos.checkConsistency(ctx)
	}
	return a.checkProgress()
}

// disagreement describes the states of a task if framework, master and agent disagree; empty if they agree.
func disagreement(t *ledger.Task, view *masterView, live, ended *mesos.Task) string {
	difference := fmt.Sprintf("%s in the framework, %s in the master, %s on the agent",
		t.State, stateOf(view.live[t.ID], view.unreachable[t.ID], view.ended[t.ID]), stateOf(live, ended))
	over := view.ended[t.ID]
	switch {
	case t.State.IsTerminal():
		if live != nil || view.live[t.ID] != nil || view.unreachable[t.ID] != nil || over != nil && over.GetState() != t.State {
			return difference
		}
	case live == nil || view.live[t.ID] == nil || live.GetState() != t.State || view.live[t.ID].GetState() != t.State:
		return difference
	}
	return ""
}

func stateOf(tasks ...*mesos.Task) string {
	for _, task := range tasks {
		if task != nil {
			return task.GetState().String()
		}
	}
	return "nothing"
}

// checkProgress returns an error unless each framework has run a new task since the start of the check.
func (a *agreement) checkProgress() error {
	busy := map[int]bool{}
	for _, t := range a.book.Tasks() {
		if t.Launched.After(a.since) && (t.State == mesos.TaskState_TASK_RUNNING || t.State == mesos.TaskState_TASK_FINISHED) {
			busy[t.Framework] = true
		}
	}
	for i, f := range a.frameworks {
		if !busy[i] {
			return fmt.Errorf("%s has not run a new task", f.name)
		}
	}
	return nil
}

// quorumFaults contains the faults for masters with a built-in quorum.
var quorumFaults = []fault{
	{"leader-without-masters", expiry, disconnected(at((*scene).leadingMaster), otherMasters)},
	{"standby-frozen", expiry, frozen((*scene).standbyMaster)},
	{"standby-isolated", expiry, disconnected(at((*scene).standbyMaster), allOtherHosts)},
	{"standby-disk-full", blink, diskFull((*scene).standbyMaster)},
	{"standby-disk-lost", blink, logLost((*scene).standbyMaster)},
	{"leader-disk-lost", blink, logLost((*scene).leadingMaster)},
}

func (c *cluster) masterList() string {
	var list []string
	for _, host := range c.masterHosts {
		list = append(list, host.Address+":"+masterPort)
	}
	return strings.Join(list, ",")
}

// logLost kills a master and restarts it with an empty log. It affects at most one master in each round, because the
// cluster doesn't have to survive the loss of several disks.
func logLost(whom victims) func(*scene) (func() error, error) {
	return func(s *scene) (func() error, error) {
		if s.logLost {
			return nil, errNobody
		}
		s.logLost = true
		return killed(func(s *scene) ([]*process, error) {
			struck, err := whom(s)
			if err != nil {
				return nil, err
			}
			struck[0].kill()
			return struck, os.RemoveAll(filepath.Join(struck[0].disk.Dir, "quorum"))
		})(s)
	}
}

// checkLogs returns an error unless all masters have the entire log.
func (c *cluster) checkLogs(ctx context.Context, leader *process) error {
	shown := &local.QuorumShown{}
	if err := leader.at(masterPort).Get(ctx, "/masters", shown); err != nil {
		return fmt.Errorf("get the masters from %s: %w", leader.name, err)
	}
	for _, member := range shown.Members {
		if !member.Present || member.Written < shown.Committed {
			return fmt.Errorf("master %s has %d of %d log entries", member.Address, member.Written, shown.Committed)
		}
	}
	return nil
}
