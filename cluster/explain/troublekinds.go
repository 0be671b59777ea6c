package explain

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/units"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// finders contains functions that find troubles of one kind each. Agents, frameworks and this master's node report
// those that only they can detect.
var finders = []func(s *snapshot, now time.Time) []*trouble.Trouble{
	leaderlessCluster,
	reportedByNode,
	unreachableAgents,
	expectedAgents,
	disconnectedAgents,
	impededAgents,
	drainingAgents,
	deactivatedAgents,
	downMachines,
	hostMaintenance,
	reportedByAgents,
	missingFrameworks,
	missingReferences,
	crashingFrameworks,
	waitingFrameworks,
	tasksOutsideQuota,
	reportedByFrameworks,
	incompleteSets,
	failingTasks,
	unhealthyTasks,
	slowTasks,
}

// Kinds reported by frameworks that have work but get no offers, or too small ones. For too small ones, the trouble
// contains the lacking resource.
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
	cause, next := trouble.Split(s.self.Leaderless, s.self.Master.GetHostname())
	next, step := cmp.Or(next, s.nextOfMasters()), reason.Do(reason.ListMasters)
	text, consequence := "no master leads", "; running tasks continue, but no new ones start"
	if s.self.Elsewhere != "" {
		text, consequence = "this master doesn't know whether another one leads", ""
		next, step = "", reason.Do(reason.AskMaster, s.self.Elsewhere)
	}
	if cause != "" {
		text += ": " + cause
	}
	text += consequence
	return []*trouble.Trouble{{Kind: "no_leader", Since: inSeconds(s.view.Leaderless()), Text: text, Next: next, Step: step}}
}

// nextOfMasters returns the next step for the first problem between masters that this master's node has found, such as
// missing ZooKeeper servers. It returns an empty string if there is none.
func (s *snapshot) nextOfMasters() string {
	for _, own := range s.own {
		if layerOf(own) == kinds.Masters {
			return proto.CloneOf(own).Locate(s.self.Master.GetHostname()).Next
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
		if own.OnHost {
			if len(own.Hosts) == 0 {
				own.Hosts = []string{s.self.Master.GetHostname()}
			}
			own.Locate(own.Hosts[0]).Key = "master: " // An agent on the same host can have the same problem.
			withSource("master "+s.label(own.Hosts[0]), own)
		} else {
			s.appendHosts(own)
		}
		found = append(found, own)
	}
	return found
}

// reportedForGroups returns the problems of this node, the agents and the waiting frameworks that belong to the groups of the user.
func reportedForGroups(s *snapshot, now time.Time) []*trouble.Trouble {
	return slices.DeleteFunc(slices.Concat(reportedByNode(s, now), reportedByAgents(s, now), waitingFrameworks(s, now), incompleteSets(s, now)), func(one *trouble.Trouble) bool {
		return one.Group == "" || s.who.Level(one.Group) < rights.Viewer
	})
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
			Kind: "agent_unreachable", Since: lost.UnreachableTime, Next: agentLog(lost.Hostname), Step: reason.Do(reason.Explain, id),
			Text: "agent " + s.label(cmp.Or(lost.Hostname, id)) + " is unreachable; its tasks may still be running",
		}
		if s.hasSuccessor(lost) {
			problem.Text, problem.Next = problem.Text+"; its host has registered with another ID", ""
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

// returnTime is the time after a failover from which missing agents are reported. Most re-register within seconds.
const returnTime = 30 * time.Second

func expectedAgents(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, info := range s.recovering {
		if s.quorum && s.view.AwaitsMesosAgent(info.GetId().GetValue()) {
			found = append(found, s.cutOffAgent(info.GetHostname(), s.self.ElectedTime))
			continue
		}
		if s.isTooRecent(now, atSeconds(s.self.ElectedTime), returnTime) {
			continue
		}
		found = append(found, s.explainAbsence(&trouble.Trouble{
			Kind: "agent_missing", Severity: trouble.Severity_WARNING, Since: s.self.ElectedTime, Next: agentLog(info.GetHostname()),
			Text: "agent " + s.label(info.GetHostname()) + " hasn't re-registered since the master failover",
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
		one.Step = cmp.Or(one.Step, reason.Do(reason.Explain, s.argumentFor(a.ID(), hostOf(a))))
		found = append(found, suffering[a.ID()].addAffectedTasks(one))
	}
	return found
}

// argumentFor returns the name by which a command selects only this agent: its hostname, or its ID if the host has
// another registered agent.
func (s *snapshot) argumentFor(id, host string) string {
	if s.agentsOnHost == nil {
		s.agentsOnHost = map[string][]string{}
		for _, a := range s.agents {
			s.agentsOnHost[hostOf(a)] = append(s.agentsOnHost[hostOf(a)], a.ID())
		}
	}
	if host == "" || slices.ContainsFunc(s.agentsOnHost[host], func(other string) bool { return other != id }) {
		return id
	}
	return host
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
			Kind: "agent_disconnected", Since: inSeconds(since), Next: agentLog(hostOf(a)), Text: "agent " + s.label(hostOf(a)) + " doesn't respond",
		}, a.ID(), hostOf(a))
	})
}

func impededAgents(s *snapshot, _ time.Time) []*trouble.Trouble {
	return s.agentsThat(func(a *view.Agent) bool { return a.Fact.Impediment != "" && a.Fact.Connected }, func(a *view.Agent) *trouble.Trouble {
		short, command := trouble.Split(a.Fact.Impediment, hostOf(a))
		return &trouble.Trouble{
			Kind: "agent_impeded", Observer: "agent " + hostOf(a), Since: inSeconds(s.view.Impeded(a.ID())), Next: command,
			Text: "agent " + s.label(hostOf(a)) + " can't launch tasks: " + short,
		}
	})
}

func drainingAgents(s *snapshot, now time.Time) []*trouble.Trouble {
	return s.agentsThat(func(a *view.Agent) bool { return a.Fact.DrainInfo != nil }, func(a *view.Agent) *trouble.Trouble {
		draining := &trouble.Trouble{Kind: "agent_draining", Severity: trouble.Severity_NOTICE, Since: a.Fact.EstimatedDrainStartTime, Text: "agent " + s.label(hostOf(a)) + " is being drained"}
		if a.Fact.DrainInfo.GetState() == mesos.DrainState_DRAINED {
			draining.Text = "agent " + s.label(hostOf(a)) + " is drained and gets no tasks"
			draining.Step = reason.Do(reason.Reactivate, s.argumentFor(a.ID(), hostOf(a)))
		} else if held := s.heldDrain(a); held != nil {
			draining.Text = "agent " + s.label(hostOf(a)) + ": " + held.Text
		} else if isOverdue(draining.Since, now) {
			draining.Severity, draining.Text = trouble.Severity_WARNING, draining.Text+", and its tasks haven't ended within an hour"
		}
		return draining
	})
}

// deactivatedAgents returns the agents that get no new tasks without being drained, as after an incomplete `troupe drain --move`.
func deactivatedAgents(s *snapshot, _ time.Time) []*trouble.Trouble {
	return s.agentsThat(func(a *view.Agent) bool { return a.Fact.Deactivated && a.Fact.DrainInfo == nil && a.Fact.Connected }, func(a *view.Agent) *trouble.Trouble {
		if failed := s.heldDrain(a); failed != nil {
			return &trouble.Trouble{
				Kind: "drain_failed", Step: reason.Do(reason.Explain, s.argumentFor(a.ID(), hostOf(a))),
				Text: "agent " + s.label(hostOf(a)) + " gets no new tasks: " + failed.Text,
			}
		}
		return &trouble.Trouble{
			Kind: "agent_deactivated", Step: reason.Do(reason.Reactivate, s.argumentFor(a.ID(), hostOf(a))),
			Text: "agent " + s.label(hostOf(a)) + " is deactivated and gets no new tasks",
		}
	})
}

// abandonedAfter is longer than the waits of `troupe host` between two steps.
const abandonedAfter = 30 * time.Minute

// hostMaintenance reports a maintenance of `troupe host` that is in progress. It blocks all other maintenances, and makes no progress
// unless a command is running.
func hostMaintenance(s *snapshot, now time.Time) []*trouble.Trouble {
	ongoing := s.view.HostMaintenance(s.who)
	if ongoing == nil {
		return nil
	}
	found := &trouble.Trouble{Kind: "host_maintenance", Severity: trouble.Severity_NOTICE, Since: ongoing.StartTime, Text: ongoing.Describe()}
	if inSeconds(now)-ongoing.StepTime > abandonedAfter.Seconds() {
		found.Severity, found.Text = trouble.Severity_WARNING, found.Text+", but has made no progress for 30 minutes"
	}
	found.Text += "; if its command has ended, repeat it, or run `troupe host cancel`"
	found.Next = command(ongoing.Command()[1:]...)
	return []*trouble.Trouble{found}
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
			Kind: "agent_down", Hosts: []string{host}, Severity: trouble.Severity_NOTICE, Step: reason.Do(reason.EndMaintenance, host),
			Text: "agent " + s.label(host) + " is down for maintenance and gets no tasks",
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
			reported = reportedBy("agent "+s.label(hostOf(a)), reported).Locate(hostOf(a))
			reported.Observer = "agent " + hostOf(a)
			reported.Hosts, reported.Group = []string{hostOf(a)}, ""
			if path.IsAbs(reported.Volume) {
				reported.Group = path.Dir(reported.Volume)
			}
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
		Kind: kindLeaderClock, Hosts: []string{leader}, Next: text.ShellLine("ssh", leader, "timedatectl"),
		Text: fmt.Sprintf("the clock of the leading master %s is wrong: it differs from the clocks of %d of %d agents", s.label(leader), wrongClocks, connected),
	}
	return append(slices.DeleteFunc(found, func(one *trouble.Trouble) bool {
		if one.Kind == kindClock && (wrong.Since == 0 || one.Since < wrong.Since) {
			wrong.Since = one.Since
		}
		return one.Kind == kindClock
	}), wrong)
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
