package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cmd/loadgen"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// taskAgents is the number of simulated agents that run tasks.
const taskAgents = 1000

// measureTasks launches tasks that finish immediately. Frameworks acknowledge their two status updates.
func measureTasks(ctx context.Context, e *environment) (measured []report.Measurement) {
	for _, row := range []struct{ name, workDir string }{
		{"updates synced to disk", filepath.Join(e.dir, "updates")},
		{"updates in memory", ""},
	} {
		c := e.simulate(ctx, loadgen.Fleet{Agents: taskAgents, WorkDir: row.workDir}, "--allocation_interval=20ms")
		p, note := frameworks{Count: 4, Launch: 5000, During: e.lasting(15 * time.Second)}.measure(ctx, c, "task")
		c.stop()
		m := report.Median(row.name, "tasks/s", p.Rates)
		m.Rate, m.Operations = true, p.Done
		m.Note += fmt.Sprintf("; best %d s: %.0f", sustained, bestMean(p.Rates, sustained)) + note
		measured = append(measured, m.Within(25_000))
	}
	return measured
}

// sustained is a number of seconds that includes several lifetimes of a task. In a single second, a wave of tasks can
// finish whose work was done earlier.
const sustained = 5

// bestMean returns the highest mean of n consecutive values.
func bestMean(values []float64, n int) (best float64) {
	for end := n; end <= len(values); end++ {
		sum := 0.0
		for _, value := range values[end-n : end] {
			sum += value
		}
		best = max(best, sum/float64(n))
	}
	return best
}

// tasksPerOffer is the number of tasks in one ACCEPT.
const tasksPerOffer = 10

var (
	taskResources  = framework.MustParse("cpus:0.1;mem:32").Protos()
	offerResources = framework.MustParse("cpus:1;mem:320") // sufficient for tasksPerOffer tasks
)

// launcher is a framework with a constant number of tasks: when one has finished, it launches the next.
type launcher struct {
	name     string
	finished *atomic.Int64
	free     int // number of tasks that can be launched
	offers   []*mesos.Offer
	launched int
}

// Offers implements framework.Scheduler.
func (l *launcher) Offers(s *framework.Session, offers []*mesos.Offer) {
	var small []*mesos.Offer
	for _, offer := range offers {
		if resources.New(offer.GetResources()...).Unallocate().Contains(offerResources) {
			l.offers = append(l.offers, offer)
		} else {
			small = append(small, offer)
		}
	}
	s.DeclineFor(time.Second, small...) // More of the agent's tasks will have finished then.
	l.launch(s)
}

// Update implements framework.Scheduler.
func (l *launcher) Update(s *framework.Session, status *mesos.TaskStatus) {
	if !status.GetState().IsTerminal() {
		return
	}
	if status.GetState() == mesos.TaskState_TASK_FINISHED {
		l.finished.Add(1)
	}
	l.free++
	l.launch(s)
}

// Rescinded implements framework.Rescinding.
func (l *launcher) Rescinded(_ *framework.Session, id *mesos.OfferID) {
	l.offers = slices.DeleteFunc(l.offers, func(offer *mesos.Offer) bool { return offer.GetId().GetValue() == id.GetValue() })
}

func (l *launcher) launch(s *framework.Session) {
	for ; l.free >= tasksPerOffer && len(l.offers) > 0; l.offers = l.offers[1:] {
		tasks := make([]*mesos.TaskInfo, tasksPerOffer)
		for i := range tasks {
			l.launched++
			id := fmt.Sprintf("%s-%d", l.name, l.launched)
			tasks[i] = &mesos.TaskInfo{
				Name: &id, TaskId: &mesos.TaskID{Value: &id}, Resources: taskResources, Command: &mesos.CommandInfo{Value: new("true")},
			}
		}
		l.free -= tasksPerOffer
		s.Launch(l.offers[0], tasks...)
	}
}
