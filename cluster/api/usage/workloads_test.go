package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/internal/samples"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// The first measurement counts the CPU time of new tasks, and not that of tasks that ran before the agent's start. The pressure is read
// when a minute ends.
func TestUsageOfWorkloads(t *testing.T) {
	for agentStart, wantCPUs := range map[int64]float32{1e9 - 1: 10, 1e9 + 1: 5} {
		h, containers := newHistory()
		h.CgroupRoot = t.TempDir()
		m, sums := newWorkloadMeter(h, time.Unix(agentStart, 0)), history.Workloads{}
		os.MkdirAll(h.CgroupRoot+"/mesos/c", 0o700)
		for containers.seconds = 10; containers.seconds <= 20; containers.seconds += 10 { // 1e9+20 is a full minute.
			for _, name := range []string{"cpu", "memory", "io"} {
				content := fmt.Sprintf("some avg10=0.00 total=%d\nfull avg10=0.00 total=0\n", int(containers.seconds*1e5))
				os.WriteFile(filepath.Join(h.CgroupRoot, "mesos/c", name+".pressure"), []byte(content), 0o600)
			}
			for _, one := range m.measure(time.Unix(1e9+int64(containers.seconds), 0), 10, h.sample(t.Context())) {
				sums.Add(one)
			}
		}
		all := sums.Sorted()
		if len(all) != 2 || all[0].Key() != (history.Key{Name: "/shop/web", Group: "/shop"}) || all[1].Kind != history.Workload_FRAMEWORK {
			t.Fatalf("got %v, want an app and the other tasks of its framework", all)
		}
		web := all[0].Usage
		if web.Cpus != wantCPUs || web.Mem != 20*2<<20 || web.MemTotal != 20*64<<20 || web.Periods != 4*web.ThrottledPeriods {
			t.Errorf("got %v, want %v seconds of CPU time, 2 of 64 MB, and a quarter of the periods throttled", web, wantCPUs)
		}
		if web.CpuWait != 1 || web.IoWait != 1 || web.WaitMeasured != 10 {
			t.Errorf("got %v, want a tenth of the time in waits", web)
		}
	}
}

func TestExits(t *testing.T) {
	const instance, release = "shop_web.instance-1._app.1", "shop_web.run-1"
	exited := func(status int32) *termination.Termination { return termination.OfWaitStatus(status << 8) }
	for _, test := range []struct {
		id    string
		state mesos.TaskState
		end   *termination.Termination
		want  string
	}{
		{instance, mesos.TaskState_TASK_FAILED, exited(3), "1 exited with status 3"},
		{instance, mesos.TaskState_TASK_FINISHED, exited(0), "1 exited with status 0"},
		{instance, mesos.TaskState_TASK_FAILED, &termination.Termination{Cause: termination.MemoryLimit}, "1 failed, because it exceeded its memory limit"},
		{instance, mesos.TaskState_TASK_KILLED, &termination.Termination{Cause: termination.Unhealthy}, "1 was stopped, because its health checks failed"},
		{instance, mesos.TaskState_TASK_KILLED, nil, "0 was stopped"},
		{release, mesos.TaskState_TASK_FAILED, exited(1), "1 exited with status 1"},
		{release, mesos.TaskState_TASK_FINISHED, exited(0), ""},
	} {
		h, _ := newHistory()
		ended := &local.LocalTaskChanged{
			Shelf: local.LocalTaskChanged_COMPLETED, ContainerId: &mesos.ContainerID{Value: new("container-of-" + instance)},
			Task: &mesos.Task{
				TaskId: &mesos.TaskID{Value: &test.id}, FrameworkId: &mesos.FrameworkID{Value: new("F")},
				ExecutorId: &mesos.ExecutorID{Value: new(instance)},
				Statuses:   []*mesos.TaskStatus{{State: &test.state, Timestamp: new(1e9 + 5), Labels: test.end.Labels(), Message: new("output")}},
			},
		}
		h.View.Receive(nil, actors.PID{}, &local.AgentViewChanged{Facts: []*local.AgentFact{{Fact: &local.AgentFact_Task{Task: ended}}}})
		m, restarted, got := newWorkloadMeter(h, time.Unix(1e9, 0)), newWorkloadMeter(h, time.Unix(1e9+6, 0)), ""
		for _, meter := range []*workloadMeter{m, m, restarted} { // It counts once.
			for _, one := range meter.measure(time.Unix(1e9+10, 0), 10, nil) {
				got += fmt.Sprint(one.Usage.GetRestarts(), " ", one.Exit.Text)
			}
		}
		if got != test.want {
			t.Errorf("%s in %v: got %q, want %q", test.id, test.state, got, test.want)
		}
	}
}

// /host-usage has the average of each minute in the last hour, and the master adds up the hosts.
func TestLoadOfHosts(t *testing.T) {
	minute := time.Now().Add(-5 * time.Minute).Truncate(time.Minute).Unix()
	load := func(cpus float64) Load { return Load{CPUs: cpus, CPUsTotal: 4, Mem: 100, MemTotal: 1000} }
	host := func(cpusByTime map[int64]float32) *History {
		h := &History{WorkDir: t.TempDir()}
		store := samples.NewStore(h.WorkDir)
		defer store.Close()
		for at, cpus := range cpusByTime {
			usage := &history.Usage{Cpus: 10 * cpus, CpusTotal: 40, Mem: 1000, MemTotal: 10000}
			store.Add(&history.Sample{Time: at, Seconds: 10, Host: usage})
		}
		h.host.latest.Store(new(load(3)))
		return h
	}
	first := host(map[int64]float32{minute - 7200: 4, minute - 60: 1, minute: 1, minute + 10: 3})
	second := host(map[int64]float32{minute: 0.5})
	all := SumLoads(first.Loads("first"), second.Loads("second"), new(History).Loads("third"))
	want := []LoadSample{{minute - 60, load(1)}, {minute, Load{CPUs: 2.5, CPUsTotal: 8, Mem: 200, MemTotal: 2000}}}
	if len(all.Hosts) != 2 || all.Hosts["first"] != load(3) || !slices.Equal(all.Samples, want) {
		t.Errorf("got %v, want two hosts and the samples %v", all, want)
	}
	if r, known := readHost(); runtime.GOOS == "linux" && (!known || r.CPUsTotal < 1 || r.Mem <= 0 || r.Mem > r.MemTotal || r.busy > r.ticks) {
		t.Errorf("this host: %+v, %t", r, known)
	}
}
