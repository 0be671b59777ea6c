package apply

import (
	"context"
	"io"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/marathon"
)

// reportDomains prints the addresses of the changed apps, and the reasons why they don't work.
func (p planner) reportDomains(ctx context.Context, out, warnings io.Writer, changes []change) {
	if p.marathon.IsDetached() {
		return
	}
	var ids []string
	for _, c := range changes {
		if c.Kind == app && (c.isOne() || c.unfinished) && field(c.after, "labels", marathon.DomainLabel) != nil && !apps.IsStopped(c.after) {
			ids = append(ids, c.ID)
		}
	}
	p.marathon.ReportDomains(ctx, out, warnings, ids)
}
