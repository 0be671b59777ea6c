package preflight

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/troupe-project/troupe/cluster/api/explain"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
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

// ExplainShortage adds to the explanation of a waiting app or job which quota or other users keep its resources from it. Its
// framework sees only offers, and can't know that. Earlier masters add nothing.
func ExplainShortage(ctx context.Context, leader cli.Endpoint, e *explain.Explanation, d Demand) {
	isShortage := func(r *explain.Reason) bool { return r.Advice == explain.AddRoom || r.Cause == "no_offers" }
	if !slices.ContainsFunc(e.Reasons, isShortage) {
		return
	}
	var answer explain.Answer
	query := url.Values{"role": {d.Role}, "resources": {fmt.Sprintf("cpus:%f;mem:%f;disk:%f", d.CPUs, d.Mem, d.Disk)}}
	if leader.Get(ctx, "/explain?"+query.Encode(), &answer) != nil || len(answer.Explanations) == 0 || len(answer.Explanations[0].Reasons) == 0 {
		return
	}
	for _, reason := range e.Reasons {
		if isShortage(reason) {
			reason.Advice = ""
		}
	}
	e.Reasons = append(e.Reasons, answer.Explanations[0].Reasons...)
}
