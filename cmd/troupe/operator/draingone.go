package operator

import (
	"context"
	"fmt"
	"io"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/volumes"
)

// listLeftVolumes prints the persistent volumes on agents that are to be marked as gone. It reports whether a volume may be the only copy
// of its data.
func listLeftVolumes(ctx context.Context, out io.Writer, leader cli.Endpoint, marathon apps.Marathons, agents []*agent) (losesData bool) {
	known, err := volumes.ByAgent(ctx, marathon, leader)
	for _, a := range agents {
		host, left := hosts([]*agent{a}), volumes.WithOthers(known[agentID(a)], a.GetTotalResources())
		if err != nil && a.Active == nil { // The master knows only the resources of registered agents.
			fmt.Fprintf(out, "warning: failed to list the volumes on %s: %v\n", host, err)
			losesData = true
		}
		for _, volume := range left {
			fmt.Fprintf(out, "warning: left behind on %s: volume %v\n", host, volume)
			losesData = losesData || volume.IsOnlyCopy()
		}
	}
	return losesData
}
