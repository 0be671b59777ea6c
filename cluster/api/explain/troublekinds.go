package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/units"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// kinds contains functions that find troubles of one kind each. Agents, frameworks and this master's node report
// those that only they can detect.
var kinds = []func(s *snapshot, now time.Time) []*trouble.Trouble{
	leaderlessCluster,
	reportedByNode,
	unreachableAgents,
	expectedAgents,
	disconnectedAgents,
	impededAgents,
	drainingAgents,
	deactivatedAgents,
	downMachines,
	reportedByAgents,
	missingFrameworks,
	crashingFrameworks,
	tasksOutsideQuota,
	reportedByFrameworks,
	failingTasks,
	slowTasks,
}

// Kinds reported by frameworks that have work but get no offers, or too small ones. For too small ones, the trouble
// contains the lacking resource, except in older versions of Marathon.
const (
	kindNoOffers = "no_offers"
	kindWaits    = "app_waits"
)

// kindClock is reported by agents whose clock differs from the leader's. If most agents report it, the leader's clock
// is wrong.
const (
	kindClock       = "clock_off"
	kindLeaderClock = "leader_clock"
)

func leaderlessCluster(s *snapshot, _ time.Time) []*trouble.Trouble {
	if s.self.Leader != nil {
		return nil
	}
	reason, next := trouble.OnHost(s.self.Leaderless)
	next = cmp.Or(trouble.From(next, s.self.Master.GetHostname()), s.nextOfMasters(), command("masters"))
	text, consequence := "no master leads", "; running tasks continue, but no new ones start"
	if s.self.Elsewhere != "" {
		text, consequence, next = "this master doesn't know whether another one leads", "", command("trouble")+" --master="+s.self.Elsewhere
	}
	if reason != "" {
		text += ": " + reason
	}
	text += consequence
	return []*trouble.Trouble{{Kind: "no_leader", Severity: trouble.Severity_CRITICAL, Since: inSeconds(s.view.Leaderless()), Text: text, Next: next}}
}

// nextOfMasters returns the next step for the first problem between masters that this master's node has found, such as
// missing ZooKeeper servers. It returns an empty string if there is none.
func (s *snapshot) nextOfMasters() string {
	for _, own := range s.own {
		if layerOf(own) == mastersLayer {
			return trouble.From(own.Next, s.self.Master.GetHostname())
		}
	}
	return ""
}

// plannedTime is how long a drain or an upgrade is only a notice.
const plannedTime = time.Hour

func isOverdue(since float64, now time.Time) bool {
	return since > 0 && now.Sub(atSeconds(since)) >= plannedTime
}

func reportedByNode(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, own := range s.own {
		own = proto.CloneOf(own)
		if own.Kind == "upgrade_unfinished" && isOverdue(own.Since, now) {
			own.Severity = trouble.Severity_WARNING
		}
		if host := s.self.Master.GetHostname(); strings.HasSuffix(own.Next, trouble.OnThatHost) {
			own.Key = "master: " // An agent on the same host can have the same problem.
			own.Text, own.Next = "master "+host+": "+own.Text, trouble.From(own.Next, host)
		}
		found = append(found, own)
	}
	return found
}

func unreachableAgents(s *snapshot, _ time.Time) (found []*trouble.Trouble) {
	if len(s.lost) == 0 {
		return nil
	}
	suffering := s.tasksByAgent(func(f *view.Framework) []*view.Task { return f.Unreachable })
	for _, lost := range s.lost {
		id := lost.AgentId.GetValue()
		if s.quorum && lost.Libprocess {
			found = append(found, s.cutOffAgent(cmp.Or(lost.Hostname, id), lost.UnreachableTime))
			continue
		}
		problem := &trouble.Trouble{
			Kind: "agent_unreachable", Since: lost.UnreachableTime, Next: cmp.Or(agentLog(lost.Hostname), command("why", id)),
			Text: "agent " + cmp.Or(lost.Hostname, id) + " is unreachable; its tasks may still be running",
		}
		if s.hasSuccessor(lost) {
			problem.Text, problem.Next = problem.Text+"; its host has registered with another ID", command("why", id)
			problem.Hosts = []string{id} // The host isn't lost.
		} else {
			s.explainAbsence(problem, id, lost.Hostname)
		}
		found = append(found, suffering[id].addAffectedTasks(problem))
	}
	return found
}

// agentLog returns the command that prints the last log messages of a host's agent, which show why it exited or can't
// start. It returns an empty string for unknown hosts.
func agentLog(host string) string {
	if host == "" {
		return ""
	}
	return lastMessages(host, units.Of("agent"))
}

func lastMessages(host, unit string) string {
	return text.ShellLine("ssh", host) + " journalctl --unit=" + unit + " --output=cat --lines=5"
}

// packagedFrameworks have a systemd unit.
var packagedFrameworks = []string{"marathon", "chronos"}

// returnTime is the time after a failover from which missing agents are reported. Most re-register within seconds.
const returnTime = 30 * time.Second

func expectedAgents(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, info := range s.recovering {
		if s.quorum && s.view.AwaitsMesosAgent(info.GetId().GetValue()) {
			found = append(found, s.cutOffAgent(info.GetHostname(), s.self.ElectedTime))
			continue
		}
		if now.Sub(atSeconds(s.self.ElectedTime)) < returnTime {
			continue
		}
		found = append(found, s.explainAbsence(&trouble.Trouble{
			Kind: "agent_missing", Severity: trouble.Severity_WARNING, Since: s.self.ElectedTime, Next: agentLog(info.GetHostname()),
			Text: "agent " + info.GetHostname() + " hasn't re-registered since the master failover",
		}, info.GetId().GetValue(), info.GetHostname()))
	}
	return found
}

// agentsThat returns the troubles of agents in a state that affects their tasks.
func (s *snapshot) agentsThat(meant func(*view.Agent) bool, describe func(*view.Agent) *trouble.Trouble) (found []*trouble.Trouble) {
	var suffering map[string]*affected
	for _, a := range s.agents {
		if !meant(a) {
			continue
		}
		if suffering == nil {
			suffering = s.tasksByAgent(func(f *view.Framework) []*view.Task { return f.Tasks })
		}
		one := describe(a)
		one.Hosts = []string{hostOf(a)}
		one.Next = cmp.Or(one.Next, command("why", s.argumentFor(a)))
		found = append(found, suffering[a.ID()].addAffectedTasks(one))
	}
	return found
}

// argumentFor returns the name by which a command selects only this agent: its hostname, or its ID if the host has
// several agents.
func (s *snapshot) argumentFor(a *view.Agent) string {
	if s.agentsOnHost == nil {
		s.agentsOnHost = map[string]int{}
		for _, other := range s.agents {
			s.agentsOnHost[hostOf(other)]++
		}
	}
	if s.agentsOnHost[hostOf(a)] > 1 {
		return a.ID()
	}
	return hostOf(a)
}

func disconnectedAgents(s *snapshot, _ time.Time) []*trouble.Trouble {
	quietSince := func(a *view.Agent) time.Time {
		return s.silent[addressOf(a)]
	}
	return s.agentsThat(func(a *view.Agent) bool { return !a.Fact.Connected || !quietSince(a).IsZero() }, func(a *view.Agent) *trouble.Trouble {
		since := s.view.Away(a.ID())
		if since.IsZero() {
			since = quietSince(a) // Its connection is still open, and times out soon.
		}
		return s.explainAbsence(&trouble.Trouble{
			Kind: "agent_disconnected", Since: inSeconds(since), Next: agentLog(hostOf(a)), Text: "agent " + hostOf(a) + " doesn't respond",
		}, a.ID(), hostOf(a))
	})
}

func impededAgents(s *snapshot, _ time.Time) []*trouble.Trouble {
	return s.agentsThat(func(a *view.Agent) bool { return a.Fact.Impediment != "" && a.Fact.Connected }, func(a *view.Agent) *trouble.Trouble {
		short, command := trouble.OnHost(a.Fact.Impediment)
		return &trouble.Trouble{
			Kind: "agent_impeded", Severity: trouble.Severity_CRITICAL, Since: inSeconds(s.view.Impeded(a.ID())), Next: trouble.From(command, hostOf(a)),
			Text: "agent " + hostOf(a) + " can't launch tasks: " + short,
		}
	})
}

func drainingAgents(s *snapshot, now time.Time) []*trouble.Trouble {
	return s.agentsThat(func(a *view.Agent) bool { return a.Fact.DrainInfo != nil }, func(a *view.Agent) *trouble.Trouble {
		draining := &trouble.Trouble{Kind: "agent_draining", Severity: trouble.Severity_NOTICE, Since: a.Fact.EstimatedDrainStartTime, Text: "agent " + hostOf(a) + " is being drained"}
		if a.Fact.DrainInfo.GetState() == mesos.DrainState_DRAINED {
			draining.Text, draining.Next = "agent "+hostOf(a)+" is drained and gets no tasks", command("reactivate", s.argumentFor(a))
		} else if isOverdue(draining.Since, now) {
			draining.Severity, draining.Text = trouble.Severity_WARNING, draining.Text+", and its tasks haven't ended within an hour"
		}
		return draining
	})
}

// deactivatedAgents returns the agents that get no new tasks without being drained, as after an incomplete `troupe drain --move`.
func deactivatedAgents(s *snapshot, _ time.Time) []*trouble.Trouble {
	return s.agentsThat(func(a *view.Agent) bool { return a.Fact.Deactivated && a.Fact.DrainInfo == nil && a.Fact.Connected }, func(a *view.Agent) *trouble.Trouble {
		return &trouble.Trouble{
			Kind: "agent_deactivated", Severity: trouble.Severity_NOTICE, Next: command("reactivate", s.argumentFor(a)),
			Text: "agent " + hostOf(a) + " is deactivated and gets no new tasks",
		}
	})
}

// downMachines returns machines in maintenance. An operator may have forgotten to end it.
func downMachines(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	waiting := s.waitingWork()
	for _, machine := range s.machines {
		if machine.GetMode() != mesos.MachineInfo_DOWN {
			continue
		}
		host := machineName(machine.GetId())
		down := &trouble.Trouble{
			Kind: "agent_down", Hosts: []string{host}, Severity: trouble.Severity_NOTICE, Next: command("maintenance", "stop", host),
			Text: "agent " + host + " is down for maintenance and gets no tasks",
		}
		window := machine.GetUnavailability()
		if start := time.Unix(0, window.GetStart().GetNanoseconds()); window != nil && start.Before(now) {
			down.Since = inSeconds(start)
			if length := time.Duration(window.GetDuration().GetNanoseconds()); length > 0 && now.Sub(start) > length {
				down.Severity = trouble.Severity_WARNING
				down.Text += "; its maintenance window has ended"
			}
		}
		down.Affected, down.AffectedCount = waiting, uint32(len(waiting))
		if len(waiting) > 0 {
			down.Severity = trouble.Severity_WARNING
			down.Text += ", while work waits for resources"
		}
		found = append(found, down)
	}
	return found
}

// waitingWork returns the apps and jobs that wait for resources, and frameworks that get no offers.
func (s *snapshot) waitingWork() (names []string) {
	for _, f := range s.registered {
		for _, reported := range f.Fact.Troubles {
			if f.Fact.Connected && reported.Severity != trouble.Severity_NOTICE && (reported.Kind == kindWaits || reported.Kind == kindNoOffers || reported.Lacks != "") && len(names) < mostNamed {
				names = append(names, cmp.Or(strings.Join(reported.Affected, ", "), nameOfFramework(f)))
			}
		}
	}
	return names
}

func reportedByAgents(s *snapshot, _ time.Time) (found []*trouble.Trouble) {
	connected, wrongClocks := 0, 0
	for _, a := range s.agents {
		if !a.Fact.Connected {
			continue
		}
		connected++
		for _, reported := range a.Fact.Troubles {
			reported = proto.CloneOf(reported)
			reported.Text, reported.Next = "agent "+hostOf(a)+": "+reported.Text, trouble.From(reported.Next, hostOf(a))
			reported.Key, reported.Hosts, reported.Group = "", []string{hostOf(a)}, ""
			if len(reported.Affected) > 0 {
				reported.Key = "agent " + hostOf(a) + ": "
			}
			found = append(found, reported)
			if reported.Kind == kindClock {
				wrongClocks++
			}
		}
	}
	if slices.ContainsFunc(s.own, func(one *trouble.Trouble) bool { return one.Kind == kindLeaderClock }) {
		return slices.DeleteFunc(found, func(one *trouble.Trouble) bool { return one.Kind == kindClock })
	}
	if wrongClocks < 2 || wrongClocks <= connected/2 {
		return found
	}
	leader := s.self.Master.GetHostname()
	wrong := &trouble.Trouble{
		Kind: kindLeaderClock, Severity: trouble.Severity_CRITICAL, Next: text.ShellLine("ssh", leader, "timedatectl"),
		Text: fmt.Sprintf("the clock of the leading master %s is wrong: it differs from the clocks of %d of %d agents", leader, wrongClocks, connected),
	}
	return append(slices.DeleteFunc(found, func(one *trouble.Trouble) bool {
		if one.Kind == kindClock && (wrong.Since == 0 || one.Since < wrong.Since) {
			wrong.Since = one.Since
		}
		return one.Kind == kindClock
	}), wrong)
}

// commandLabel marks frameworks of the web UI that run a single command. They disconnect when it has started.
const commandLabel = "troupe.command"

func isCommand(framework *mesos.FrameworkInfo) bool {
	return slices.ContainsFunc(framework.GetLabels().GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == commandLabel })
}

func missingFrameworks(s *snapshot, _ time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		cause := causeOfEnd(f)
		if f.Fact.Connected || isCommand(f.Fact.Framework) {
			continue
		}
		if s.quorum && f.Fact.Libprocess {
			found = append(found, s.cutOffFramework(f))
			continue
		}
		// Finished tasks whose last status the framework hasn't acknowledged don't need it.
		active := slices.DeleteFunc(slices.Clone(f.Tasks), func(task *view.Task) bool { return task.GetState().IsTerminal() })
		if len(active) == 0 && cause == "" {
			continue
		}
		name := nameOfFramework(f)
		gone := &trouble.Trouble{
			Kind: "framework_gone", Key: name + ": ", Severity: trouble.Severity_CRITICAL, Since: inSeconds(s.view.Away(f.ID())), Next: command("why", name),
			Text: "framework " + name + " is disconnected",
		}
		if secrets.IsConfined(f.Fact.Framework.Labels) { // Like the problems that it reports, so that no deployer can raise an alarm.
			gone.Severity = trouble.Severity_WARNING
		}
		if info := f.Fact.Framework; cause != "" {
			gone.Text += " (" + cause + ")"
		} else if s.hasNamesake(f) {
			gone.Text += ", and another one has its name, probably after the loss of its state (restore a backup of it, or remove the former framework with its tasks)"
			gone.Next = command("teardown", f.ID())
		} else if slices.Contains(packagedFrameworks, info.GetName()) && info.GetHostname() != "" {
			gone.Next = lastMessages(info.GetHostname(), units.Of(info.GetName()))
		}
		if len(active) > 0 {
			gone.Text += "; its tasks continue, but failed ones aren't replaced"
			gone = newAffected(active, f).addAffectedTasks(gone)
		}
		found = append(found, gone)
	}
	return found
}

// hasNamesake reports whether a framework is Marathon or Chronos, and a connected one has the same name.
func (s *snapshot) hasNamesake(f *view.Framework) bool {
	name := f.Fact.Framework.GetName()
	return slices.Contains(packagedFrameworks, name) && slices.ContainsFunc(s.registered, func(other *view.Framework) bool {
		return other.Fact.Connected && other.Fact.Framework.GetName() == name && other.Fact.Framework.GetPrincipal() == f.Fact.Framework.GetPrincipal()
	})
}

const (
	// crashWindow is the time in which manyCrashes disconnections of a framework are reported.
	crashWindow = 10 * time.Minute
	manyCrashes = 5
)

// crashingFrameworks returns Marathon and Chronos if they keep losing their connection. systemd restarts them within seconds,
// so they are connected most of the time. The trouble ends when a connection has lasted twice as long as the former ones.
func crashingFrameworks(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		info := f.Fact.Framework
		recent := slices.DeleteFunc(slices.Clone(f.Disconnections), func(at time.Time) bool { return now.Sub(at) > crashWindow })
		if len(recent) < manyCrashes || !slices.Contains(packagedFrameworks, info.GetName()) {
			continue
		}
		first, last := recent[0], recent[len(recent)-1]
		if now.Sub(last) > max(wellAgain, 2*last.Sub(first)/time.Duration(len(recent)-1)) {
			continue
		}
		crashing := &trouble.Trouble{
			Kind: "framework_restarts", Key: nameOfFramework(f) + ": ", Severity: trouble.Severity_WARNING, Since: inSeconds(first), Next: command("why", nameOfFramework(f)),
			Text: fmt.Sprintf("framework %s keeps losing its connection, at least %d times so far; it may be crashing", nameOfFramework(f), len(recent)),
		}
		if info.GetHostname() != "" {
			crashing.Next = text.ShellLine("ssh", info.GetHostname()) + " journalctl --unit=" + units.Of(info.GetName()) + " --lines=50"
		}
		found = append(found, crashing)
	}
	return found
}

// causeOfEnd returns the reason that a framework reported before it exited. It returns an empty string if there is
// none, or if the framework is connected again.
func causeOfEnd(f *view.Framework) string {
	if n := len(f.Fact.Troubles); !f.Fact.Connected && n > 0 && f.Fact.Troubles[n-1].GetKind() == trouble.FrameworkEnded {
		return text.FirstLine(f.Fact.Troubles[n-1].GetText())
	}
	return ""
}

func reportedByFrameworks(s *snapshot, _ time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if !f.Fact.Connected {
			continue
		}
		for _, reported := range f.Fact.Troubles {
			if reported.IsEvent() {
				continue
			}
			words := reportedText(f, reported)
			reported = proto.CloneOf(reported)
			reported.Text, reported.Key, reported.Group = words, nameOfFramework(f)+": ", groupOf(f, reported)
			found = append(found, reported)
		}
	}
	return found
}

const (
	// failuresCount is the time for which failures count.
	failuresCount = 10 * time.Minute
	// manyFailures is the number of failures after which a task is reported. Its framework handles a single failure,
	// but repeated ones require an operator.
	manyFailures = 2
)

// failingTasks returns failing tasks of frameworks that don't report troubles themselves.
func failingTasks(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if f.Fact.Reports {
			continue
		}
		if all := s.allTasksFail(f, now); all != nil {
			found = append(found, all)
			continue
		}
		byName := map[string]*failures{}
		var names []string
		finished := map[string]bool{} // names of which a task has finished after the last failure
		for _, task := range slices.Backward(f.Completed) {
			failure := task.Failure()
			if failure == nil && byName[task.GetName()] == nil && task.GetState() == mesos.TaskState_TASK_FINISHED {
				finished[task.GetName()] = true
			}
			if failure == nil || finished[task.GetName()] {
				continue
			}
			for _, at := range slices.Backward(append(slices.Clip(task.FailedBefore), failure.GetTimestamp())) {
				if now.Sub(atSeconds(at)) >= failuresCount {
					break
				}
				if byName[task.GetName()] == nil {
					names, byName[task.GetName()] = append(names, task.GetName()), &failures{last: task}
				}
				byName[task.GetName()].times = append(byName[task.GetName()].times, at)
			}
		}
		for _, name := range names {
			if failed := byName[name]; len(failed.times) >= manyFailures && !failed.recovered(f, now) {
				found = append(found, newAffected([]*view.Task{failed.last}, f).addAffectedTasks(&trouble.Trouble{
					Kind: "task_failing", Key: nameOfFramework(f) + ": " + name + ": ", Group: secrets.FrameworkGroup(f.Fact.Framework),
					Since: slices.Min(failed.times), Next: command("cat", failed.last.GetTaskId().GetValue(), "stderr"),
					Text: fmt.Sprintf("task %s of %s has failed %d times: %s", name, nameOfFramework(f), len(failed.times), s.obstacle(failed.last).Text),
				}))
			}
		}
	}
	return found
}

// failures contains the failures of tasks with the same name.
type failures struct {
	last  *view.Task
	times []float64 // in seconds since 1970
}

// allFail is the number of failed tasks with different names that are reported if no task has succeeded.
const allFail = 3

// allTasksFail detects failures of frameworks that give each task another name, like batch systems. It returns nil if
// a task has succeeded since the first recent failure, or has been running for longer than wellAgain.
func (s *snapshot) allTasksFail(f *view.Framework, now time.Time) *trouble.Trouble {
	var failed []*view.Task // the latest first
	names := map[string]bool{}
	for _, task := range slices.Backward(f.Completed) {
		failure := task.Failure()
		if failure != nil && now.Sub(atSeconds(failure.GetTimestamp())) < failuresCount {
			failed = append(failed, task)
			names[task.GetName()] = true
		} else if failure == nil && task.GetState() == mesos.TaskState_TASK_FINISHED {
			break // Earlier failures no longer matter.
		}
	}
	if len(names) < allFail {
		return nil
	}
	last := failed[0]
	for _, task := range f.Tasks {
		if since := runningSince(task); !since.IsZero() && now.Sub(since) > wellAgain {
			return nil
		}
	}
	return newAffected(failed, f).addAffectedTasks(&trouble.Trouble{
		Kind: "tasks_failing", Key: nameOfFramework(f) + ": ", Group: secrets.FrameworkGroup(f.Fact.Framework),
		Since: failed[len(failed)-1].Failure().GetTimestamp(), Next: command("cat", last.GetTaskId().GetValue(), "stderr"),
		Text: fmt.Sprintf("all tasks of %s fail, %d so far; the last one: %s", nameOfFramework(f), len(failed), s.obstacle(last).Text),
	})
}

// runningSince returns when a task started to run, or the zero time if it isn't running.
func runningSince(task *view.Task) time.Time {
	if task.GetState() == mesos.TaskState_TASK_RUNNING {
		for _, status := range task.Statuses {
			if status.GetState() == mesos.TaskState_TASK_RUNNING {
				return atSeconds(status.GetTimestamp())
			}
		}
	}
	return time.Time{}
}

// wellAgain is the minimum time for which a task has to run after others with its name have failed.
const wellAgain = 20 * time.Second

// recovered reports whether a task with this name has run for longer than the failed ones.
func (failed *failures) recovered(f *view.Framework, now time.Time) bool {
	last, first := atSeconds(slices.Max(failed.times)), atSeconds(slices.Min(failed.times))
	enough := max(wellAgain, 2*last.Sub(first)/time.Duration(len(failed.times)-1))
	return slices.ContainsFunc(f.Tasks, func(task *view.Task) bool {
		since := runningSince(task)
		return task.GetName() == failed.last.GetName() && since.After(last) && now.Sub(since) > enough
	})
}

// usualStart is the time within which most tasks start to run.
const usualStart = 8 * time.Second

// slowTasks returns slowly starting tasks of frameworks that don't report troubles themselves. Their executors may
// never register, or their downloads may never finish.
func slowTasks(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if f.Fact.Reports {
			continue
		}
		var slow []*view.Task
		var since time.Time
		for _, task := range f.Tasks {
			if begun := s.view.Begun(task); !begun.IsZero() && now.Sub(begun) >= usualStart {
				slow = append(slow, task)
				if len(slow) == 1 {
					since = begun
				}
			}
		}
		if len(slow) == 0 {
			continue
		}
		first := slow[0]
		found = append(found, newAffected(slow, f).addAffectedTasks(&trouble.Trouble{
			Kind: "task_slow", Key: nameOfFramework(f) + ": ", Severity: trouble.Severity_NOTICE, Since: inSeconds(since), Next: command("why", first.GetTaskId().GetValue()),
			Text: fmt.Sprintf("task %s of %s isn't running yet: %s", first.GetName(), nameOfFramework(f), s.obstacle(first).Text),
		}))
	}
	return found
}

// command returns a troupe command, quoted for a shell.
func command(words ...string) string {
	if i := slices.IndexFunc(words, func(word string) bool { return strings.HasPrefix(word, "-") }); i > 0 {
		words = slices.Insert(words, i, "--")
	}
	return "troupe " + text.ShellLine(words...)
}

func atSeconds(seconds float64) time.Time { return time.UnixMicro(int64(seconds * 1e6)) }

func inSeconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMicro()) / 1e6
}
