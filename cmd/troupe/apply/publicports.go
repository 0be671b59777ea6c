package apply

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
)

// noteMovablePorts shows the constraint for each changed app whose public port would move to another host with its only instance.
func (p planner) noteMovablePorts(ctx context.Context, out io.Writer, apps []change) {
	for _, c := range apps {
		spec := marathonapi.SpecOf(c.definition.fields)
		if len(spec.PublicPorts()) == 0 || spec.EveryAgent || hasHost(spec) {
			continue
		}
		app, err := p.marathon.App(ctx, c.ID)
		if err != nil || len(app.Tasks) != 1 || preflight.ListAgents(ctx, p.marathon.Service).Hosts() < 2 {
			continue
		}
		host := cli.Printable(app.Tasks[0].Host)
		constraint := fmt.Sprintf(`constraints: [["@hostname", "IS", %q]]`, host)
		if p.project != nil {
			constraint = fmt.Sprintf(`deploy: {placement: {constraints: ["node.hostname == %s"]}}`, host)
		}
		fmt.Fprintf(out, "note: port %d of %s changes its address if the app moves; to keep it on this host, add %s\n", spec.PublicPorts()[0], c.ID, constraint)
	}
}

// hasHost reports whether a persistent volume or a constraint already decides about the host of an app.
func hasHost(spec marathonapi.Spec) bool {
	return slices.ContainsFunc(spec.Container.Volumes, func(m marathonapi.Mount) bool { return m.Persistent != nil }) ||
		slices.ContainsFunc(spec.Constraints, func(c []string) bool {
			return len(c) > 1 && strings.TrimPrefix(c[0], "@") == "hostname" && slices.Contains([]string{"IS", "LIKE", "CLUSTER"}, c[1])
		})
}
