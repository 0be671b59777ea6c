package operator

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
)

// listLeftVolumes prints the persistent volumes that the cluster loses with some agents, and reports whether one of them
// may be the only copy of its data.
func listLeftVolumes(ctx context.Context, out io.Writer, leader cli.Endpoint, marathon apps.Marathons, agents []*agent) (losesData bool) {
	known, err := apps.VolumesByAgent(ctx, marathon, leader)
	for _, a := range agents {
		host, volumes := hosts([]*agent{a}), known[agentID(a)]
		if err != nil && a.Active == nil { // The master knows only the resources of registered agents.
			fmt.Fprintf(out, "warning: failed to list the volumes on %s: %v\n", host, err)
			losesData = true
		}
		for _, resource := range a.GetTotalResources() {
			id := resource.GetDisk().GetPersistence().GetId()
			if id != "" && !slices.ContainsFunc(volumes, func(v apps.HostedVolume) bool { return v.PersistenceID == id }) {
				volumes = append(volumes, apps.HostedVolume{Name: id, PersistenceID: id})
			}
		}
		for _, volume := range volumes {
			fmt.Fprintf(out, "warning: left behind on %s: volume %v\n", host, volume)
			losesData = losesData || volume.IsOnlyCopy()
		}
	}
	return losesData
}
