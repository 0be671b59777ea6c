package apply

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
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

// domainTaker returns the app that gets a domain or a path of a removed one; empty if there is none. The maps contain the
// definitions before and after the change, by ID.
func domainTaker(id string, before, after map[string]object) string {
	freed := claimedRoutes(before[id])
	if len(freed) == 0 {
		return ""
	}
	for _, other := range sortedKeys(after) {
		if slices.ContainsFunc(claimedRoutes(after[other]), func(route string) bool { return slices.Contains(freed, route) }) {
			return other
		}
	}
	return ""
}

// claimedRoutes returns the domains and redirects of an app with their paths, in the form in which Marathon compares them.
func claimedRoutes(fields object) (routes []string) {
	for _, label := range []string{marathon.DomainLabel, marathon.RedirectLabel} {
		list, _ := field(fields, "labels", label).(string)
		for _, item := range cli.SplitList(strings.ToLower(list)) {
			address, path, _ := strings.Cut(item, "/")
			name, _, _ := strings.Cut(address, ":")
			routes = append(routes, name+"/"+strings.TrimSuffix(path, "/"))
		}
	}
	return routes
}
