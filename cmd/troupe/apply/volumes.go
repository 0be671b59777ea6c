package apply

import (
	"context"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/terminal"
)

// noteVolumes adds the persistent volumes without a name to the removals of apps and pods, which delete them.
func (p planner) noteVolumes(ctx context.Context, changes []change) (err error) {
	for i := range changes {
		c := &changes[i]
		if c.Action != remove || c.Kind != app && c.Kind != pod {
			continue
		}
		if c.Volumes, err = apps.OwnVolumes(ctx, p.marathon, c.ID, c.Kind == pod); err != nil {
			return err
		}
		if len(c.Volumes) > 0 {
			c.Note = "deletes its volumes and their data: " + strings.Join(c.Volumes, ", ")
		}
	}
	return nil
}

// confirmVolumes asks on a terminal before changes delete volumes. It reads them again, because a saved plan can be old.
func (p planner) confirmVolumes(ctx context.Context, changes []change, yes bool) error {
	if yes || !terminal.IsAttended() {
		return nil
	}
	if err := p.noteVolumes(ctx, changes); err != nil {
		return err
	}
	question := ""
	for _, c := range changes {
		if len(c.Volumes) > 0 {
			question += "Removing " + c.title() + " " + cli.Printable(c.Note) + "\n"
		}
	}
	if question == "" {
		return nil
	}
	return terminal.Confirm(question + "Continue?")
}
