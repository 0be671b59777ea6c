package hosts

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// maintenance is the client for the maintenance that the masters store; see local.HostMaintenance. The stored record names hosts by their
// addresses, which are the same on all laptops.
//
//	m := c.newMaintenance()
//	err := m.begin(ctx, local.HostMaintenance_REMOVE, "", h)
//	err = m.advance(ctx, h, &local.MaintainedHost{Phase: local.MaintainedHost_PREPARING})
//	…
//	err = m.advance(ctx, h, &local.MaintainedHost{Phase: local.MaintainedHost_DONE})
type maintenance struct {
	*cluster
	// timeout limits each wait.
	timeout time.Duration
	// ignoreLimits is --ignore_disruption_limit.
	ignoreLimits bool

	// record is the maintenance in the masters' last response. It is nil before begin.
	record *local.HostMaintenance
	// current caches the servers. A failed request resets it, because the leader may have changed.
	current *servers
}

const defaultTimeout = 10 * time.Minute

func (c *cluster) newMaintenance() *maintenance {
	return &maintenance{cluster: c, timeout: defaultTimeout}
}

// storedMaintenance returns the maintenance in progress, or nil.
func storedMaintenance(ctx context.Context, leader cli.Endpoint) (*local.HostMaintenance, error) {
	stored := &local.SetHostMaintenance{}
	if err := leader.Get(ctx, local.HostMaintenancePath, stored); err != nil {
		return nil, err
	}
	return stored.Maintenance, nil
}

// begin begins a maintenance, or continues the stored one if it has the same action, target and hosts.
func (m *maintenance) begin(ctx context.Context, action local.HostMaintenance_Action, target string, all ...*host) error {
	wanted := &local.HostMaintenance{Action: action, Target: target}
	for _, h := range all {
		wanted.Hosts = append(wanted.Hosts, &local.MaintainedHost{Name: h.address, AgentId: h.agentID})
	}
	_, err := m.request(ctx, &local.ChangeHostMaintenance{Change: &local.ChangeHostMaintenance_Begin{Begin: wanted}})
	return err
}

// advance waits until the masters let a host enter a phase. Requesting a phase that the host has passed has no effect.
func (m *maintenance) advance(ctx context.Context, h *host, wanted *local.MaintainedHost) error {
	wanted.Name = h.address
	isLast := wanted.Phase == local.MaintainedHost_DONE && m.record.Completed() == len(m.record.Hosts)-1
	decision, err := m.request(ctx, &local.ChangeHostMaintenance{
		Id: m.record.Id, Change: &local.ChangeHostMaintenance_Advance{Advance: wanted}, IgnoreDisruptionLimit: m.ignoreLimits,
	})
	if isLast && decision.GetOutcome() == local.HostMaintenanceDecided_CONFLICT { // An earlier attempt, whose response was lost, has ended the maintenance.
		m.record.Host(h.address).Phase = wanted.Phase
		return nil
	}
	return err
}

// request repeats a request until the masters accept or refuse it.
func (m *maintenance) request(ctx context.Context, request *local.ChangeHostMaintenance) (decision *local.HostMaintenanceDecided, err error) {
	err = m.await(ctx, func(ctx context.Context, s servers) error {
		decision = &local.HostMaintenanceDecided{}
		err := s.leader.Exchange(ctx, http.MethodPost, local.HostMaintenancePath, bytes.NewReader(codec.AppendJSON(nil, request)), decision)
		switch reason := cli.Printable(decision.Reason); {
		case err != nil:
			return err
		case decision.Obstacle != nil:
			return obstacle{reason, "--ignore_disruption_limit"}
		case decision.Outcome == local.HostMaintenanceDecided_WAITING:
			return obstacle{reason: reason}
		case decision.Outcome != local.HostMaintenanceDecided_ACCEPTED:
			return permanent{cli.Refused(errors.New(reason))}
		}
		m.record = decision.Maintenance
		return nil
	})
	return decision, err
}

// obstacle is a temporary state that the command waits out. override is the flag that ignores the obstacle, and can be empty.
type obstacle struct{ reason, override string }

func (o obstacle) Error() string { return o.reason }

// permanent is an error that ends a wait.
type permanent struct{ error }

const (
	retryInterval = 500 * time.Millisecond
	// attemptTimeout ends a request to a host that has gone down without closing its connections.
	attemptTimeout = 20 * time.Second
	// noticeDelay is how long an obstacle must last to be printed.
	noticeDelay = 3 * time.Second
)

// await calls check with the cluster's servers until check succeeds or returns a permanent error.
func (m *maintenance) await(ctx context.Context, check func(context.Context, servers) error) error {
	return m.retry(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		if m.current == nil {
			found, err := m.find(ctx)
			if err != nil {
				return err
			}
			m.current = &found
		}
		err := check(ctx, *m.current)
		if status := rest.StatusOf(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
			return permanent{err}
		}
		if err != nil && !errors.As(err, new(obstacle)) {
			m.current = nil
		}
		return err
	})
}

// retry calls attempt until it succeeds, its error is permanent, or the timeout has passed. Other errors are expected while a host is
// down.
func (m *maintenance) retry(ctx context.Context, attempt func() error) error {
	printed := map[string]bool{}
	for began := time.Now(); ; {
		err := attempt()
		if final, is := errors.AsType[permanent](err); is || err == nil {
			return final.error
		}
		if time.Since(began) >= m.timeout {
			advice := "Resolve this, and repeat the command"
			if o, _ := errors.AsType[obstacle](err); o.override != "" {
				advice += ", or repeat it with " + o.override
			}
			return cli.NotRunning(fmt.Errorf("gave up after %v: %v\n%s%s", m.timeout, err, advice, m.cancelAdvice()))
		}
		if time.Since(began) >= noticeDelay && !printed[err.Error()] && ctx.Err() == nil {
			printed[err.Error()] = true
			fmt.Fprintln(m.notes, "waiting:", err)
		}
		if !sleep.For(ctx, retryInterval) {
			return fmt.Errorf("%w; repeat the command to continue%s", context.Cause(ctx), m.cancelAdvice())
		}
	}
}

// cancelAdvice is empty until the maintenance has begun.
func (m *maintenance) cancelAdvice() string {
	if m.record.GetId() == "" {
		return ""
	}
	return ". To end the maintenance instead, run `troupe host cancel`"
}

func newCancelCommand(others Commands) *cobra.Command {
	command := &cobra.Command{
		Use:   "cancel",
		Short: "End an unfinished upgrade, reboot or removal, so that another one can begin",
		Long: `End the upgrade, reboot or removal that is in progress. The agent of its current host gets its former state. Completed steps aren't
undone, and a step that has begun on a host continues.`,
		Args: cli.NoArguments,
	}
	atCluster(command, others, func(ctx context.Context, c *cluster, _ []string) error {
		s, err := c.find(ctx)
		if err != nil {
			return err
		}
		stored, err := storedMaintenance(ctx, s.leader)
		if err != nil || stored == nil {
			return cmp.Or(err, cli.NotFound(errors.New("no upgrade, reboot or removal is in progress")))
		}
		decision, err := c.newMaintenance().request(ctx, &local.ChangeHostMaintenance{Id: stored.Id, Change: &local.ChangeHostMaintenance_Cancel{Cancel: true}})
		if err != nil {
			return err
		}
		c.report("canceled: %s", cli.Printable(decision.Maintenance.Describe()))
		if h := decision.Maintenance.Current(); h.GetPhase() >= local.MaintainedHost_DOWN {
			fmt.Fprintf(c.notes, "warning: %s or its apps may be down; check `troupe trouble` before you take down another host\n", cli.Printable(h.Name))
		}
		if decision.Reason != "" {
			fmt.Fprintln(c.notes, "warning:", cli.Printable(decision.Reason))
		}
		return nil
	})
	return command
}
