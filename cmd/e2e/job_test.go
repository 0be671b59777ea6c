package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/examples/wordcount"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// witness forwards everything to another scheduler and records terminal updates.
type witness struct {
	framework.Scheduler
	mu       sync.Mutex
	terminal map[string][]mesos.TaskState
	updates  chan *mesos.TaskStatus
}

func newWitness(scheduler framework.Scheduler) *witness {
	return &witness{Scheduler: scheduler, terminal: map[string][]mesos.TaskState{}, updates: make(chan *mesos.TaskStatus, 10_000)}
}

func (w *witness) Update(s *framework.Session, status *mesos.TaskStatus) {
	if status.GetState().IsTerminal() {
		w.mu.Lock()
		id := status.GetTaskId().GetValue()
		w.terminal[id] = append(w.terminal[id], status.GetState())
		w.mu.Unlock()
	}
	w.updates <- status
	w.Scheduler.Update(s, status)
}

// ended returns the number of ended tasks, and checks that each has ended once.
func (w *witness) ended(t *testing.T) int {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, states := range w.terminal {
		if len(states) != 1 {
			t.Errorf("task %s ended %d times: %v", id, len(states), states)
		}
	}
	return len(w.terminal)
}

// runFramework runs a framework over the transport until it finishes, and returns its final message.
func runFramework(t *testing.T, options node.FrameworkOptions, scheduler framework.Scheduler) string {
	t.Helper()
	options.Log = zerolog.Nop()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	outcome, err := node.RunFramework(ctx, options, scheduler)
	if err != nil {
		t.Fatal(err)
	}
	if outcome.Failed {
		t.Fatalf("the framework failed: %s", outcome.Message)
	}
	return outcome.Message
}

func info(name string, checkpoint bool) *mesos.FrameworkInfo {
	return &mesos.FrameworkInfo{Name: &name, Checkpoint: &checkpoint, FailoverTimeout: new(60.0)}
}

// text creates and serves a directory with n files, and counts their words directly.
func text(t *testing.T, n int) (uris []string, counts map[string]int) {
	t.Helper()
	dir := t.TempDir()
	words := strings.Fields("the quick brown fox jumps over the lazy dog while another dog sleeps and the fox laughs")
	counts = map[string]int{}
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	for i := range n {
		var piece strings.Builder
		for j := range 100 + i {
			word := words[(i*7+j*j)%len(words)]
			counts[word]++
			piece.WriteString(word + " ")
		}
		name := fmt.Sprintf("piece-%d.txt", i)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(piece.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		uris = append(uris, server.URL+"/"+name)
	}
	return uris, counts
}

func countsAt(t *testing.T, url string) map[string]int {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for line := range strings.Lines(string(body)) {
		var n int
		var word string
		if _, err := fmt.Sscan(line, &n, &word); err != nil {
			t.Fatalf("line %q: %v", line, err)
		}
		counts[word] = n
	}
	return counts
}

// TestWordCount runs two hundred tasks on three agents with the correct result, while one of the agents is restarted.
// Every task ends once.
func TestWordCount(t *testing.T) {
	hosttest.Slow(t, "frameworks")
	t.Parallel()
	const pieces = 200
	master, agents := cluster(t, 3)
	uris, want := text(t, pieces)
	for _, how := range []struct {
		name    string
		options node.FrameworkOptions
	}{
		{"over the wire", node.FrameworkOptions{Info: info("wordcount", true), Wire: master.address}},
		{"over HTTP", node.FrameworkOptions{Info: info("wordcount", true), HTTP: &client.Config{Masters: []string{master.address}}}},
	} {
		t.Run(how.name, func(t *testing.T) {
			w := newWitness(wordcount.New(uris))
			restarted := make(chan struct{})
			go func() {
				defer close(restarted)
				for range 30 { // in the middle of the job
					<-w.updates
				}
				agents[1].kill(syscall.SIGTERM)
				agents[1].restart()
			}()
			result := runFramework(t, how.options, w)
			<-restarted
			got := countsAt(t, result)
			if len(got) != len(want) {
				t.Errorf("%d different words, want %d", len(got), len(want))
			}
			for word, n := range want {
				if got[word] != n {
					t.Errorf("%q: %d times, want %d", word, got[word], n)
				}
			}
			if ended := w.ended(t); ended < pieces+1 {
				t.Errorf("%d tasks ended, want %d and the sum", ended, pieces)
			}
			master.awaitAgents(3)
		})
	}
}

// single runs one task and waits for it. steps receives every update.
type single struct {
	task     *mesos.TaskInfo
	launched bool
	last     *mesos.TaskStatus
}

func (s *single) Offers(session *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		if s.launched {
			session.Decline(offer)
			continue
		}
		s.launched = true
		session.Launch(offer, s.task)
	}
}

func (s *single) Update(session *framework.Session, status *mesos.TaskStatus) {
	s.last = status
	if status.GetState().IsTerminal() {
		session.Finish(fmt.Sprintf("%v: %s", status.GetState(), status.GetMessage()), nil)
	}
}

// TestKilledAgent kills the agent twice while a task is running: the task continues, the restarted agent finds it,
// and the framework is notified of its end once.
func TestKilledAgent(t *testing.T) {
	t.Parallel()
	master, agents := cluster(t, 1)
	dir := t.TempDir()
	release := filepath.Join(dir, "release")
	command := fmt.Sprintf("echo $$ >> %s/pids; until [ -e %s ]; do sleep 0.05; done; exit 7", dir, release)
	w := newWitness(&single{task: framework.Command("t", command, "cpus:0.1;mem:32")})
	done := make(chan string, 1)
	go func() {
		done <- runFramework(t, node.FrameworkOptions{Info: info("killed agent", true), Wire: master.address}, w)
	}()
	awaitState(t, w, mesos.TaskState_TASK_RUNNING)
	for range 2 {
		agents[0].kill(syscall.SIGKILL)
		agents[0].restart()
		master.awaitAgents(1)
	}
	if err := os.WriteFile(release, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := <-done; got != "TASK_FAILED: Command exited with status 7" {
		t.Errorf("the task ended as %s", got)
	}
	w.ended(t)
	if pids, err := os.ReadFile(filepath.Join(dir, "pids")); err != nil || strings.Count(string(pids), "\n") != 1 {
		t.Errorf("the command ran as %q (%v), want one process", pids, err)
	}
}

// TestKilledMaster kills the master while a task is running: the restarted master knows its agents, the framework
// finds its task, and the agent keeps its ID.
func TestKilledMaster(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 2)
	before := agentIDs(t, master)
	release := filepath.Join(t.TempDir(), "release")
	w := newWitness(&single{task: framework.Command("t", "until [ -e "+release+" ]; do sleep 0.05; done", "cpus:0.1;mem:32")})
	done := make(chan string, 1)
	go func() {
		done <- runFramework(t, node.FrameworkOptions{Info: info("killed master", false), Wire: master.address}, w)
	}()
	awaitState(t, w, mesos.TaskState_TASK_RUNNING)
	master.kill(syscall.SIGKILL)
	master.restart()
	master.awaitAgents(2)
	if after := agentIDs(t, master); !slices.Equal(before, after) {
		t.Errorf("agents after the restart: %v, before: %v", after, before)
	}
	if err := os.WriteFile(release, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := <-done; got != "TASK_FINISHED: Command exited with status 0" {
		t.Errorf("the task ended as %s", got)
	}
	w.ended(t)
}

func agentIDs(t *testing.T, master *daemon) []string {
	t.Helper()
	var list struct {
		Agents []struct{ ID string } `json:"slaves"`
	}
	if err := master.get("/slaves", &list); err != nil {
		t.Fatal(err)
	}
	var ids []string
	for _, agent := range list.Agents {
		ids = append(ids, agent.ID)
	}
	slices.Sort(ids)
	return ids
}

func awaitState(t *testing.T, w *witness, want mesos.TaskState) {
	t.Helper()
	deadline := time.After(patience)
	for {
		select {
		case status := <-w.updates:
			if status.GetState() == want {
				return
			}
		case <-deadline:
			t.Fatalf("no %v", want)
		}
	}
}
