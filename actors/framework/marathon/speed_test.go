package marathon_test

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// BenchmarkLaunches creates 1,000 apps with 10 instances each and waits until they are running. It measures the cost of
// the scheduler itself.
func BenchmarkLaunches(b *testing.B) {
	for _, placement := range []string{"spread", marathon.PlacementPack} {
		b.Run(placement, func(b *testing.B) { benchmarkLaunches(b, marathon.Config{Placement: placement}) })
	}
}

func benchmarkLaunches(b *testing.B, settings marathon.Config) {
	const apps, instances, agents = 1000, 10, 1000
	offered := framework.MustParse("cpus:16;mem:32768;disk:1000;ports:[31000-32000]").Protos()
	b.ReportAllocs()
	began := processorTime(b)
	for b.Loop() {
		w := &world{kept: map[string][]byte{}, settings: settings}
		w.start(false)
		group := &pb.GroupChange{Id: "/many"}
		for n := range apps {
			group.Apps = append(group.Apps, &pb.AppChange{Whole: true, App: &pb.App{
				Id: new(fmt.Sprintf("app-%d", n)), Cmd: new("sleep 1000"), Cpus: new(0.1), Mem: new(32.0), Instances: new(int32(instances)),
			}})
		}
		w.receive(client, &pb.ChangeGroup{Group: group})
		for round := 0; len(w.tasks) < apps*instances; round++ {
			offers := &schedulerv1.Event_Offers{}
			for n := range agents {
				agent := fmt.Sprintf("S-%d", n)
				offers.Offers = append(offers.Offers, &mesos.Offer{
					Id: &mesos.OfferID{Value: new(fmt.Sprintf("O%d-%d", round, n))}, Hostname: &agent, AgentId: &mesos.AgentID{Value: &agent}, Resources: offered,
				})
			}
			w.tell(&schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: offers})
		}
		for _, task := range w.tasks {
			for _, state := range []mesos.TaskState{mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING} {
				w.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{
					Status: &mesos.TaskStatus{TaskId: task.TaskId, AgentId: task.AgentId, State: &state},
				}})
			}
		}
	}
	b.ReportMetric(float64((processorTime(b)-began).Microseconds())/float64(b.N*apps*instances), "cpu-µs/launch")
}

// BenchmarkRequests creates apps with one request each, like `troupe apply`. The time for a request must not depend on
// the number of apps.
func BenchmarkRequests(b *testing.B) {
	for _, apps := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(apps), func(b *testing.B) {
			began := processorTime(b)
			for b.Loop() {
				w := &world{kept: map[string][]byte{}}
				w.start(false)
				for n := range apps {
					app := &pb.App{Id: new(fmt.Sprintf("/group-%d/app-%d", n/100, n)), Cmd: new("serve"), Dependencies: []string{"/db"}}
					w.receive(client, &pb.ChangeApps{Changes: []*pb.AppChange{{Whole: true, App: app}}})
				}
			}
			b.ReportMetric(float64((processorTime(b)-began).Microseconds())/float64(b.N*apps), "cpu-µs/request")
		})
	}
}

// processorTime returns the CPU time of this process, which doesn't depend on the load of the machine.
func processorTime(b *testing.B) time.Duration {
	var usage unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
