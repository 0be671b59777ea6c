package explain

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/view"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/text"
)

// explainTasks explains the task with this ID, or else all tasks with this name, grouped by framework. Frameworks
// usually restart a failed task with another ID and the same name.
func (s *snapshot) explainTasks(key string) (explanations []*Explanation) {
	all := slices.Concat(s.completed, s.registered)
	for _, f := range all {
		if tasks := newestFirst(f, func(t *view.Task) bool { return t.GetTaskId().GetValue() == key }); len(tasks) > 0 {
			explanations = append(explanations, s.explainTask(f, tasks[0]))
		}
	}
	if len(explanations) == 0 {
		for _, f := range all {
			if tasks := newestFirst(f, func(t *view.Task) bool { return t.GetName() == key }); len(tasks) > 0 {
				explanations = append(explanations, s.explainName(f, tasks))
			}
		}
	}
	return explanations[max(0, len(explanations)-maxExplanations):]
}

// newestFirst returns the framework's matching tasks. Those that haven't terminated precede those that have.
func newestFirst(f *view.Framework, meant func(*view.Task) bool) (tasks []*view.Task) {
	for _, list := range [][]*view.Task{f.Tasks, f.Unreachable, f.Completed} {
		for _, task := range slices.Backward(list) {
			if meant(task) {
				tasks = append(tasks, task)
			}
		}
	}
	return tasks
}

func (s *snapshot) explainTask(f *view.Framework, task *view.Task) *Explanation {
	e := &Explanation{About: "task", ID: task.GetTaskId().GetValue(), Name: task.GetName()}
	e.Summary, e.Values = sentence("The task is %s on agent %s.", stateOf(task.GetState()), s.agentName(task.GetAgentId().GetValue()))
	// Tasks with the same name that ended for the same reason are part of the same problem.
	namesakes := newestFirst(f, func(t *view.Task) bool { return t != task && t.GetName() == e.Name })
	for _, reason := range s.obstacles(append([]*view.Task{task}, namesakes...)) {
		if reason.Task == e.ID {
			e.Reasons = append(e.Reasons, reason)
		}
	}
	if reason := s.waitingStop(f, task); reason != nil {
		e.Reasons = append(e.Reasons, reason)
	}
	return e
}

func (s *snapshot) explainName(f *view.Framework, tasks []*view.Task) *Explanation {
	e := &Explanation{About: "task", Name: tasks[0].GetName(), Reasons: s.obstacles(tasks)}
	for _, reason := range e.Reasons { // The task may have failed long ago, and its successor may be running.
		task := tasks[slices.IndexFunc(tasks, func(task *view.Task) bool { return task.GetTaskId().GetValue() == reason.Task })]
		if ended := currentStatus(task).GetTimestamp(); ended != 0 && task.GetState().IsTerminal() {
			reason.Text += " (at " + moment(ended) + ")"
		}
	}
	var counts view.States
	for _, task := range tasks {
		counts[task.GetState()]++
		if reason := s.waitingStop(f, task); reason != nil {
			e.Reasons = append(e.Reasons, reason)
		}
	}
	var parts []string
	args := []any{frameworkName(f)}
	for state, n := range counts {
		if n > 0 {
			parts, args = append(parts, "%d %s"), append(args, n, stateOf(mesos.TaskState(state)))
		}
	}
	e.Summary, e.Values = sentence("Framework %s has tasks with this name: "+strings.Join(parts, ", ")+".", args...)
	return e
}

// obstacles returns the reasons why tasks aren't running, each with the first affected task.
func (s *snapshot) obstacles(tasks []*view.Task) (reasons []*Reason) {
	byCause := map[string]*Reason{}
	for _, task := range tasks {
		reason := s.obstacle(task)
		if reason == nil {
			continue
		}
		if before := byCause[reason.Cause]; before != nil {
			before.Tasks++
			continue
		}
		byCause[reason.Cause] = reason
		reasons = append(reasons, reason)
	}
	for _, reason := range reasons {
		if reason.Tasks > 1 {
			reason.prepend("%s with this name%s: ", count(reason.Tasks, "task"), Value{Text: ", such as " + reason.Task, Task: reason.Task})
		}
	}
	return reasons
}

// currentStatus returns the last status with the state of a task; an empty one if there is none.
func currentStatus(task *view.Task) *mesos.TaskStatus {
	status := &mesos.TaskStatus{}
	for _, earlier := range task.Statuses {
		if earlier.GetState() == task.GetState() { // ignore other updates that arrive after termination
			status = earlier
		}
	}
	return status
}

// obstacle returns the reason why a task isn't running or has failed, or nil.
func (s *snapshot) obstacle(task *view.Task) *Reason {
	status := currentStatus(task)
	why, known := ends[status.GetReason()]
	if status.Reason == nil || !known || !task.GetState().IsTerminal() {
		why = states[task.GetState()]
	}
	switch {
	case task.GetState() == mesos.TaskState_TASK_FINISHED:
		return nil
	case task.GetState() == mesos.TaskState_TASK_RUNNING:
		if !status.SpeaksOfHealth() || status.GetHealthy() {
			return nil
		}
		why = ends[mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED]
	case termination.Of(status).GetCause() == termination.HostMemory:
		why = hostMemory
	case !task.GetState().IsTerminal():
		// The agent may be the reason for missing status updates.
		for _, a := range s.agents {
			if a.ID() == task.GetAgentId().GetValue() && !a.Fact.Connected {
				why = end{"agent_disconnected", "its agent is disconnected", causes[rank("agent_disconnected")].advice}
			}
		}
	}
	id := task.GetTaskId().GetValue()
	reason := &Reason{
		Cause: why.word, Text: why.text, Advice: strings.ReplaceAll(why.advice, "TASK", id),
		Tasks: 1, Task: id, Framework: task.GetFrameworkId().GetValue(), Agent: task.GetAgentId().GetValue(),
	}
	if why.advice == lookAtOutput {
		reason.Next = outputSteps(id)
	}
	if message := text.FirstLine(status.GetMessage()); message != "" {
		reason.Text += ": " + message
	}
	return reason
}
