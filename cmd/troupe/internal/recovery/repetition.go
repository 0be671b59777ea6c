package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/registry"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/snapshot"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The masters keep the record of a restore permanently, so a repeated command can come months after it has finished.

const beginAgain = "to replace the present state, add --force, and --at for an earlier time"

// checkRepetition completes a resumed plan. If the restore has finished, it returns an error if the cluster lacks a part of the restored
// or the last saved state, because the operator then expects a new restore.
func (p *Plan) checkRepetition(ctx context.Context, repository restic.Repository, all *snapshots.Status, restored registry.Backup, dryRun bool) error {
	for i, v := range p.volumes {
		if newest, err := snapshot.Choose(all, v.Name, "latest"); err == nil && !v.Lost {
			p.volumes[i].source = newest // Only advice names it.
		}
	}
	if p.finished = all.Settings.GetSecret() != "" && !slices.ContainsFunc(p.volumes, volume.isRestored); !p.finished {
		return nil
	}
	if !p.contents.record.Recovery.ImagesFailed {
		p.images = nil
	}
	states := []registry.Backup{restored}
	if newest, err := snapshot.Choose(all, "", "latest"); err == nil {
		state, err := readState(ctx, repository, newest)
		if err != nil {
			return fmt.Errorf("read the %s: %w\n%s", snapshot.Describe(newest), err, p.NextStep())
		}
		states = append(states, state)
	}
	missing := map[string]bool{}
	for _, state := range states {
		saved, err := read(state)
		if err != nil {
			return fmt.Errorf("read the saved state: %w\n%s", err, p.NextStep())
		}
		maps.Copy(missing, saved.names())
	}
	for name := range p.contents.names() {
		delete(missing, name)
	}
	if len(missing) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(missing))
	if shown := 5; len(names) > shown {
		names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
	}
	err := fmt.Errorf("the restore of this cluster to %s has already finished, so nothing was changed, although the cluster now lacks: %s; %s",
		formatTime(p.contents.record.Recovery.Until), cli.Printable(strings.Join(names, ", ")), beginAgain)
	if dryRun {
		p.warn("%v", err)
		return nil
	}
	return cli.Refused(err)
}

// names returns the apps, scheduled jobs, secrets and volumes, each with its kind.
func (c *contents) names() map[string]bool {
	names := map[string]bool{}
	for id := range c.apps {
		names["app "+id] = true
	}
	for _, name := range c.scheduled {
		names["job "+name] = true
	}
	for name := range c.secrets {
		names["secret "+name] = true
	}
	for _, v := range c.volumes {
		names["volume "+v.Name] = true
	}
	return names
}
