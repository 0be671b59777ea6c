package hosts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

// reboot is the action of `troupe host reboot`.
type reboot struct{}

func newRebootCommand(others Commands) *cobra.Command {
	return newRollingCommand(others, &cobra.Command{
		Use:   "reboot [HOST…]",
		Short: "Reboot hosts, one at a time",
		Long: `Reboot hosts. The command first lists the apps that will be down, such as a database with its volume. On each host, it lets batch jobs
finish, replaces the instances of apps on other hosts, and drains the agent. Afterwards, the agent has its former state.`,
	}, reboot{})
}

func (reboot) kind() local.HostMaintenance_Action { return local.HostMaintenance_REBOOT }

func (reboot) prepare(context.Context, *rolling) (string, error) { return "", nil }

func (reboot) isComplete(_ *host, state *local.MaintainedHost, bootID string) bool {
	return state.GetBootId() != "" && state.BootId != bootID
}

func (reboot) perform(ctx context.Context, r *rolling, h *host, state *local.MaintainedHost) error {
	r.report("%s: rebooting", h)
	return r.retry(ctx, func() error {
		output, err := h.machine.Run(ctx, readBootID+`; [ "$current" != "$former" ] || systemctl reboot`, remote.Values{"former": state.BootId})
		if err == nil && strings.TrimSpace(output) == state.BootId {
			return obstacle{reason: h.String() + " is shutting down"}
		}
		return err
	})
}

// runsElsewhere reports whether an app or a pod has a running instance on another host.
func (w workloads) runsElsewhere(id string, h *host) bool {
	for _, p := range w.pods {
		for _, instance := range p.Instances {
			if p.ID == id && instance.Status == "STABLE" && !h.hasName(instance.AgentHostname) {
				return true
			}
		}
	}
	return slices.ContainsFunc(w.apps, func(a marathonapi.App) bool {
		return a.GetId() == id && slices.ContainsFunc(a.Tasks, func(t *pb.Task) bool {
			return t.GetState() == "TASK_RUNNING" && t.GetSlaveId() != h.agentID
		})
	})
}

// outage describes the downtime that the reboot of h causes for the app of an instance. It returns an empty string if the app has an
// instance on another host, or can get one.
func (w workloads) outage(move *pb.Move, all []*host, h *host) string {
	isConstrained := slices.ContainsFunc(w.apps, func(a marathonapi.App) bool {
		return a.GetId() == move.AppId && slices.ContainsFunc(a.Constraints, func(constraint *structpb.ListValue) bool {
			c := constraint.AsSlice()
			return len(c) > 2 && c[1] != "GROUP_BY" && c[1] != "MAX_PER"
		})
	})
	switch {
	case move.State == "finishing" || w.runsElsewhere(move.AppId, h):
		return ""
	case move.State == "pinned" || move.State == "last":
		return fmt.Sprintf("will be down while %s reboots, because %s", h, move.Reason)
	case !hasOtherAgent(all, h):
		return fmt.Sprintf("will be down while %s reboots, because no other host is active", h)
	case isConstrained:
		return fmt.Sprintf("will be down while %s reboots, unless another host meets its constraints", h)
	}
	return ""
}

// hasOtherAgent reports whether another host can run tasks. It also counts absent agents, because all agents are absent for a moment after
// a failover.
func hasOtherAgent(all []*host, h *host) bool {
	return slices.ContainsFunc(all, func(other *host) bool {
		return other.address != h.address && other.agentID != "" && !other.agent.GetDeactivated()
	})
}

// expectedOutages returns a line for each app that the reboots will interrupt.
func (r *rolling) expectedOutages(ctx context.Context, s servers, all, chosen []*host) (lines []string, err error) {
	if r.ignores("/") {
		return []string{"any app may be down, because of --ignore_apps=/"}, nil
	}
	w, err := r.readWorkloads(ctx, s)
	if err != nil || len(w.apps)+len(w.pods) == 0 {
		return nil, err
	}
	for _, h := range where(chosen, func(h *host) bool { return h.agentID != "" }) {
		found, err := s.marathon.Client().Moves(ctx, []string{h.agentID})
		if err != nil {
			return nil, err
		}
		for _, move := range found.Moves {
			if outage := w.outage(move, all, h); outage != "" {
				lines = append(lines, cli.Printable(move.AppId+" "+outage))
			}
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines), nil
}

// checkMoves asks Marathon to replace the instances of h on other hosts, and checks that they have left. An instance that can't move may
// stay if its app also runs elsewhere, or if the command has announced its outage.
func (r *rolling) checkMoves(ctx context.Context, s servers, all []*host, h *host) error {
	w, err := r.readWorkloads(ctx, s)
	if err != nil || len(w.apps)+len(w.pods) == 0 {
		return err
	}
	marathon, agents, canMove := s.marathon.Client(), []string{h.agentID}, hasOtherAgent(all, h)
	found, err := marathon.Moves(ctx, agents)
	if err == nil && canMove && slices.ContainsFunc(found.Moves, func(move *pb.Move) bool { return move.State == "movable" }) {
		err = marathon.MoveFrom(ctx, agents)
	}
	if err != nil {
		return err
	}
	for _, move := range found.Moves {
		switch stays := marathonapi.IsStuck(move) || move.State == "last" || !canMove && move.State != "finishing"; {
		case r.ignores(move.AppId):
		case stays && (w.runsElsewhere(move.AppId, h) || w.outage(move, all, h) != ""):
		default:
			return appObstacle(move.AppId, strings.TrimSuffix(fmt.Sprintf("hasn't left %s: %s", h, text.FirstLine(move.Reason)), ": "))
		}
	}
	return nil
}
