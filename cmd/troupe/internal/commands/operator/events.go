package operator

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// nextEvent is the header with which a subscription resumes. See NextEvent in cluster/api/operator, which needs Linux.
const nextEvent = "Troupe-Next-Event"

// Values of the flag --output.
const (
	inText = "text"
	inJSON = "json"
)

func newEventsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "events [NAME]...",
		Short: "Show events of tasks, agents and frameworks",
		Long: `Show past events as far as the master keeps them: status updates of tasks, and registrations of agents and frameworks. With --follow, also
show new events. Arguments filter by names or ids of tasks, apps, jobs, agents and frameworks.`,
		Example: `  troupe events --follow          past and new events
  troupe events node1             events of one agent
  troupe events -f -o json | jq   events in JSON`,
	})
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	format := set.StringP("output", "o", inText, "output format: "+inText+" or "+inJSON+" (v1 API messages, one per line)")
	follow := command.Flags().BoolP("follow", "f", false, "show new events, until Ctrl-C")
	command.RunE = func(command *cobra.Command, args []string) error {
		if err := set.OneOf("output", inText, inJSON); err != nil {
			return cli.UsageError{Err: err}
		}
		report := &eventReport{out: command.OutOrStdout(), json: *format == inJSON, chosen: args}
		for ctx := command.Context(); ; {
			leader, err := master.Leader(ctx, way)
			if err == nil {
				err = report.from(ctx, leader, *follow)
			}
			switch {
			case ctx.Err() != nil:
				return nil // interrupting the command is not an error
			case err == nil || !report.begun || cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused: // The credential was revoked.
				return cli.ForScripts(err)
			}
			fmt.Fprintln(os.Stderr, "lost the leading master, retrying:", err)
			sleep.For(ctx, time.Second)
		}
	}
	return command
}

// eventReport prints events, even if the leading master changes: each master first sends its entire state. A connection
// to the same master continues after the last event.
type eventReport struct {
	out    io.Writer
	json   bool
	chosen []string

	begun bool
	next  position
	last  time.Time // time of the last printed event
	names *cli.Directory
	tasks map[string]string // names by ID
}

// position is the position of the next event, from the response header; empty if the master doesn't provide it, like
// Mesos.
type position struct {
	master string
	number uint64
}

func parsePosition(text string) position {
	master, number, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return position{}
	}
	return position{master, n}
}

func (p position) headers() map[string]string {
	if p.master == "" {
		return nil
	}
	return map[string]string{nextEvent: fmt.Sprintf("%s:%d", p.master, p.number)}
}

// from subscribes to a master.
func (r *eventReport) from(ctx context.Context, leader cli.Endpoint, follow bool) error {
	events, err := leader.Subscribe(ctx, r.next.headers())
	if err != nil {
		return err
	}
	defer events.Close()
	r.next = parsePosition(events.Headers.Get(nextEvent))
	for {
		event, err := events.Next()
		if err != nil {
			return err
		}
		if event.GetType() == masterv1.Event_SUBSCRIBED {
			if err := r.past(event.GetSubscribed().GetGetState()); err != nil || !follow {
				return err
			}
			continue
		}
		r.next.number++
		if err := r.tell(time.Now(), event); err != nil {
			return err
		}
	}
}

// datedEvent is a past event, reconstructed from the state of the cluster.
type datedEvent struct {
	at    time.Time
	event *masterv1.Event
}

// past prints the events that led to a state, oldest first, except for those already printed.
func (r *eventReport) past(state *masterv1.Response_GetState) error {
	r.begun = true
	r.tasks = map[string]string{}
	r.names = cli.DirectoryOf(state.GetGetAgents(), state.GetGetFrameworks())
	var all []datedEvent
	add := func(at time.Time, event *masterv1.Event) {
		if at.After(r.last) {
			all = append(all, datedEvent{at, event})
		}
	}
	for _, a := range state.GetGetAgents().GetAgents() {
		add(sinceEpoch(cmp.Or(a.GetReregisteredTime(), a.GetRegisteredTime())), &masterv1.Event{Type: masterv1.Event_AGENT_ADDED.Enum(), AgentAdded: &masterv1.Event_AgentAdded{Agent: a}})
	}
	for _, f := range slices.Concat(state.GetGetFrameworks().GetFrameworks(), state.GetGetFrameworks().GetCompletedFrameworks()) {
		add(sinceEpoch(cmp.Or(f.GetReregisteredTime(), f.GetRegisteredTime())),
			&masterv1.Event{Type: masterv1.Event_FRAMEWORK_ADDED.Enum(), FrameworkAdded: &masterv1.Event_FrameworkAdded{Framework: f}})
		if f.GetUnregisteredTime().GetNanoseconds() != 0 {
			add(sinceEpoch(f.GetUnregisteredTime()), &masterv1.Event{
				Type: masterv1.Event_FRAMEWORK_REMOVED.Enum(), FrameworkRemoved: &masterv1.Event_FrameworkRemoved{FrameworkInfo: f.GetFrameworkInfo()},
			})
		}
	}
	tasks := state.GetGetTasks()
	for _, task := range slices.Concat(tasks.GetCompletedTasks(), tasks.GetUnreachableTasks(), tasks.GetTasks()) {
		r.tasks[task.GetTaskId().GetValue()] = task.GetName()
		for _, status := range task.GetStatuses() {
			add(time.UnixMicro(int64(status.GetTimestamp()*1e6)), &masterv1.Event{
				Type: masterv1.Event_TASK_UPDATED.Enum(), TaskUpdated: &masterv1.Event_TaskUpdated{
					FrameworkId: task.GetFrameworkId(), Status: status, State: status.GetState().Enum(),
				},
			})
			if status.GetState().IsTerminal() {
				break // A later removal of its framework is not the reason for its end.
			}
		}
	}
	slices.SortStableFunc(all, func(a, b datedEvent) int { return a.at.Compare(b.at) })
	for _, one := range all {
		if err := r.tell(one.at, one.event); err != nil {
			return err
		}
	}
	return nil
}

func sinceEpoch(t *mesos.TimeInfo) time.Time { return time.Unix(0, t.GetNanoseconds()) }

// tell prints an event if it matches the arguments.
func (r *eventReport) tell(at time.Time, event *masterv1.Event) error {
	text, names := r.describe(event)
	if at.After(r.last) {
		r.last = at
	}
	if text == "" || len(r.chosen) > 0 && !slices.ContainsFunc(r.chosen, func(word string) bool { return slices.Contains(names, word) }) {
		return nil
	}
	line := []byte(at.Local().Format(time.DateTime) + "  " + cli.Printable(text))
	if r.json {
		line = cli.EscapeControls(codec.AppendJSON(nil, event))
	}
	_, err := r.out.Write(append(line, '\n'))
	return err
}

// describe returns a description of an event and the names by which arguments can select it. Heartbeats have no
// description.
func (r *eventReport) describe(event *masterv1.Event) (text string, names []string) {
	switch event.GetType() {
	case masterv1.Event_TASK_ADDED:
		task := event.GetTaskAdded().GetTask()
		r.tasks[task.GetTaskId().GetValue()] = task.GetName()
		return r.task(task.GetTaskId(), task.GetFrameworkId(), task.GetAgentId(), "launched")
	case masterv1.Event_TASK_UPDATED:
		update := event.GetTaskUpdated()
		status := update.GetStatus()
		if update.GetState().IsTerminal() && status.GetState().IsTerminal() && status.GetState() != update.GetState() {
			return "", nil // It had already ended with another state.
		}
		what := cli.StateName(status.GetState(), "TASK_")
		if message := strings.TrimSpace(status.GetMessage()); message != "" {
			what += ": " + message
		}
		return r.task(status.GetTaskId(), update.GetFrameworkId(), status.GetAgentId(), what)
	case masterv1.Event_AGENT_ADDED:
		agent := event.GetAgentAdded().GetAgent()
		r.names.AddAgent(agent)
		return r.agent(agentID(agent), "registered")
	case masterv1.Event_AGENT_REMOVED:
		return r.agent(event.GetAgentRemoved().GetAgentId().GetValue(), "removed")
	case masterv1.Event_FRAMEWORK_ADDED:
		return r.framework(event.GetFrameworkAdded().GetFramework().GetFrameworkInfo(), "registered")
	case masterv1.Event_FRAMEWORK_UPDATED:
		framework := event.GetFrameworkUpdated().GetFramework()
		return r.framework(framework.GetFrameworkInfo(), frameworkState(framework))
	case masterv1.Event_FRAMEWORK_REMOVED:
		return r.framework(event.GetFrameworkRemoved().GetFrameworkInfo(), "removed")
	}
	return "", nil
}

func (r *eventReport) task(id *mesos.TaskID, framework *mesos.FrameworkID, agent *mesos.AgentID, what string) (text string, names []string) {
	defer func() { names = append(names, cli.ServiceNames(r.tasks[id.GetValue()])...) }()
	of, on := r.names.Framework(framework.GetValue()), r.names.Host(agent.GetValue())
	names = []string{id.GetValue(), of, framework.GetValue()}
	if on == "" {
		return fmt.Sprintf("task %s of %s: %s", id.GetValue(), of, what), names
	}
	return fmt.Sprintf("task %s of %s on %s: %s", id.GetValue(), of, on, what), append(names, on, agent.GetValue())
}

func (r *eventReport) agent(id, what string) (string, []string) {
	return fmt.Sprintf("agent %s: %s", r.names.Host(id), what), []string{id, r.names.Host(id)}
}

func (r *eventReport) framework(info *mesos.FrameworkInfo, what string) (string, []string) {
	r.names.AddFramework(info)
	return fmt.Sprintf("framework %s: %s", info.GetName(), what), []string{info.GetName(), info.GetId().GetValue()}
}
