package workload

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// job must be completed, by one task or by a group of tasks.
type job struct {
	name      string
	size      int
	resources string
	// commands of its attempts; later attempts use the last one.
	commands []command

	tries   int
	current *try // nil if it waits to be launched
	// notBefore is the earliest time of the next launch.
	notBefore time.Time
	// finished is the number of attempts in which every task finished. It can exceed one, since an abandoned attempt
	// may return.
	finished int
}

// command is the command of an attempt, and whether the framework kills it instead of waiting for its end.
type command struct {
	value string
	uris  []string
	image string
	// lasts is the expected running time. An attempt that takes much longer is killed.
	lasts time.Duration
}

// try is one attempt to complete a job.
type try struct {
	job      *job
	number   int
	lasts    time.Duration
	agent    *mesos.AgentID
	tasks    []string // IDs
	launched time.Time
	// killing: a kill was requested.
	killing bool
}

// drawJobs creates random jobs. Most of them simply run. Some fail, are killed, hang or can't be launched in the first
// one or two attempts.
func drawJobs(dice *actors.Dice, name string, count, size int) []*job {
	jobs := make([]*job, count)
	for i := range jobs {
		j := &job{name: fmt.Sprintf("%s-%d", name, i), size: size, resources: drawResources(dice)}
		lasts := time.Duration(1+dice.Intn(120)) * time.Second
		if dice.Intn(10) == 0 {
			lasts *= 5
		}
		for dice.Intn(100) < 25 && len(j.commands) < 2 {
			j.commands = append(j.commands, drawMishap(dice, lasts))
		}
		j.commands = append(j.commands, command{value: sleep(lasts), lasts: lasts})
		jobs[i] = j
	}
	return jobs
}

func drawResources(dice *actors.Dice) string {
	return fmt.Sprintf("cpus:%.1f;mem:%d;disk:32", 0.1+float64(dice.Intn(10))/10, 32<<dice.Intn(5))
}

func sleep(d time.Duration) string { return fmt.Sprintf("sleep %d", int(d.Seconds())) }

// drawMishap returns a command that fails or is difficult to stop.
func drawMishap(dice *actors.Dice, lasts time.Duration) command {
	switch dice.Intn(7) {
	case 0:
		return command{value: sleep(lasts) + "; exit 3", lasts: lasts}
	case 1:
		return command{value: sleep(lasts) + "; kill -9 $$", lasts: lasts}
	case 2:
		hog := "exhaust-memory"
		if int(lasts.Seconds())%2 == 0 {
			hog = "use-disk 64"
		}
		return command{value: sleep(lasts) + "; " + hog, lasts: lasts}
	case 3:
		return command{value: "sleep infinity", lasts: lasts}
	case 4:
		return command{value: "trap '' TERM; sleep infinity", lasts: lasts}
	case 5:
		return command{value: "true"}.with("missing:input", lasts)
	default:
		return command{value: sleep(lasts), lasts: lasts + 45*time.Second}.with("slow:45s", lasts)
	}
}

// with adds a requirement that takes time to download: a file or, every second time, an image.
func (c command) with(name string, lasts time.Duration) command {
	if int(lasts.Seconds())%2 == 0 {
		c.image = name
	} else {
		c.uris = []string{name}
	}
	return c
}

func (j *job) command() command { return j.commands[min(j.tries, len(j.commands)-1)] }

// taskInfos returns the tasks for the next attempt.
func (j *job) taskInfos() []*mesos.TaskInfo {
	next := j.command()
	infos := make([]*mesos.TaskInfo, j.size)
	for i := range infos {
		infos[i] = framework.Command(fmt.Sprintf("%s.%d.%d", j.name, j.tries, i), next.value, j.resources, next.uris...)
		if next.image != "" {
			infos[i].Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Mesos: &mesos.ContainerInfo_MesosInfo{
				Image: &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &next.image}}}}
		}
	}
	return infos
}

// begin records a new attempt.
func (j *job) begin(agent *mesos.AgentID, infos []*mesos.TaskInfo, now time.Time) *try {
	t := &try{job: j, number: j.tries, lasts: j.command().lasts, agent: agent, launched: now}
	for _, info := range infos {
		t.tasks = append(t.tasks, info.GetTaskId().GetValue())
	}
	j.tries++
	j.current = t
	return t
}

// states returns the states of the attempt's tasks.
func (t *try) states(ledger *Ledger) []mesos.TaskState {
	states := make([]mesos.TaskState, len(t.tasks))
	for i, id := range t.tasks {
		states[i] = ledger.Entry(id).State()
	}
	return states
}

func (t *try) ended(ledger *Ledger) bool {
	return !slices.ContainsFunc(t.states(ledger), func(s mesos.TaskState) bool { return !s.IsTerminal() })
}

func (t *try) finished(ledger *Ledger) bool {
	return !slices.ContainsFunc(t.states(ledger), func(s mesos.TaskState) bool { return s != mesos.TaskState_TASK_FINISHED })
}

// failed reports whether any task has failed.
func (t *try) failed(ledger *Ledger) bool {
	return slices.ContainsFunc(t.states(ledger), func(s mesos.TaskState) bool {
		return s.IsTerminal() && s != mesos.TaskState_TASK_FINISHED
	})
}

// lastHeard returns the time of the last change of any of its tasks.
func (t *try) lastHeard(ledger *Ledger) time.Time {
	last := t.launched
	for _, id := range t.tasks {
		if at := ledger.Entry(id).lastHeard(); at.After(last) {
			last = at
		}
	}
	return last
}
