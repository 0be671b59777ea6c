package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/node"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// asFramework is the environment variable that makes this program run as a framework. It contains a role as JSON.
const asFramework = "TROUPE_CHAOS_FRAMEWORK"

// role contains the parameters of a framework process.
type role struct {
	Name string
	// Masters is the value of the flag --master.
	Masters string
	// HTTP selects the v1 scheduler API instead of the protocol between nodes.
	HTTP bool
	// Dir is the directory for the framework's ID and ledger, and Lives is the file that tasks write to.
	Dir, Lives string
	// Tasks is the number of tasks to keep running.
	Tasks int
}

func (r role) ledger() string { return filepath.Join(r.Dir, "ledger") }

// runFramework runs a framework process, and returns its exit status.
func runFramework(text string) int {
	var r role
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		fmt.Fprintln(os.Stderr, "chaos: read the role:", err)
		return 1
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	why := r.play(ctx)
	if ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "chaos:", why)
		return 1
	}
	return 0
}

// play runs the framework until ctx ends, or returns an error if it stops for another reason.
func (r role) play(ctx context.Context) error {
	w, err := newWorker(r)
	if err != nil {
		return err
	}
	options := node.FrameworkOptions{
		Info: &mesos.FrameworkInfo{
			User: new("root"), Name: &r.Name, Roles: []string{"*"}, Checkpoint: new(true), FailoverTimeout: new(time.Hour.Seconds()),
			Capabilities: []*mesos.FrameworkInfo_Capability{
				{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()},
				{Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()},
			},
		},
		StateDir: filepath.Join(r.Dir, "state"),
		Log:      zerolog.New(os.Stderr).With().Timestamp().Logger(),
	}
	if r.HTTP {
		options.HTTP = &client.Config{Masters: cli.MastersOverHTTP(r.Masters)}
	} else {
		options.Wire = r.Masters
	}
	finished, err := node.RunFramework(ctx, options, w)
	if err != nil {
		return err
	}
	return fmt.Errorf("the framework was stopped: %s", finished.GetMessage())
}

const (
	// longAtLeast is the minimum duration of a long task.
	longAtLeast = 10 * time.Second
	// shortTasks is the number of tasks that are never long.
	shortTasks = 2
)

// worker keeps a number of tasks running. It records each action and each update in its ledger before any effect.
type worker struct {
	role
	ledger *ledger.Writer
	// live contains the tasks that have not ended.
	live   map[string]*ledger.Launch
	serial int
}

func newWorker(r role) (*worker, error) {
	if err := os.MkdirAll(r.Dir, 0o755); err != nil {
		return nil, err
	}
	w := &worker{role: r, live: map[string]*ledger.Launch{}}
	var before []ledger.Record
	var err error
	if w.ledger, before, err = ledger.Open(r.ledger()); err != nil {
		return nil, err
	}
	for _, record := range before {
		switch {
		case record.Launch != nil:
			w.serial++
			w.live[record.Task] = record.Launch
		case record.State.IsTerminal():
			delete(w.live, record.Task)
		}
	}
	return w, nil
}

// note writes a record to the ledger. It panics on errors, because the test is useless without a complete ledger.
func (w *worker) note(r ledger.Record) {
	r.At = ledger.Now()
	if err := w.ledger.Write(r); err != nil {
		panic(err)
	}
}

// Subscribed implements framework.Subscribing.
func (w *worker) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	for task, launch := range w.live {
		s.Adopt(task, &mesos.AgentID{Value: &launch.Agent})
	}
}

// Offers implements framework.Scheduler.
func (w *worker) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		ports := portsOf(offer)
		var tasks []*mesos.TaskInfo
		for ; len(w.live) < w.Tasks && len(tasks) < min(2, len(ports)); w.serial++ {
			tasks = append(tasks, w.task(offer, ports[len(tasks)]))
		}
		if len(tasks) == 0 {
			s.DeclineFor(time.Second, offer)
			continue
		}
		s.Launch(offer, tasks...)
	}
	w.killOccasionally(s)
}

// portsOf returns the ports of an offer in random order.
func portsOf(offer *mesos.Offer) []uint64 {
	var ports []uint64
	for _, resource := range offer.GetResources() {
		for _, r := range resource.GetRanges().GetRange() {
			for port := r.GetBegin(); resource.GetName() == "ports" && port <= r.GetEnd(); port++ {
				ports = append(ports, port)
			}
		}
	}
	rand.Shuffle(len(ports), func(i, j int) { ports[i], ports[j] = ports[j], ports[i] })
	return ports
}

func (w *worker) task(offer *mesos.Offer, port uint64) *mesos.TaskInfo {
	id := fmt.Sprintf("%s-%d", w.Name, w.serial)
	launch := &ledger.Launch{Agent: offer.GetAgentId().GetValue(), Host: offer.GetHostname(), Port: port, Lasts: w.lifetime()}
	w.live[id] = launch
	w.note(ledger.Record{Task: id, Launch: launch})
	return framework.Command(id, ledger.Command(id, w.Lives, launch.Lasts), fmt.Sprintf("cpus:0.2;mem:32;ports:[%d-%d]", port, port))
}

// lifetime returns the duration of a new task: a few seconds, or long enough for other processes to exit and restart in
// the meantime. Some tasks are always short. If all tasks were long, the framework couldn't launch the new task that
// proves that the cluster works.
func (w *worker) lifetime() time.Duration {
	long := 0
	for _, launch := range w.live {
		if launch.Lasts >= longAtLeast {
			long++
		}
	}
	if rand.IntN(5) < 2 && long < w.Tasks-shortTasks {
		return longAtLeast + time.Duration(rand.IntN(30))*time.Second
	}
	return time.Duration(300+rand.IntN(3000)) * time.Millisecond
}

// sometimesKill occasionally kills a task.
func (w *worker) killOccasionally(s *framework.Session) {
	if rand.IntN(20) > 0 {
		return
	}
	for id := range w.live { // any
		w.note(ledger.Record{Task: id, Kill: true})
		s.Kill(id)
		return
	}
}

// Update implements framework.Scheduler.
func (w *worker) Update(_ *framework.Session, status *mesos.TaskStatus) {
	id := status.GetTaskId().GetValue()
	w.note(ledger.Record{
		Task: id, State: status.GetState(), Sequenced: len(status.GetUuid()) > 0,
		Reason: status.GetReason().String(), Message: status.GetMessage(),
	})
	if status.GetState().IsTerminal() {
		delete(w.live, id)
	}
}
