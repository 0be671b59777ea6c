package execution

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/units"
)

// Waiting reports why a job has not been launched yet, and ends it after a timeout.
type Waiting struct {
	Leader  func(context.Context) (cli.Endpoint, error)
	Needs   resources.Resources // total for all tasks of the job, which run on one agent
	Role    string
	Timeout time.Duration // 0 means none
	Quiet   time.Duration // delay before the first message

	Launched  chan struct{}
	framework atomic.Pointer[string] // its ID, after the first subscription
	mu        sync.Mutex
	refusal   string // why the subscription failed
	denied    bool   // because of the credential or its permissions
}

// subscription records the result of the last attempt to subscribe; empty if it succeeded.
func (w *Waiting) subscription(refusal string, denied bool) {
	if w != nil {
		w.mu.Lock()
		w.refusal, w.denied = refusal, denied
		w.mu.Unlock()
	}
}

func (w *Waiting) end() {
	if w != nil {
		close(w.Launched)
	}
}

// Over reports whether the job has been launched.
func (w *Waiting) Over() bool {
	select {
	case <-w.Launched:
		return true
	default:
		return false
	}
}

// lookInterval is the interval between checks for the reason, which may change.
const lookInterval = 5 * time.Second

// lookTimeout is the timeout for each check. After an error, the next check follows.
const lookTimeout = 2 * time.Second

// During runs the job, and ends it after the timeout.
func (w *Waiting) During(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	gaveUp := make(chan error, 1)
	go func() {
		err := w.watch(ctx)
		if err != nil {
			cancel()
		}
		gaveUp <- err
	}()
	err := run(ctx)
	if _, denied := w.lastRefusal(); err != nil && !w.Over() && denied {
		err = cli.Refused(errors.New(w.reason(ctx)))
	}
	cancel()
	return cmp.Or(<-gaveUp, err)
}

func (w *Waiting) lastRefusal() (refusal string, denied bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.refusal, w.denied
}

// watch returns when the job is launched or ctx ends, or with an error after the timeout.
func (w *Waiting) watch(ctx context.Context) error {
	looking, stop := ctx, context.CancelFunc(func() {})
	if w.Timeout > 0 {
		looking, stop = context.WithTimeout(ctx, w.Timeout)
	}
	defer stop()
	next := time.NewTimer(w.Quiet)
	defer next.Stop()
	reason := ""
	for {
		select {
		case <-w.Launched:
			return nil
		case <-looking.Done():
			if ctx.Err() != nil {
				return nil
			}
			if reason == "" {
				reason = w.reason(ctx)
			}
			return fmt.Errorf("no task was launched within %s: %s", units.FormatDuration(w.Timeout), reason)
		case <-next.C:
			if now := w.reason(looking); looking.Err() == nil && !w.Over() && now != reason {
				reason = now
				fmt.Fprintln(os.Stderr, "waiting:", reason)
			}
			next.Reset(lookInterval)
		}
	}
}

func (w *Waiting) reason(ctx context.Context) string {
	refusal, denied := w.lastRefusal()
	soon, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	leader, err := w.Leader(soon)
	if err != nil {
		return err.Error()
	}
	if denied {
		return leader.Name() + " rejected the subscription: " + strings.TrimRight(refusal, ".\n") + cli.HostCredentialHint()
	}
	if refusal != "" {
		return "not subscribed to " + leader.Name() + " yet: " + strings.ReplaceAll(refusal, "\n", "; ")
	}
	answer, err := leader.MasterCall(soon, masterv1.Call_GET_AGENTS)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "no response from " + leader.Name()
	case err != nil:
		return err.Error()
	}
	return fmt.Sprintf("the job needs %s, but %s%s", w.Needs, shortage(w.Needs, w.Role, answer.GetGetAgents().GetAgents()), w.quota(soon, leader))
}

// quota returns the end of a reason if the master says that a quota limits the framework's offers; otherwise nothing.
func (w *Waiting) quota(ctx context.Context, leader cli.Endpoint) string {
	id := w.framework.Load()
	var answer struct {
		Explanations []struct {
			Reasons []struct{ Cause, Text string }
		}
	}
	if id == nil || leader.Get(ctx, "/explain?framework="+url.QueryEscape(*id), &answer) != nil { // Mesos has no such endpoint.
		return ""
	}
	for _, explanation := range answer.Explanations {
		for _, reason := range slices.Backward(explanation.Reasons) {
			if reason.Cause == "quota" {
				return "; " + cli.Printable(reason.Text)
			}
		}
	}
	return ""
}

// shortage explains why no agent offers the required resources.
func shortage(needs resources.Resources, role string, agents []*masterv1.Response_GetAgents_Agent) string {
	agents = slices.DeleteFunc(slices.Clone(agents), func(a *masterv1.Response_GetAgents_Agent) bool { return !a.GetActive() })
	if len(agents) == 0 {
		return "the cluster has no active agents"
	}
	var all, most, mostFree resources.Quantities
	var roles []string
	large, free := 0, 0
	for _, agent := range agents {
		total := collect(agent.GetTotalResources())
		all = largest(all, total.Quantities())
		usable := total.Filter(resources.AllocatableTo(role))
		most = largest(most, usable.Quantities())
		if _, fits := usable.Find(needs); !fits {
			if _, fits := total.Find(needs); fits {
				for r := range total.Filter(resources.Not(resources.AllocatableTo(role))).All() {
					roles = append(roles, r.ReservationRole())
				}
			}
			continue
		}
		large++
		left := usable.Subtract(collect(agent.GetAllocatedResources())).Subtract(collect(agent.GetOfferedResources()))
		mostFree = largest(mostFree, left.Quantities())
		if _, fits := left.Find(needs); fits {
			free++
		}
	}
	for _, need := range needs.Quantities() {
		if all.Get(need.Name) == 0 {
			meant := cli.DidYouMean(need.Name, names(all))
			if need.Name == "gpus" { // cpus can't be mistyped
				meant = ""
			}
			return fmt.Sprintf("no agent has %s%s; available resources: %s", need.Name, meant, strings.Join(names(all), ", "))
		}
	}
	slices.Sort(roles)
	switch {
	case large == 0 && len(roles) > 0:
		return fmt.Sprintf("enough resources are reserved for roles other than %s: %s (see --role)", role, strings.Join(slices.Compact(roles), ", "))
	case large == 0:
		return fmt.Sprintf("no agent is large enough: the maximum on one of %d agents is %s", len(agents), only(most, needs))
	case free == 0:
		return fmt.Sprintf("the agents that are large enough (%d of %d) are in use: the maximum free on one is %s", large, len(agents), only(mostFree, needs))
	}
	return fmt.Sprintf("%d of %d agents have enough free resources; waiting for an offer", free, len(agents))
}

func collect(list []*mesos.Resource) resources.Resources { return resources.New(list...).Unallocate() }

// largest returns the larger quantity of each resource.
func largest(a, b resources.Quantities) resources.Quantities { return a.Add(b.Subtract(a)) }

func names(quantities resources.Quantities) (list []string) {
	for _, quantity := range quantities {
		list = append(list, quantity.Name)
	}
	return list
}

// only returns the quantities of required resources.
func only(have resources.Quantities, needs resources.Resources) string {
	kept := slices.DeleteFunc(slices.Clone(have), func(q resources.Quantity) bool { return needs.Quantities().Get(q.Name) == 0 })
	if kept.IsEmpty() {
		return "none"
	}
	return kept.String()
}
