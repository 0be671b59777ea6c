package driver_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

const patience = hosttest.Patience

func startMaster(t *testing.T) (address string) {
	t.Helper()
	cluster, err := node.StartCluster(t.Context(), node.MasterOptions{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	return cluster.Master.Address()
}

// subscribing is a scheduler that only acts when it is subscribed.
type subscribing func(s *framework.Session)

func (subscribing) Offers(*framework.Session, []*mesos.Offer)                          {}
func (subscribing) Update(*framework.Session, *mesos.TaskStatus)                       {}
func (f subscribing) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) { f(s) }

func run(t *testing.T, options driver.Options, scheduler framework.Scheduler) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if options.Info == nil {
		options.Info = &mesos.FrameworkInfo{Name: new("test")}
	}
	return driver.Run(ctx, options, scheduler)
}

func TestResultOfScheduler(t *testing.T) {
	master := startMaster(t)
	for way, options := range map[string]driver.Options{
		"wire": {Wire: master}, "HTTP": {HTTP: &client.Config{Masters: []string{master}}},
	} {
		t.Run(way, func(t *testing.T) {
			message, err := run(t, options, subscribing(func(s *framework.Session) { s.Finish("done", nil) }))
			if message != "done" || err != nil {
				t.Errorf("finished with %q, %v", message, err)
			}
			_, err = run(t, options, subscribing(func(s *framework.Session) { s.Finish("", errors.New("no luck")) }))
			if failure, ok := errors.AsType[*driver.Failure](err); !ok || failure.Reason != "no luck" {
				t.Errorf("failed with %v", err)
			}
		})
	}
}

// A framework that finishes over HTTP is removed when Run returns, even if its failover_timeout is an hour, and its
// last call causes no error on the master.
func TestFinishedFrameworkIsTornDown(t *testing.T) {
	master := startMaster(t)
	const runs = 20
	for range runs {
		options := driver.Options{HTTP: &client.Config{Masters: []string{master}}, Info: &mesos.FrameworkInfo{Name: new("test"), FailoverTimeout: new(3600.0)}}
		if _, err := run(t, options, subscribing(func(s *framework.Session) { s.Finish("done", nil) })); err != nil {
			t.Fatal(err)
		}
	}
	var known struct {
		Frameworks []struct{ ID string }
		Completed  []struct{ ID string } `json:"completed_frameworks"`
	}
	get(t, master, "/frameworks", &known)
	if len(known.Frameworks) != 0 || len(known.Completed) != runs {
		t.Errorf("%d frameworks are active and %d completed, want 0 and %d", len(known.Frameworks), len(known.Completed), runs)
	}
	metrics := map[string]float64{}
	if get(t, master, "/metrics/snapshot", &metrics); metrics["http/refused/400"] != 0 {
		t.Errorf("%v calls were rejected", metrics["http/refused/400"])
	}
}

// With active tasks, the framework waits until the master confirms its removal.
func TestFinishWithActiveTask(t *testing.T) {
	master := startMaster(t)
	for way, options := range map[string]driver.Options{
		"wire": {Wire: master}, "HTTP": {HTTP: &client.Config{Masters: []string{master}}},
	} {
		message, err := run(t, options, subscribing(func(s *framework.Session) {
			s.Adopt("active", nil)
			s.Finish("done", nil)
		}))
		if message != "done" || err != nil {
			t.Errorf("%s: finished with %q, %v", way, message, err)
		}
	}
}

func get(t *testing.T, master, path string, answer any) {
	t.Helper()
	response, err := http.Get("http://" + master + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
		t.Fatal(err)
	}
}

func TestPanickingFramework(t *testing.T) {
	_, err := run(t, driver.Options{Wire: startMaster(t)}, subscribing(func(*framework.Session) { panic("broken by the test") }))
	if _, failed := errors.AsType[*driver.Failure](err); !failed || !strings.Contains(err.Error(), "panicked: broken by the test") {
		t.Errorf("the framework ended with %v", err)
	}
}

// stubborn runs a command until it succeeds, always with the same task ID.
type stubborn struct {
	command string
	runs    bool
	failed  int
	ends    []string // of the failed attempts
}

func (s *stubborn) Offers(session *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		if s.runs {
			session.Decline(offer)
			continue
		}
		s.runs = true
		session.Launch(offer, framework.Command("task", s.command, "cpus:0.1;mem:32"))
	}
}

func (s *stubborn) Update(session *framework.Session, status *mesos.TaskStatus) {
	switch {
	case status.GetState() == mesos.TaskState_TASK_FINISHED:
		session.Finish(fmt.Sprintf("finished after %d failures", s.failed), nil)
	case status.GetState().IsTerminal():
		s.runs = false
		s.failed++
		s.ends = append(s.ends, fmt.Sprintf("%v: %v: %s", status.GetState(), status.GetReason(), status.GetMessage()))
	}
}

// A scheduler that retries a task with the same ID is notified of the end of each attempt, although the next launch
// often arrives before the previous executor has ended.
func TestRetryTaskWithSameID(t *testing.T) {
	const tries = 50
	dir := processtest.TempDir(t)
	cluster, err := node.StartCluster(t.Context(), node.MasterOptions{}, []node.AgentOptions{node.DefaultAgent(filepath.Join(dir, "agent"))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	scheduler := &stubborn{command: fmt.Sprintf("cd %s; echo >> tries; test $(wc -l < tries) = %d", dir, tries)}
	message, err := run(t, driver.Options{Wire: cluster.Master.Address()}, scheduler)
	lost := slices.DeleteFunc(slices.Clone(scheduler.ends), func(end string) bool { return strings.HasPrefix(end, "TASK_FAILED: ") })
	if message != fmt.Sprintf("finished after %d failures", tries-1) || err != nil || len(lost) > 0 {
		t.Errorf("the job ended with %q, %v; other failures: %q", message, err, lost)
	}
}

type useless struct{}

func (useless) Receive(actors.Messenger, actors.PID, actors.Message) { panic("broken by the test") }

// The framework ends if one of its adapters fails, here at the first message.
func TestFrameworkStopsWithAdapters(t *testing.T) {
	master := startMaster(t)
	for part, options := range map[string]driver.Options{
		"framework-store": {Wire: master, StateDir: t.TempDir()},
		"http-master":     {HTTP: &client.Config{Masters: []string{master}}},
	} {
		t.Run(part, func(t *testing.T) {
			_, err := run(t, options.Replacing(part, useless{}), subscribing(func(*framework.Session) {}))
			if _, failed := errors.AsType[*driver.Failure](err); !failed || !strings.Contains(err.Error(), part) {
				t.Errorf("the framework ended with %v", err)
			}
		})
	}
}

func TestMissingOptions(t *testing.T) {
	info := &mesos.FrameworkInfo{Name: new("test")}
	idle := subscribing(func(*framework.Session) {})
	for reason, options := range map[string]driver.Options{
		"context unknown not found":         {Info: info, Context: "unknown"},
		"can't be used with Options.Wire":   {Info: info, Wire: "127.0.0.1:1", Master: "127.0.0.1:1"},
		"require Options.Wire":              {Info: info, Credential: &access.Credential{}},
		"can't be used together":            {Info: info, Wire: "127.0.0.1:1", HTTP: &client.Config{}},
		"Options.HTTP.Masters must contain": {Info: info, HTTP: &client.Config{}},
		"Options.Info is required":          {Wire: "127.0.0.1:1"},
		"name":                              {Wire: "127.0.0.1:1", Info: &mesos.FrameworkInfo{}},
	} {
		if _, err := driver.Run(t.Context(), options, idle); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, want %q", err, reason)
		}
	}
	if _, err := driver.Run(t.Context(), driver.Options{Info: info, Wire: "127.0.0.1:1"}, nil); err == nil || !strings.Contains(err.Error(), "scheduler") {
		t.Errorf("without a scheduler: %v", err)
	}
}

// A framework's program is deployed separately, so it must not include an agent or a containerizer.
func TestFrameworksDontImportAgent(t *testing.T) {
	output, err := exec.Command("go", "list", "-deps", "../examples", "../examples/greeter").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	linked := strings.Fields(string(output))
	const module = "github.com/troupe-project/troupe/"
	for _, unwanted := range []string{"isolation/", "actors/agent", "actors/master", "cmd/node"} {
		for _, path := range linked {
			if strings.HasPrefix(path, module+unwanted) {
				t.Errorf("the example frameworks link %s", path)
			}
		}
	}
}

// A framework that can't launch anything logs what it waits for, and the reason given by the master.
func TestLogExplainsMissingOffers(t *testing.T) {
	master := startMaster(t) // without agents
	subscribed := make(chan string, 1)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = driver.Run(ctx, driver.Options{Wire: master, Info: &mesos.FrameworkInfo{Name: new("waiting")}}, subscribing(func(s *framework.Session) {
			subscribed <- s.FrameworkID().GetValue()
		}))
	}()
	defer func() { cancel(); <-ended }()
	var log strings.Builder
	options := driver.Options{Wire: master, Log: zerolog.New(&log)}
	id := <-subscribed
	options.TellWaits(&local.FrameworkWaiting{FrameworkId: id, MasterPid: "master@" + master})
	if !strings.Contains(log.String(), "waiting for suitable offers") || !strings.Contains(log.String(), "no agent") {
		t.Errorf("output with a master without agents: %s", &log)
	}
	log.Reset()
	options.TellWaits(&local.FrameworkWaiting{})
	if !strings.Contains(log.String(), "waiting for a master") || !strings.Contains(log.String(), "credential") || !strings.Contains(log.String(), master) {
		t.Errorf("output without a master: %s", &log)
	}
	reasons, err := client.NewScheduler(client.Config{Masters: []string{master}}).Explain(t.Context(), id)
	if err != nil || len(reasons) == 0 {
		t.Errorf("over HTTP, the master responds with %q, %v", reasons, err)
	}
}

// configs records the configurations of frameworks.
type configs chan *local.FrameworkConfig

func (c configs) Record(life actors.Life) actors.Tape {
	if config, ok := life.Config.(*local.FrameworkConfig); ok {
		c <- config
	}
	return nil
}

func TestManualAcknowledgment(t *testing.T) {
	for _, explicit := range []bool{true, false} {
		made := make(configs, 1)
		runtime := live.NewNode(live.Config{Address: "127.0.0.1:0", Recorder: made})
		options := driver.Options{Info: &mesos.FrameworkInfo{Name: new("test")}, ExplicitAcknowledgements: explicit}
		_, closeStore, err := driver.Spawn(runtime, "test", runtime.PID("master"), options, subscribing(func(*framework.Session) {}))
		if err != nil {
			t.Fatal(err)
		}
		if config := <-made; config.ExplicitAcknowledgements != explicit {
			t.Errorf("requested %v, got %v", explicit, config)
		}
		runtime.Stop(t.Context())
		closeStore()
	}
}

// The host of the leading master fails: its connections remain open without data. A framework with a list of masters
// subscribes with the next leader as soon as the others report it, without waiting for a timeout.
func TestMasterHostFailure(t *testing.T) {
	next := startMaster(t)
	var leader atomic.Value
	servers := make([]string, 2)
	for i := range servers {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/master/redirect" {
				w.Header().Set("Location", "//"+leader.Load().(string))
				w.WriteHeader(http.StatusTemporaryRedirect)
				return
			}
			w.(http.Flusher).Flush()
			leader.Store(next)
			<-r.Context().Done()
		}))
		t.Cleanup(server.Close)
		servers[i] = strings.TrimPrefix(server.URL, "http://")
	}
	leader.Store(servers[0])
	message, err := run(t, driver.Options{HTTP: &client.Config{Masters: servers}}, subscribing(func(s *framework.Session) { s.Finish("subscribed", nil) }))
	if message != "subscribed" || err != nil {
		t.Errorf("the framework ended with %q, %v", message, err)
	}
}

func TestSecondSchedulerWithOneStateDir(t *testing.T) {
	options := driver.Options{Wire: startMaster(t), Info: &mesos.FrameworkInfo{Name: new("second")}, StateDir: t.TempDir()}
	first, err := statestore.OpenFile(options.StateDir)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	_, err = driver.Run(t.Context(), options, subscribing(func(*framework.Session) {}))
	if !errors.Is(err, statestore.ErrInUse) || !strings.Contains(err.Error(), "the scheduler is already running") {
		t.Errorf("got %v", err)
	}
}
