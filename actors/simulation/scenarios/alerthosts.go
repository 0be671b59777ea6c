package scenarios

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/trouble"
)

// The effects of incidents on the hosts of agents.

// marker stands for a password in the output of tasks and checks.
const marker = "hunter2"

// defect is what a program does during an incident.
type defect int

const (
	noDefect defect = iota
	exits
	failsChecks
	// A program that flaps fails its checks in the first half of each minute.
	flaps
)

// program is the command of an app or job.
type program struct {
	*subject
	*definition
	// name is a part of the IDs of its tasks.
	name   string
	defect defect
	// runs means that the program has a process that no incident makes exit.
	runs bool
	// outlived is the number of the last life of Marathon after whose end the program had such a process.
	outlived int
	// host is the agent of its last launch, and lastFails means that this launch exits because of an incident.
	host      string
	lastFails bool
	// flapped counts the consecutive minutes of this incident in which Marathon could see a failed check. lastFlap is the last of these
	// minutes.
	flapped  int
	lastFlap time.Time
}

// manyFlaps is the number of short outages that count as one lasting problem.
const manyFlaps = 3

// process is one launch of a program.
type process struct {
	program   *program
	container *mesos.ContainerID
	fails     bool
}

func (w *alertWorkload) addProgram(name string, s *subject, d *definition, defect defect) *program {
	p := &program{subject: s, definition: d, name: name, defect: defect}
	d.isWanted = func() bool { return true }
	w.programs = append(w.programs, p)
	return p
}

// monitor represents the monitor of an agent's node (cmd/node), which finds that a disk is filling.
type monitor struct {
	host              *engine.AgentHost
	filling, diskFull *subject
	// life is the number of the node's current life. reported means that the monitor's last message in this life has reported a filling
	// disk.
	life     int
	started  time.Time
	reported bool
}

// monitorDelay is the time that the first check of a monitor takes.
const monitorDelay = 5 * time.Second

// addHost adds the subjects of an agent.
func (w *alertWorkload) addHost(h *engine.AgentHost) {
	w.addNode("agent "+h.Hostname, h.Hostname, h.Node, func() {
		if w.dice.Intn(2) == 0 {
			h.Crash()
			return
		}
		h.PowerOff()
		h.Machine.Reboot()
	})
	onHost := func(kind string) *subject {
		s := w.add(kind + " " + h.Hostname)
		s.isBroken = func() bool { return w.hasIncident(s) }
		s.observers = func() []string { return []string{h.Hostname} }
		return s
	}
	w.monitors = append(w.monitors, &monitor{host: h, filling: onHost("disk_filling"), diskFull: onHost("agent_impeded")})
}

// affectHosts applies the current incidents, and finds out which programs run.
func (w *alertWorkload) affectHosts() {
	for _, p := range w.programs {
		if p.runs = false; !w.hasIncident(p.subject) {
			p.flapped = 0
		}
	}
	for _, m := range w.monitors {
		h := m.host
		h.Machine.Faults.DiskFull = w.hasIncident(m.diskFull)
		for _, p := range w.programs {
			if p.host == h.Hostname && p.defect == exits && h.Machine.Faults.StoresFail > 0 {
				p.diskFailed = w.cluster.World.Now()
			}
		}
		responds := h.Running() && !h.Frozen()
		if responds {
			m.report(w.hasIncident(m.filling))
		}
		for _, task := range slices.Sorted(h.Machine.Tasks) {
			if one := w.processes[task]; one != nil && !one.fails {
				p := one.program
				if p.runs = true; !w.marathon.Running() {
					p.outlived = w.marathon.Lives()
				}
				if responds && p.defect == exits && w.hasIncident(p.subject) {
					w.cluster.World.Send(h.PID("containers"), &local.KillContainer{ContainerId: one.container, Signal: 9})
				}
			}
		}
	}
}

func (m *monitor) report(isFilling bool) {
	h, now := m.host, m.host.World().Now()
	if m.life != h.Lives() {
		m.life, m.started, m.reported = h.Lives(), now, false
	}
	if m.reported == isFilling || now.Sub(m.started) < monitorDelay {
		return
	}
	found := &local.ProblemsFound{}
	if m.reported = isFilling; isFilling {
		found.Troubles = []*trouble.Trouble{{Kind: "disk_filling", Severity: trouble.Severity_WARNING, Since: float64(h.Now().Unix()), Text: "the disk is 95% full"}}
	}
	h.World().Send(h.PID(engine.AgentName), found)
}

// addDefects makes the containers and checks of a host follow the incidents of programs.
func (w *alertWorkload) addDefects(h *engine.AgentHost, kinds map[actors.Kind]actors.Spec) {
	h.KeepResults() // Chronos would repeat a run whose task is lost.
	for _, kind := range []actors.Kind{machine.Containers, machine.Checks} {
		spec := kinds[kind]
		kinds[kind] = actors.Spec{OnPanic: spec.OnPanic, New: func(config actors.Message) actors.Actor {
			return defective{spec.New(config), w, h}
		}}
	}
}

// defective wraps an actor of a machine.
type defective struct {
	actors.Actor
	workload *alertWorkload
	host     *engine.AgentHost
}

// Receive implements actors.Actor.
func (d defective) Receive(ctx actors.Context, msg actors.Message) {
	switch request := msg.(type) {
	case *local.LaunchContainer:
		msg = d.launch(request)
	case *local.RunCheck:
		if d.checkFails(request) {
			ctx.Reply(&local.CheckCompleted{Correlation: request.Correlation, HttpStatus: 500, Message: marker})
			return
		}
	}
	d.Actor.Receive(markingContext{ctx}, msg)
}

// launch records a process, and returns the request with the command that it really runs.
func (d defective) launch(request *local.LaunchContainer) *local.LaunchContainer {
	w, task := d.workload, request.GetTaskId().GetValue()
	i := slices.IndexFunc(w.programs, func(p *program) bool { return strings.Contains(task, p.name) })
	if i < 0 || request.Command == nil {
		return request
	}
	p := w.programs[i]
	p.host, p.lastFails = d.host.Hostname, p.defect == exits && w.hasIncident(p.subject)
	if p.grace > 0 { // Its deployment makes progress.
		p.observable = 0
	}
	one := &process{program: p, container: request.ContainerId, fails: p.lastFails}
	w.processes[task], w.processes[request.ContainerId.GetValue()] = one, one
	if one.fails {
		request = proto.CloneOf(request)
		request.Command.Shell, request.Command.Value = new(true), new("sleep 2; exit 1")
	}
	return request
}

func (d defective) checkFails(request *local.RunCheck) bool {
	w := d.workload
	one := w.processes[request.ContainerId.GetValue()]
	if one == nil || !w.hasIncident(one.program.subject) {
		return false
	}
	p, now := one.program, w.cluster.World.Now()
	if p.defect != flaps || now.Second() >= 30 {
		return p.defect == failsChecks
	}
	if minute := now.Truncate(time.Minute); !minute.Equal(p.lastFlap) && p.flapped < manyFlaps {
		if minute.Sub(p.lastFlap) > time.Minute || !w.term().hasObserved(p.subject, p.lastFlap) {
			p.flapped = 0
		}
		p.flapped, p.lastFlap = p.flapped+1, minute
	}
	return true
}

// markingContext adds the marker to everything that a machine reports about the failure of a task.
type markingContext struct{ actors.Context }

// Send implements actors.Context.
func (c markingContext) Send(to actors.PID, msg actors.Message) { c.Context.Send(to, marked(msg)) }

// Reply implements actors.Context.
func (c markingContext) Reply(msg actors.Message) { c.Context.Reply(marked(msg)) }

// marked adds the marker to the report of a failure. It modifies the message, which hasn't been sent yet.
func marked(msg actors.Message) actors.Message {
	switch msg := msg.(type) {
	case *local.ContainerTerminated:
		if msg.WaitStatus != 0 {
			msg.Message += marker
		}
	case *local.ContainerLaunchFailed:
		msg.Message += marker
	}
	return msg
}
