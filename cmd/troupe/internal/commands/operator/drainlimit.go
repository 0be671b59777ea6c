package operator

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/codec"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// startDrain begins a drain with the call of Mesos. That call can't ignore the limits of sets, and checks no consequences, so such
// drains use an endpoint of Troupe.
func startDrain(ctx context.Context, leader cli.Endpoint, drain *masterv1.Call_DrainAgent, ignoreLimits bool) error {
	if ignoreLimits || drain.GetMarkGone() {
		path := "/drain?ignore_disruption_limit=" + strconv.FormatBool(ignoreLimits)
		err := leader.Exchange(ctx, http.MethodPost, path, bytes.NewReader(codec.AppendJSON(nil, drain)), nil)
		if rest.StatusOf(err) != http.StatusNotFound { // Masters of Mesos don't have it.
			return err
		}
	}
	return leader.Call(ctx, &masterv1.Call{Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: drain}, nil)
}

// reasonOf returns the reason with the given cause in the master's explanation of an agent. It returns an empty string if there is none,
// or if the request fails.
func reasonOf(ctx context.Context, leader cli.Endpoint, a *agent, cause string) string {
	var answer explain.Answer
	if leader.Get(ctx, "/explain?"+url.Values{"agent": {agentID(a)}}.Encode(), &answer) != nil {
		return ""
	}
	for _, explanation := range answer.Explanations {
		for _, reason := range explanation.Reasons {
			if reason.Cause == cause {
				return "agent " + hosts([]*agent{a}) + ": " + cli.Printable(reason.Text)
			}
		}
	}
	return ""
}

// endedDrain returns the error for an agent whose drain has ended before the agent was drained.
func endedDrain(ctx context.Context, leader cli.Endpoint, a *agent) error {
	if reason := reasonOf(ctx, leader, a, explain.DrainFailed); reason != "" {
		return cli.NotRunning(fmt.Errorf("%s\nThe agent stays deactivated. Repair the set and repeat the command, add --ignore_disruption_limit, or undo with `troupe reactivate`", reason))
	}
	if a.GetDeactivated() {
		return cli.NotRunning(fmt.Errorf("the drain of %s has ended, and the agent stays deactivated; see `troupe why %[1]s`", hosts([]*agent{a})))
	}
	return fmt.Errorf("%s was reactivated before it was drained", hosts([]*agent{a}))
}

// drainNotes prints what drains wait for, whenever that changes.
type drainNotes struct {
	out     io.Writer
	next    time.Time
	printed map[string]string // by agent ID
}

// notesInterval is longer than changeInterval, because each explanation queries the allocator.
const notesInterval = 2 * time.Second

func (n *drainNotes) update(ctx context.Context, leader cli.Endpoint, agents []*agent) {
	if time.Now().Before(n.next) {
		return
	}
	for _, a := range agents {
		reason := reasonOf(ctx, leader, a, explain.DisruptionLimit)
		if reason != "" && reason != n.printed[agentID(a)] {
			fmt.Fprintln(n.out, "note: "+reason)
		}
		n.printed[agentID(a)] = reason
	}
	n.next = time.Now().Add(notesInterval)
}
