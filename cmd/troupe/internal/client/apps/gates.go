package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	"github.com/troupe-project/troupe/messages/text"
)

// DescribeCanaries returns the state of canaries that wait for their promotion, with the next steps.
func DescribeCanaries(app marathonapi.App) string {
	return cmp.Or(marathonapi.Describe(app.Reason(appstate.Canary)), "waiting for promotion")
}

// explainNotCreated explains a new app that an abort has deleted. For other apps, it returns the error of the request.
func explainNotCreated(ctx context.Context, client marathonapi.Client, id string, missing error) (*explain.Explanation, error) {
	if rest.CodeOf(missing) != calls.CodeNotCreated {
		return nil, missing
	}
	e := &explain.Explanation{About: "app", ID: id, Name: id, Summary: "It doesn't exist."}
	failed := e.Because("failed", text.FirstLine(missing.Error()), "Fix its definition and apply it again.")
	for _, a := range client.Aborts(ctx) {
		if a.GetAppId() == appid.Absolute(id) {
			failed.Text, failed.Task = "it was not created, because "+text.FirstLine(a.GetReason()), a.GetTaskId()
		}
	}
	return e, nil
}

// gateOf returns the state of the gate at which a deployment waits; nil if there is none.
func gateOf(ctx context.Context, client marathonapi.Client, d *pb.Deployment) *pb.Rollout {
	if !marathonapi.IsAtGate(d) || len(d.AffectedApps) == 0 {
		return nil
	}
	app, _ := client.App(ctx, d.AffectedApps[0], marathonapi.EmbedRollout)
	return app.Rollout
}

// checkAborted returns an error if a deployment was aborted.
func checkAborted(ctx context.Context, client marathonapi.Client, deployment string) error {
	for _, a := range client.Aborts(ctx) {
		if a.GetDeploymentId() == deployment {
			return cli.ForScripts(cli.NotRunning(errors.New("the deployment was aborted: " + cli.Printable(text.FirstLine(a.GetReason())))))
		}
	}
	return nil
}

// Gates describes the releases and canaries of a planned change; empty if it has none.
func Gates(s PlannedService, id string) []string {
	var gates []string
	for _, app := range s.gates.Releases {
		if app == id {
			gates = append(gates, "runs its release first")
		} else {
			gates = append(gates, "runs "+app+" first")
		}
	}
	switch {
	case s.gates.Canaries == 1:
		gates = append(gates, "starts with 1 canary")
	case s.gates.Canaries > 1:
		gates = append(gates, fmt.Sprintf("starts with %d canaries", s.gates.Canaries))
	}
	return gates
}

// Obstacles describes what will keep the new instances of a planned change from starting.
func Obstacles(s PlannedService) (notes []string) {
	if len(s.BalancerPorts) > 0 {
		notes = append(notes, "can't use "+strings.Join(s.BalancerPorts, ", ")+", which a load balancer has; use a domain instead of a fixed port")
	}
	if b := s.Blocked; b != nil {
		notes = append(notes, "will wait, because "+b.Reason.Text+". "+b.Reason.Advice)
		if b.CPUs >= 0.01 {
			notes = append(notes, fmt.Sprintf("or reserve at most %.3g CPUs", b.CPUs))
		}
	}
	return notes
}
