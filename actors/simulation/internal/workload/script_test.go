package workload

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// The scripts in testdata simulate the master for one workload. Commands:
//
//	jobs size=N               creates a batch; the body contains one job per line: its name and the commands of its attempts
//	service wanted=N churn=N  creates a service; churn is the number of instances in a thousand that are killed at each check
//	start                     starts the framework and subscribes it; all earlier timers are removed
//	removed                   the master has removed the framework
//	offer agent=A cpus=N      sends offers; can contain several
//	update task=T state=S     delivers a status update
//	wait D                    advances the clock
//	missing                   prints the unreached goals of the workload
//
// The output contains the framework's calls except for acknowledgments.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := &world{workload: newWorkload("w", Traits{Roles: []string{"role"}, PartitionAware: true}), now: actortest.Epoch}
		w.workload.GoBy(func() time.Time { return w.now })
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			out, err := w.command(t, d)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			return out
		})
	})
}

var master = actors.PID{Name: "master", Address: "10.0.0.1:5050"}

type world struct {
	workload *Workload
	actor    *actortest.Runtime
	now      time.Time
	offers   int
}

func (w *world) command(t *testing.T, d *datadriven.TestData) (string, error) {
	switch d.Cmd {
	case "jobs":
		return "", w.jobs(t, d)
	case "service":
		var wanted, churn int
		d.ScanArgs(t, "wanted", &wanted)
		d.ScanArgs(t, "churn", &churn)
		w.workload.behavior = &service{ledger: w.workload.Ledger, dice: actors.NewDice("service"), name: "s", wanted: wanted,
			churn: churn, resources: "cpus:1;mem:32"}
		return "", nil
	case "start":
		config := w.workload.Config(actors.PID{}, actors.PID{})
		config.MasterPid = master.Text()
		if w.actor != nil { // Its store contains the ID by now.
			config.Info = proto.CloneOf(config.Info)
			config.Info.Id = &mesos.FrameworkID{Value: new("F")}
		}
		w.actor = actortest.New(actors.PID{Name: "framework", Address: "10.0.0.9:8080"}, w.workload.Kinds()[Kind].New(config))
		w.actor.Start()
		return w.event(&schedulerv1.Event{Type: schedulerv1.Event_SUBSCRIBED.Enum(), Subscribed: &schedulerv1.Event_Subscribed{
			FrameworkId: &mesos.FrameworkID{Value: new("F")}, HeartbeatIntervalSeconds: new(1e6)}}), nil
	case "removed":
		w.workload.Removed()
		return "", nil
	case "offer":
		return w.offer(t, d), nil
	case "update":
		return w.update(t, d)
	case "wait":
		passes, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			return "", err
		}
		return w.wait(passes), nil
	case "missing":
		return strings.Join(append(w.workload.Missing(), ""), "\n"), nil
	}
	return "", fmt.Errorf("unknown command %q", d.Cmd)
}

func (w *world) jobs(t *testing.T, d *datadriven.TestData) error {
	var size int
	d.ScanArgs(t, "size", &size)
	var jobs []*job
	for line := range strings.Lines(d.Input) {
		words := strings.Split(strings.TrimSpace(line), ", ")
		j := &job{name: words[0], size: size, resources: "cpus:1;mem:32"}
		for _, value := range words[1:] {
			j.commands = append(j.commands, command{value: value, lasts: time.Minute})
		}
		jobs = append(jobs, j)
	}
	w.workload.behavior = newBatch(w.workload.Ledger, jobs, false)
	return nil
}

func (w *world) event(event *schedulerv1.Event) string { return calls(w.actor.Receive(master, event)) }

// calls returns the calls among the effects, one per line.
func calls(effects actortest.Effects) string {
	var b strings.Builder
	for _, call := range actortest.SentOf[*schedulerv1.Call](effects) {
		if call.GetType() == schedulerv1.Call_ACKNOWLEDGE {
			continue
		}
		fmt.Fprint(&b, call.GetType())
		for _, operation := range call.GetAccept().GetOperations() {
			for _, info := range append(operation.GetLaunch().GetTaskInfos(), operation.GetLaunchGroup().GetTaskGroup().GetTasks()...) {
				fmt.Fprintf(&b, " %s:%q", info.GetTaskId().GetValue(), info.GetCommand().GetValue())
			}
		}
		if id := call.GetKill().GetTaskId(); id != nil {
			fmt.Fprintf(&b, " %s", id.GetValue())
		}
		for _, task := range call.GetReconcile().GetTasks() {
			fmt.Fprintf(&b, " %s", task.GetTaskId().GetValue())
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func (w *world) offer(t *testing.T, d *datadriven.TestData) string {
	var agent, cpus string
	d.ScanArgs(t, "agent", &agent)
	d.ScanArgs(t, "cpus", &cpus)
	w.offers++
	var amount float64
	fmt.Sscan(cpus, &amount)
	scalar := func(name string, value float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &value},
			AllocationInfo: &mesos.Resource_AllocationInfo{Role: new("role")}}
	}
	return w.event(&schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: &schedulerv1.Event_Offers{Offers: []*mesos.Offer{{
		Id: &mesos.OfferID{Value: new(fmt.Sprint("O", w.offers))}, AgentId: &mesos.AgentID{Value: &agent},
		Resources: []*mesos.Resource{scalar("cpus", amount), scalar("mem", 1024), scalar("disk", 1024)},
	}}}})
}

func (w *world) update(t *testing.T, d *datadriven.TestData) (string, error) {
	var task, state string
	d.ScanArgs(t, "task", &task)
	d.ScanArgs(t, "state", &state)
	number, known := mesos.TaskState_value["TASK_"+state]
	if !known {
		return "", fmt.Errorf("unknown state %s", state)
	}
	return w.event(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &task}, State: mesos.TaskState(number).Enum(), Uuid: fmt.Append(nil, w.now, state)}}}), nil
}

// wait advances the true clock together with the framework's timers.
func (w *world) wait(passes time.Duration) string {
	var effects actortest.Effects
	for len(w.actor.Timers()) > 0 {
		next := w.actor.Timers()[0].Due.Sub(w.actor.Now())
		if next > passes {
			break
		}
		w.now, passes = w.now.Add(next), passes-next
		effects = append(effects, w.actor.Advance(next)...)
	}
	w.now = w.now.Add(passes)
	return calls(append(effects, w.actor.Advance(passes)...))
}
