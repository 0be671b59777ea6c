package apply

import (
	"context"
	"fmt"
	"io"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// leaveFormerNetworks makes the second deployment of services that move to another network; see compose.Project.FinalGroups.
func (p planner) leaveFormerNetworks(ctx context.Context, out io.Writer) error {
	if p.project == nil || len(p.project.FinalGroups) == 0 || p.marathon.IsDetached() {
		return nil
	}
	existing, err := p.marathon.Existing(ctx)
	if err != nil {
		return err
	}
	var changes []change
	var definitions []object
	stored, applied := existing.ByID(), existing.AppliedInstances()
	for _, id := range sortedKeys(p.project.FinalGroups) {
		fields := stored[id]
		if fields == nil {
			return fmt.Errorf("app %s: it was deleted meanwhile", id)
		}
		p.project.SetNetworkGroups(fields, p.project.FinalGroups[id])
		if instances, isKnown := applied[id]; isKnown { // Another number would count as a change of the file.
			if fields["instances"] = instances; fields["members"] != nil && instances > 0 {
				fields["members"] = instances
			}
		}
		changes = append(changes, change{Kind: app, ID: id, definition: definition{fields: fields}})
		definitions = append(definitions, fields)
	}
	planned, _, err := p.marathon.Plan(ctx, definitions, false) // Apply reports invalid definitions.
	if err != nil {
		return err
	}
	for i, service := range planned {
		changes[i].versionInfo = service.VersionInfo
	}
	begun, err := p.marathon.Apply(ctx, out, apps.Request{}, toApply(changes), false, nil)
	if err == nil {
		err = begun.Follow(ctx, func(part *pb.Part, err error) error {
			for _, t := range part.Targets {
				if err == nil && part.State == pb.Part_PAUSED {
					fmt.Fprintln(out, "app "+t.Id+": "+begun.StateOf(ctx, part, t))
				} else if err == nil {
					fmt.Fprintln(out, "app "+t.Id+": left its former networks")
				}
			}
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("leave the former networks: %w", err)
	}
	return nil
}
