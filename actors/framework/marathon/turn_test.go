package marathon_test

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// turnLimit is the goal for the longest turn, during which Marathon answers no request.
const turnLimit = 50 * time.Millisecond

// BenchmarkTurns measures the CPU time of Marathon's longest turn in a cluster with 1,000 agents and 1,000 apps. It fails
// above turnLimit.
func BenchmarkTurns(b *testing.B) {
	b.Run("autoscale", func(b *testing.B) {
		for b.Loop() {
			f := newFleet(16, &pb.App{Instances: new(int32(5)), Autoscale: &pb.Autoscale{Max: new(int32(10)), Cpus: new(0.5)}})
			f.measureTurns(b, func() {
				f.load = load{cpus: 1}
				f.await(b, "growth", func() bool { return f.running("app-") == 10*fleetSize })
				f.load = load{cpus: 0.01}
				f.await(b, "shrinking", func() bool { return f.running("app-") == fleetSize })
			})
		}
	})
	b.Run("preemption", func(b *testing.B) {
		for b.Loop() {
			f := newFleet(10, &pb.App{Instances: new(int32(10))})
			f.measureTurns(b, func() {
				f.receive(client, &pb.ChangeApps{Changes: []*pb.AppChange{{Whole: true, App: &pb.App{
					Id: new("urgent"), Cmd: new("serve"), Cpus: new(2.0), Instances: new(int32(500)), Priority: new(int32(10)),
				}}}})
				f.await(b, "preemption", func() bool { return f.running("urgent") == 500 })
			})
			if got, want := f.running("app-"), 10*fleetSize-2*500; got != want {
				b.Errorf("%d other instances are running, want %d", got, want)
			}
		}
	})
}

const fleetSize = 1000

// fleet simulates a master whose agents run all tasks, and have more memory than the tasks need.
type fleet struct {
	*world
	free    []float64                  // CPUs by agent
	changed []bool                     // since the last offer
	tasks   map[string]*mesos.TaskInfo // running ones, by ID
	seconds int
}

// newFleet starts fleetSize apps with 1 CPU for each instance.
func newFleet(cpus float64, template *pb.App) *fleet {
	f := &fleet{
		world: &world{kept: map[string][]byte{}}, tasks: map[string]*mesos.TaskInfo{},
		free: slices.Repeat([]float64{cpus}, fleetSize), changed: make([]bool, fleetSize),
	}
	f.start(false)
	request := &pb.ChangeApps{}
	for n := range fleetSize {
		app := proto.CloneOf(template)
		app.Id, app.Cmd = new(fmt.Sprint("app-", n)), new("serve")
		request.Changes = append(request.Changes, &pb.AppChange{App: app, Whole: true, Fields: []string{"instances"}})
	}
	f.receive(client, request)
	for len(f.tasks) < fleetSize*int(template.GetInstances()) {
		f.second()
	}
	return f
}

func (f *fleet) running(prefix string) (n int) {
	for id := range f.tasks {
		if strings.HasPrefix(id, prefix) {
			n++
		}
	}
	return n
}

func (f *fleet) await(b *testing.B, what string, done func() bool) {
	for limit := f.seconds + 600; !done(); f.second() {
		if f.seconds > limit {
			b.Fatalf("%s is not complete after ten minutes", what)
		}
	}
}

// second lets a second pass. The master offers changed agents at once, and all others every five seconds or after a
// REVIVE.
func (f *fleet) second() {
	for range 10 {
		f.see(f.rt.Advance(100 * time.Millisecond))
	}
	for _, id := range slices.Sorted(maps.Keys(f.killed)) {
		f.report(f.tasks[id], mesos.TaskState_TASK_KILLED, 1)
		delete(f.tasks, id)
	}
	offers, revived := &schedulerv1.Event_Offers{}, strings.Contains(f.out.String(), "revive")
	f.out.Reset()
	for n, cpus := range f.free {
		if agent := fmt.Sprint(n); f.changed[n] || revived || f.seconds%5 == 0 {
			offers.Offers = append(offers.Offers, &mesos.Offer{
				Id: &mesos.OfferID{Value: new(fmt.Sprint(f.seconds, "-", n))}, Hostname: &agent, AgentId: &mesos.AgentID{Value: &agent},
				Resources: framework.MustParse(fmt.Sprintf("cpus:%v;mem:32768;ports:[31000-32000]", cpus)).Protos(),
			})
		}
	}
	clear(f.changed)
	f.seconds, f.killed = f.seconds+1, nil
	if len(offers.Offers) > 0 {
		f.tell(&schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: offers})
	}
	for _, task := range f.world.tasks {
		f.tasks[task.GetTaskId().GetValue()] = task
		f.report(task, mesos.TaskState_TASK_RUNNING, -1)
	}
	f.world.tasks = nil
}

// report sends a status, and adds the task's CPUs with a sign to the free ones.
func (f *fleet) report(task *mesos.TaskInfo, state mesos.TaskState, sign float64) {
	var agent int
	fmt.Sscan(task.GetAgentId().GetValue(), &agent)
	for _, resource := range task.Resources {
		if resource.GetName() == "cpus" {
			f.free[agent], f.changed[agent] = f.free[agent]+sign*resource.GetScalar().GetValue(), true
		}
	}
	f.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{
		Status: &mesos.TaskStatus{TaskId: task.TaskId, AgentId: task.AgentId, State: &state},
	}})
}

// measureTurns reports the longest turn during a scenario. It uses the CPU time of the thread, which doesn't depend on
// the load of the machine.
func (f *fleet) measureTurns(b *testing.B, scenario func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	threadTime := func() time.Duration {
		var now unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
			b.Fatal(err)
		}
		return time.Duration(now.Nano())
	}
	var longest time.Duration
	var cause string
	f.actor.around = func(msg actors.Message, turn func()) {
		began := threadTime()
		turn()
		if took := threadTime() - began; took > longest {
			longest, cause = took, fmt.Sprintf("%T", msg)
		}
	}
	scenario()
	b.ReportMetric(float64(longest.Microseconds())/1000, "ms/longest-turn")
	b.Logf("the longest turn was for %s", cause)
	if longest > turnLimit {
		b.Errorf("it took %v, want at most %v", longest, turnLimit)
	}
}
