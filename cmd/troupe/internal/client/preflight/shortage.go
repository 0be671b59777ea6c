package preflight

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// Demand is the request of one instance of an app, or one run of a job.
type Demand struct {
	Role            string
	CPUs, Mem, Disk float64
}

// Within reports whether the resources are sufficient for the demand.
func (d Demand) Within(free Demand) bool {
	const rounding = 0.0005 // Resources have three decimal places.
	return d.CPUs <= free.CPUs+rounding && d.Mem <= free.Mem+rounding && d.Disk <= free.Disk+rounding
}

// maxInactive is the number of inactive agents that an explanation names.
const maxInactive = 3

// ExplainShortage extends the explanation of a waiting app or job by the quota, other users or drained hosts that hold its resources. A
// framework sees only offers, so it can't know these causes. allows reports whether the app or job may run on a host. hosts lists its only
// possible hosts, if they are known. Masters of Mesos add nothing.
func ExplainShortage(ctx context.Context, leader cli.Endpoint, e *explain.Explanation, d Demand, allows func(host string) bool, hosts ...string) {
	isShortage := func(r *explain.Reason) bool {
		return r.Cause == "no_offers" || slices.Contains([]string{"cpus", "mem", "disk"}, r.Lacks)
	}
	lacksHost := func(r *explain.Reason) bool {
		return slices.Contains([]string{"UnfulfilledConstraint", "NoCorrespondingReservationFound", "InsufficientPorts", "volume", "no_room"}, r.Cause)
	}
	isShort := slices.ContainsFunc(e.Reasons, isShortage) || len(hosts) > 0
	if !isShort && !slices.ContainsFunc(e.Reasons, lacksHost) {
		return
	}
	var answer explain.Answer
	query := url.Values{"role": {d.Role}, "host": hosts, "resources": {fmt.Sprintf("cpus:%f;mem:%f;disk:%f", d.CPUs, d.Mem, d.Disk)}}
	if leader.Get(ctx, "/explain?"+query.Encode(), &answer) != nil || len(answer.Explanations) == 0 {
		return
	}
	isAllowed := func(host explain.Value) bool { return allows(host.Text) || allows(host.Name) }
	var inactive, others []*explain.Reason
	for _, reason := range answer.Explanations[0].Reasons {
		switch isInactive := reason.Cause == "deactivated" || reason.Cause == "agent_impeded"; {
		case !isInactive && isShort:
			others = append(others, reason)
		case isInactive && len(reason.Values) > 0 && isAllowed(reason.Values[0]) && len(inactive) < maxInactive:
			inactive = append(inactive, reason)
		}
	}
	for _, reason := range e.Reasons {
		if isShortage(reason) && others != nil {
			reason.Advice, reason.Next = "", nil
		}
	}
	e.Reasons = slices.Concat(inactive, e.Reasons, others)
}
