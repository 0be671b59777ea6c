package marathon_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

var meter = actors.PID{Name: marathon.Meter, Address: self.Address}

// load is what the meter answers.
type load struct {
	cpus, mem   float64 // of each task
	value       *float64
	missing     int // number of tasks without samples
	connections int32
	failure     string
	silent      bool
	verbose     bool
}

// runScaling runs the commands of scripts for everyAgent, autoscale and priority; false if this is another command:
//
//	load [cpus=F] [mem=F] [value=N] [missing=N] [connections=N] [silent] [verbose]
//	                      sets the meter's answers: the usage of each task, the number at the URL, and the number of
//	                      tasks without samples. The input is a failure. With verbose, requests for URLs are printed.
//	pass D                advances the clock in steps, so that the meter and the store answer in between
//	notes ID [pod]        prints the number of instances with Marathon's explanation
//	drained N             the Nth task was killed because its agent is drained
//	lost HOST             the master reports that an agent is lost
//	gauges                prints the metrics about these features
func (w *world) runScaling(t *testing.T, d *datadriven.TestData) bool {
	number := func(name string) float64 {
		value, _ := strconv.ParseFloat(argument(t, d, name), 32) // as precise as the samples of agents
		return value
	}
	switch d.Cmd {
	case "load":
		w.load = load{
			cpus: number("cpus"), mem: number("mem"), missing: int(number("missing")), failure: d.Input,
			silent: d.HasArg("silent"), verbose: d.HasArg("verbose"), connections: int32(number("connections")),
		}
		if d.HasArg("value") {
			w.load.value = new(number("value"))
		}
	case "pass":
		duration, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		for range duration / time.Second {
			w.see(w.rt.Advance(time.Second))
		}
	case "notes":
		for _, effect := range w.rt.Receive(client, &pb.FindApps{Id: d.CmdArgs[0].Key, Pods: d.HasArg("pod")}) {
			if found, ok := effect.Msg.(*pb.AppsFound); ok {
				found.Apps[0].Rollout = nil
				w.show(found.Apps)
				for _, note := range found.Apps[0].Scaling {
					fmt.Fprintf(&w.out, "%s: %s\n", note.GetKind(), note.GetText())
				}
			}
		}
	case "drained":
		n, _ := strconv.Atoi(d.CmdArgs[0].Key)
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
			TaskId: w.tasks[n-1].TaskId, AgentId: w.tasks[n-1].AgentId,
			State: mesos.TaskState_TASK_KILLED.Enum(), Reason: mesos.TaskStatus_REASON_AGENT_DRAINING.Enum(),
		}}})
	case "lost":
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_FAILURE.Enum(), Failure: &schedulerv1.Event_Failure{
			AgentId: &mesos.AgentID{Value: new("S-" + d.CmdArgs[0].Key)},
		}})
	case "gauges":
		for _, effect := range w.rt.Receive(client, &pb.FindMetrics{}) {
			if found, ok := effect.Msg.(*pb.MetricsFound); ok {
				w.showScalingMetrics(found)
			}
		}
	default:
		return false
	}
	return true
}

func (w *world) showScalingMetrics(found *pb.MetricsFound) {
	for _, name := range []string{
		"apps.autoscaled.gauge", "apps.autoscaled.at-maximum.gauge", "apps.autoscaled.without-data.gauge", "apps.every-agent.gauge",
		"apps.every-agent.missing-instances.gauge", "apps.resized.counter", "instances.preempted.counter", "preemptions.failed.counter",
	} {
		if value := found.Gauges[name] + found.Counters[name]; value != 0 {
			fmt.Fprintln(&w.out, name, value)
		}
	}
}

// measure simulates the meter.
func (w *world) measure(request *pb.MeasureLoad) {
	if w.load.verbose && request.Url != nil {
		fmt.Fprintf(&w.out, "read %s at %q\n", request.GetUrl(), request.GetAddress())
	}
	if w.load.silent {
		return
	}
	tasks := max(0, len(request.TaskIds)-w.load.missing)
	measured := &pb.LoadMeasured{
		AppId: request.AppId, Correlation: request.Correlation, Failure: new(w.load.failure),
		Tasks: new(int32(tasks)), Cpus: new(w.load.cpus * float64(tasks)), Mem: new(w.load.mem * float64(tasks)),
	}
	if request.GetConnections() {
		measured.Connections = new(w.load.connections)
	}
	if request.Url != nil {
		measured.Value = w.load.value
	}
	w.receive(meter, measured)
}
