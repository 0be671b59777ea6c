package usage

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// burning contains containers that use half a CPU, are throttled in every fourth period and have 3 MB of memory, of
// which 1 MB is inactive files.
type burning struct {
	operator.Containers
	seconds float64
}

func (b *burning) Usage(_ context.Context, id *mesos.ContainerID) (*mesos.ResourceStatistics, error) {
	statistics := &mesos.ResourceStatistics{Timestamp: new(1e9 + b.seconds)}
	if id.GetValue() != "shares" { // shares uses the cgroup of its parent
		statistics.CpusUserTimeSecs, statistics.CpusSystemTimeSecs = new(b.seconds/4), new(b.seconds/4)
		statistics.CpusNrPeriods, statistics.CpusNrThrottled = new(uint32(b.seconds*10)), new(uint32(b.seconds*10/4))
		statistics.MemTotalBytes, statistics.MemRssBytes = new(uint64(3<<20)), new(uint64(1<<20))
		statistics.MemLimitBytes = new(uint64(64 << 20))
	}
	return statistics, nil
}

func (*burning) Status(context.Context, *mesos.ContainerID) (*mesos.ContainerStatus, error) {
	return &mesos.ContainerStatus{ExecutorPid: new(uint32(7))}, nil
}

// newHistory returns the history of an agent with a Marathon task, and a task group whose second task shares the
// cgroup of its executor.
func newHistory() (*History, *burning) {
	agent, containers := view.NewOfAgent(), &burning{}
	framework := &mesos.FrameworkID{Value: new("F")}
	facts := []*local.AgentFact{{Fact: &local.AgentFact_Framework{Framework: &local.LocalFrameworkChanged{
		Framework: &mesos.FrameworkInfo{Id: framework, Name: new("marathon"), Role: new("web")},
	}}}}
	for _, task := range []struct{ executor, id, nested string }{
		{"shop_web.instance-1._app.1", "shop_web.instance-1._app.1", ""}, {"pod", "own", "own"}, {"pod", "shares", "shares"},
	} {
		container := &mesos.ContainerID{Value: new("container-of-" + task.executor)}
		status := &mesos.TaskStatus{State: mesos.TaskState_TASK_RUNNING.Enum(), Timestamp: new(1e9)}
		if task.nested != "" {
			status.ContainerStatus = &mesos.ContainerStatus{ContainerId: &mesos.ContainerID{Value: &task.nested, Parent: container}}
		}
		facts = append(facts,
			&local.AgentFact{Fact: &local.AgentFact_Executor{Executor: &local.LocalExecutorChanged{
				Executor: &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &task.executor}, FrameworkId: framework}, ContainerId: container,
			}}},
			&local.AgentFact{Fact: &local.AgentFact_Task{Task: &local.LocalTaskChanged{
				Shelf: local.LocalTaskChanged_LAUNCHED, ContainerId: container,
				Task: &mesos.Task{
					Name: new("task"), TaskId: &mesos.TaskID{Value: &task.id}, FrameworkId: framework, ExecutorId: &mesos.ExecutorID{Value: &task.executor},
					Statuses: []*mesos.TaskStatus{status},
					Resources: []*mesos.Resource{
						{Name: new("mem"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(64.0)}},
					},
				},
			}}})
	}
	agent.Receive(nil, actors.PID{}, &local.AgentViewChanged{Facts: facts})
	return &History{Meter: Meter{View: agent, Containers: containers, MemoryGroup: func(uint32) (string, uint64, error) {
		return "/mesos/c", 1 << 20, nil
	}}}, containers
}

func get(t *testing.T, handler http.Handler, target string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
	return w
}

// TestHistory samples tasks for 70 minutes with a gap: the last hour is available in 6 KB per task.
func TestHistory(t *testing.T) {
	h, containers := newHistory()
	begin := time.Unix(1e9, 0)
	for containers.seconds = 0; containers.seconds <= 4200; containers.seconds += 10 {
		if containers.seconds < 2000 || containers.seconds > 2100 {
			h.add(begin.Add(time.Duration(containers.seconds)*time.Second), h.read(t.Context(), nil))
		}
	}
	query := "/usage-history?framework_id=F&task_id=" + url.QueryEscape("shop_web.instance-1._app.1") + "&task_id=own&task_id=shares&task_id=unknown"
	var all Histories
	if w := get(t, h, query); json.Unmarshal(w.Body.Bytes(), &all) != nil || len(all.Tasks) != 3 || all.Interval != 10 {
		t.Fatal(w)
	}
	for _, task := range all.Tasks {
		n := len(task.Times)
		if n != 360-11 || len(task.CPUs) != n || len(task.Mem) != n || len(task.Throttled) != n {
			t.Fatalf("%s has %d samples", task.TaskID, n)
		}
		if first, last := task.Times[0], task.Times[n-1]; last != 1e9+4200 || last-first != 3590 {
			t.Errorf("%s has samples from %d to %d", task.TaskID, first, last)
		}
		if task.CPUs[n-1] != 0.5 || task.Mem[n-1] != 2<<20 || task.Throttled[n-1] < 0.2 || task.Throttled[n-1] > 0.3 || task.MemRequested != 64<<20 {
			t.Errorf("%s: %v CPUs, %v of %v bytes, throttled %v", task.TaskID, task.CPUs[n-1], task.Mem[n-1], task.MemRequested, task.Throttled[n-1])
		}
	}
	for _, of := range h.tasks {
		if cap(of.samples)*16 > 6<<10 {
			t.Errorf("a task needs %d bytes", cap(of.samples)*16)
		}
	}
	if w := get(t, h, query+"&samples=1"); json.Unmarshal(w.Body.Bytes(), &all) != nil || len(all.Tasks[0].Times) != 1 || all.Tasks[0].Times[0] != 1e9+4200 {
		t.Error("the latest sample:", w.Body)
	}
	for _, bad := range []string{"/usage-history?framework_id=F", "/usage-history?task_id=T", query + "&samples=0", query + "&samples=x", query + strings.Repeat("&task_id=T", 200)} {
		if w := get(t, h, bad); w.Code != http.StatusBadRequest {
			t.Errorf("%.60s: %d %s", bad, w.Code, w.Body)
		}
	}
	h.add(begin.Add(2*time.Hour+20*time.Minute), nil)
	if len(h.tasks) > 0 {
		t.Error("samples of ended tasks are kept longer than an hour")
	}
}

// A container with its own cgroup is measured by its sampler, as long as this works.
func TestSamplers(t *testing.T) {
	h, _ := newHistory()
	var created []string
	var failure error
	h.Sampler = func(id *mesos.ContainerID, _ uint32) sampler {
		created = append(created, id.GetValue())
		return func() (*mesos.ResourceStatistics, uint64, error) { return &mesos.ResourceStatistics{}, 1, failure }
	}
	expect := func(want string) {
		t.Helper()
		got := map[string]uint64{}
		for _, r := range h.sample(t.Context()) {
			got[r.tasks[0].Task.GetTaskId().GetValue()[:3]] = r.workingSet
		}
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	for range 2 {
		expect("map[own:1 sha:2097152 sho:1]")
	}
	if len(created) != 2 {
		t.Errorf("created samplers for %v", created)
	}
	failure = os.ErrNotExist
	if expect("map[own:2097152 sha:2097152 sho:2097152]"); len(h.samplers) > 0 {
		t.Error("failed samplers are kept")
	}
}

// TestPrometheus compares the metrics with the names and labels of cAdvisor.
func TestPrometheus(t *testing.T) {
	h, containers := newHistory()
	containers.seconds = 8
	text := get(t, h.Prometheus(), "/metrics/tasks").Body.String()
	const labels = `{app="/shop/web",framework="marathon",id="/mesos/c",image="",name="shop_web.instance-1._app.1",role="web"} `
	for _, want := range []string{
		"# TYPE container_cpu_usage_seconds_total counter", "container_cpu_usage_seconds_total" + labels + "4\n",
		"container_memory_working_set_bytes" + labels + "2.097152e+06\n", "container_memory_usage_bytes" + labels + "3.145728e+06\n",
		"container_spec_memory_limit_bytes" + labels + "6.7108864e+07\n", "container_start_time_seconds" + labels + "1e+09\n",
		`container_cpu_usage_seconds_total{app="task",framework="marathon",id="/mesos/c",image="",name="shares"`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing in\n%s", want, text)
		}
	}
}

// The times of samples increase, also after a late measurement and when the clock is set back.
func TestClockChanges(t *testing.T) {
	s := &series{}
	for _, test := range []struct {
		at, measured int64
		want         string
	}{
		{1000, 1000, "[]"}, {1010, 1010, "[1010]"}, {1020, 1016, "[1010 1020]"}, {1020, 1020, "[1010 1020]"}, {500, 500, "[1010 1020]"}, {510, 510, "[510]"},
	} {
		s.add(time.Unix(test.at, 0), &reading{ResourceStatistics: &mesos.ResourceStatistics{Timestamp: new(float64(test.measured))}})
		times := []uint32{}
		for _, one := range s.samples {
			times = append(times, one.at)
		}
		if got := fmt.Sprint(times); got != test.want {
			t.Errorf("at %d: got %s, want %s", test.at, got, test.want)
		}
	}
}
