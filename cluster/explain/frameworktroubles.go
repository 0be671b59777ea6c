package explain

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// This file finds the troubles of frameworks and their tasks.

// commandLabel marks frameworks of the web UI that run a single command. They disconnect when it has started.
const commandLabel = "troupe.command"

func isCommand(framework *mesos.FrameworkInfo) bool {
	return slices.ContainsFunc(framework.GetLabels().GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == commandLabel })
}

func missingFrameworks(s *snapshot, now time.Time) (found []*trouble.Trouble) {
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
		// After a restore, Marathon and Chronos end once with an error, and continue under the restored ID.
		unattended := s.unattendedApps(f)
		isDown := len(active) == 0 && s.hasTasksToReplace(f)
		isIdle := len(active)+len(unattended) == 0 && !isDown && (cause == "" || s.hasNamesake(f))
		if isIdle && !s.isExpected(f, now) {
			continue
		}
		name := nameOfFramework(f)
		gone := &trouble.Trouble{
			Kind: kindFrameworkGone, Key: name + ": ", Observer: observerOf(f), Severity: trouble.Severity_CRITICAL,
			Since: inSeconds(s.view.Away(f.ID())), Step: reason.Do(reason.Explain, name),
			Text: "framework " + name + " is disconnected",
		}
		if secrets.IsConfined(f.Fact.Framework.Labels) { // Like the problems that it reports, so that no deployer can raise an alarm.
			gone.Severity = trouble.Severity_WARNING
		}
		if info := f.Fact.Framework; s.hasNamesake(f) {
			gone.Text += ", and " + replacedAdvice(f)
			gone.Next = "troupe restore --help"
		} else if cause := cmp.Or(cause, s.tokenProblem(f, now)); cause != "" {
			gone.Text += " (" + cause + ")"
		} else if service.ClaimedKind(info) != "" && info.GetHostname() != "" {
			gone.Hosts, gone.Unit = []string{info.GetHostname()}, units.Of(service.ClaimedKind(info))
			gone.Next = lastMessages(info.GetHostname(), gone.Unit)
		}
		if len(active) > 0 {
			effect := "its tasks continue, but failed ones aren't replaced"
			if service.ClaimedKind(f.Fact.Framework) == service.Chronos {
				effect = "its runs continue, but no jobs start"
			}
			gone.Text += "; " + effect
			gone = newAffected(active, f).addAffectedTasks(gone)
		} else if len(unattended) > 0 {
			gone.Text += ", so its apps aren't restarted"
		} else if isDown {
			gone.Text += ", and none of its tasks is known to run (if it will never run again, use `" + command("teardown", f.ID()) + "`)"
		} else if isIdle {
			work := map[string]string{
				service.Marathon: "no apps are started", service.Chronos: "no jobs run", service.Batch: "no batch jobs start",
			}[service.ClaimedKind(f.Fact.Framework)]
			gone.Severity, gone.Text = trouble.Severity_WARNING, gone.Text+", so "+work+" (if it will never run again, use `"+command("teardown", f.ID())+"`)"
		}
		found = append(append(found, gone), unattended...)
	}
	return found
}

const (
	kindFrameworkGone = "framework_gone"
	kindUnattended    = "app_unattended"
)

// hasTasksToReplace reports whether a disconnected framework without active tasks has declared members, or hasn't acknowledged a
// failure. For services, see isExpected.
func (s *snapshot) hasTasksToReplace(f *view.Framework) bool {
	return service.ClaimedKind(f.Fact.Framework) == "" && (len(s.view.Sets(f.ID())) > 0 || slices.ContainsFunc(f.Tasks, hasEndedByFault))
}

// hasEndedByFault reports whether a terminated task has neither finished nor been killed while it was healthy.
func hasEndedByFault(task *view.Task) bool {
	if task.GetState() == mesos.TaskState_TASK_KILLED { // The agent holds back the last status until the earlier ones are acknowledged.
		return slices.ContainsFunc(task.Statuses, func(status *mesos.TaskStatus) bool { return status.Healthy != nil && !status.GetHealthy() })
	}
	return task.GetState() != mesos.TaskState_TASK_FINISHED
}

// unattendedApps returns the apps of a disconnected Marathon whose tasks have all ended or are unreachable. The master still has the
// tasks that ended after the disconnection, because Marathon hasn't acknowledged them. Apps that failed earlier are in Marathon's last
// report.
func (s *snapshot) unattendedApps(f *view.Framework) (found []*trouble.Trouble) {
	if secrets.IsConfined(f.Fact.Framework.Labels) || s.hasNamesake(f) {
		return nil
	}
	runs := map[string]bool{}
	for _, one := range f.Fact.Troubles {
		if noun, id := one.Object(); noun == "app" && one.Severity == trouble.Severity_CRITICAL && kinds.Of(one).Grouping == kinds.Outage {
			runs[id] = false
		}
	}
	for _, task := range slices.Concat(f.Tasks, f.Unreachable) {
		if id := appOf(task); id != "" {
			runs[id] = runs[id] || !task.GetState().IsTerminal() && task.GetState() != mesos.TaskState_TASK_UNREACHABLE
		}
	}
	for _, id := range slices.Sorted(maps.Keys(runs)) {
		if name := nameOfFramework(f); !runs[id] {
			found = append(found, &trouble.Trouble{
				Kind: kindUnattended, Key: name + ": ", Observer: name, Group: path.Dir(id), Affected: []string{"app " + id}, AffectedCount: 1,
				Text: "app " + id + " has no running instance, and " + name + " can't start one while it is disconnected", Step: reason.Do(reason.Explain, name),
			})
		}
	}
	return found
}

// appOf returns the ID of a task's app; empty if the task doesn't belong to Marathon.
func appOf(task *view.Task) string { return appid.OfInstance(task.GetTaskId().GetValue()) }

// isExpected reports whether a disconnected framework is missed although it has no tasks. Chronos has none between the runs of its
// jobs. A restart or a failover takes less than returnTime.
func (s *snapshot) isExpected(f *view.Framework, now time.Time) bool {
	info := f.Fact.Framework
	return service.ClaimedKind(info) != "" && !s.hasNamesake(f) &&
		!s.isTooRecent(now, s.view.Away(f.ID()), returnTime) && !s.isTooRecent(now, atSeconds(s.self.ElectedTime), returnTime)
}

// hasNamesake reports whether a framework is Marathon or Chronos, and a connected one has the same name.
func (s *snapshot) hasNamesake(f *view.Framework) bool {
	name := f.Fact.Framework.GetName()
	return service.ClaimedKind(f.Fact.Framework) != "" && slices.ContainsFunc(s.registered, func(other *view.Framework) bool {
		return other.Fact.Connected && other.Fact.Framework.GetName() == name && other.Fact.Framework.GetPrincipal() == f.Fact.Framework.GetPrincipal()
	})
}

// replacedAdvice explains a disconnected framework that has a namesake. The error with which it has exited is outdated then.
func replacedAdvice(f *view.Framework) string {
	return "another one has its name, probably after the loss of its state (restore a backup that contains it, or remove the former framework and kill its tasks with `" +
		command("teardown", f.ID()) + "`)"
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
		if len(recent) < manyCrashes || service.ClaimedKind(info) == "" {
			continue
		}
		first, last := recent[0], recent[len(recent)-1]
		if now.Sub(last) > max(wellAgain, 2*last.Sub(first)/time.Duration(len(recent)-1)) {
			continue
		}
		crashing := &trouble.Trouble{
			Kind: "framework_restarts", Key: nameOfFramework(f) + ": ", Since: inSeconds(first), Step: reason.Do(reason.Explain, nameOfFramework(f)),
			Text: fmt.Sprintf("framework %s keeps losing its connection, at least %d times so far; it may be crashing", nameOfFramework(f), len(recent)),
		}
		if info.GetHostname() != "" {
			crashing.Hosts = []string{info.GetHostname()}
			crashing.Next = text.ShellLine("ssh", info.GetHostname()) + " journalctl --unit=" + units.Of(service.ClaimedKind(info)) + " --lines=50"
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
			reported = reportedBy(nameOfFramework(f), reported)
			reported.Key, reported.Observer, reported.Group = nameOfFramework(f)+": ", observerOf(f), groupOf(f, reported)
			s.appendHosts(reported)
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

// mayReport reports whether a framework may report the problems of its tasks itself. After a failover, this is unknown until it subscribes.
func mayReport(f *view.Framework) bool { return f.Fact.Reports || f.Fact.Recovered }

// latestFirst returns the completed tasks of a framework by their end. After a failover, the view has them in the order of their agents.
func latestFirst(f *view.Framework) []*view.Task {
	end := func(task *view.Task) float64 { return currentStatus(task).GetTimestamp() }
	tasks := slices.Clone(f.Completed)
	slices.Reverse(tasks)
	slices.SortStableFunc(tasks, func(a, b *view.Task) int { return cmp.Compare(end(b), end(a)) })
	return tasks
}

// failingTasks returns failing tasks of frameworks that don't report troubles themselves.
func failingTasks(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if mayReport(f) {
			continue
		}
		if all := s.allTasksFail(f, now); all != nil {
			found = append(found, all)
			continue
		}
		byName := map[string]*failures{}
		var names []string
		finished := map[string]bool{} // names of which a task has finished after the last failure
		for _, task := range latestFirst(f) {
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
				found = append(found, newAffected([]*view.Task{failed.last}, f).addAffectedTasks(s.quoteObstacle(failed.last, &trouble.Trouble{
					Kind: "task_failing", Key: nameOfFramework(f) + ": " + name + ": ", Group: secrets.FrameworkGroup(f.Fact.Framework),
					Since: slices.Min(failed.times), Step: reason.Do(reason.TaskFile, failed.last.GetTaskId().GetValue(), "stderr"),
					Text: fmt.Sprintf("task %s of %s has failed %d times", name, nameOfFramework(f), len(failed.times)),
				})))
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
	for _, task := range latestFirst(f) {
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
	one := &trouble.Trouble{
		Kind: "tasks_failing", Key: nameOfFramework(f) + ": ", Group: secrets.FrameworkGroup(f.Fact.Framework),
		Since: failed[len(failed)-1].Failure().GetTimestamp(), Step: reason.Do(reason.TaskFile, last.GetTaskId().GetValue(), "stderr"),
		Text: fmt.Sprintf("all tasks of %s fail, %d so far", nameOfFramework(f), len(failed)),
	}
	one.Summary, one.Text = one.Text+termination.Of(currentStatus(last)).Summary(""), one.Text+"; the last one"
	return newAffected(failed, f).addAffectedTasks(s.quoteObstacle(last, one))
}

// quoteObstacle appends to a trouble why a task isn't running, which includes the message of its status.
func (s *snapshot) quoteObstacle(task *view.Task, one *trouble.Trouble) *trouble.Trouble {
	obstacle, end := s.obstacle(task), termination.Of(currentStatus(task))
	one.Reason = cmp.Or(end.GetCause(), obstacle.Cause)
	return one.Quote(obstacle.Text, end.Summary(""))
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

// unhealthyTasks returns running tasks whose last health check has failed, of frameworks that don't report troubles themselves.
func unhealthyTasks(s *snapshot, _ time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if mayReport(f) {
			continue
		}
		var unhealthy []*view.Task
		for _, task := range f.Tasks {
			if status := currentStatus(task); task.GetState() == mesos.TaskState_TASK_RUNNING && status.Healthy != nil && !status.GetHealthy() {
				unhealthy = append(unhealthy, task)
			}
		}
		if len(unhealthy) == 0 {
			continue
		}
		first := unhealthy[0]
		found = append(found, newAffected(unhealthy, f).addAffectedTasks(&trouble.Trouble{
			Kind: "task_unhealthy", Key: nameOfFramework(f) + ": ", Group: secrets.FrameworkGroup(f.Fact.Framework),
			Step: reason.Do(reason.Explain, first.GetTaskId().GetValue()),
			Text: fmt.Sprintf("task %s of %s fails its health check", first.GetName(), nameOfFramework(f)),
		}))
	}
	return found
}

// usualStart is the time within which most tasks start to run.
const usualStart = 8 * time.Second

// slowTasks returns slowly starting tasks of frameworks that don't report troubles themselves. Their executors may
// never register, or their downloads may never finish.
func slowTasks(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if mayReport(f) {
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
		found = append(found, newAffected(slow, f).addAffectedTasks(s.quoteObstacle(first, &trouble.Trouble{
			Kind: "task_slow", Key: nameOfFramework(f) + ": ", Since: inSeconds(since), Step: reason.Do(reason.Explain, first.GetTaskId().GetValue()),
			Text: fmt.Sprintf("task %s of %s isn't running yet", first.GetName(), nameOfFramework(f)),
		})))
	}
	return found
}
