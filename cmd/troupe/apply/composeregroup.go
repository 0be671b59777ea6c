package apply

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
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
			fields["instances"] = instances
		}
		changes = append(changes, change{Kind: app, ID: id, definition: definition{fields: fields}})
		definitions = append(definitions, fields)
	}
	planned, _, err := p.marathon.Plan(ctx, definitions, false) // Begin reports invalid definitions.
	if err != nil {
		return err
	}
	for i, service := range planned {
		changes[i].versionInfo = service.VersionInfo
	}
	begun, err := p.marathon.Begin(ctx, out, toApply(changes), false, nil)
	if err == nil {
		err = p.marathon.Await(ctx, begun, 0)
	}
	if err != nil {
		return fmt.Errorf("leave the former networks: %w", err)
	}
	for _, c := range changes {
		fmt.Fprintln(out, c.title()+": "+cmp.Or(apps.Paused(begun, c.ID), "left its former networks"))
	}
	return nil
}
