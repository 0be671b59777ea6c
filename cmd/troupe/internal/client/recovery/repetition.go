package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The masters keep the record of a restore permanently, so a repeated command can come months after it has finished.

const beginAgain = "to replace the present state, add --force, and --at for an earlier time"

// noteOutdated adds the generations that a rollback replaces to the state. Marathon continues with the saved or the present one.
func (p *Plan) noteOutdated(present []*marathon.VolumeRecord) {
	var ids []string
	for _, v := range p.volumes {
		if !p.rollsBack || v.awaited || v.source == nil {
			continue
		}
		ids = append(ids, v.Id)
		for _, other := range present {
			if other.Name == v.Name && other.Id != v.Id {
				ids = append(ids, other.Id)
			}
		}
	}
	// The entry was just encoded.
	_ = each(&p.State.Entries, snapshots.RegistryKey, func(record *snapshots.Record) bool { record.Recovery.Outdated = ids; return true })
}

// checkOutdated returns an error if a volume has the files that an earlier command should have replaced.
func (p *Plan) checkOutdated() (err error) {
	for _, v := range p.volumes {
		if v.outdated {
			err = errors.Join(err, errors.New(cli.Printable(v.Name+" still has its files from before the restore; "+v.restoreCommand()+" rolls it back")))
		}
	}
	return err
}

// checkRepetition completes a resumed plan. If the restore has finished, it returns an error if the cluster lacks a part of the restored
// or the last saved state, because the operator then expects a new restore.
func (p *Plan) checkRepetition(ctx context.Context, repository restic.Repository, all *snapshots.Status, restored statestore.Backup, dryRun bool) error {
	for i, v := range p.volumes {
		if !v.Lost && v.source != nil && slices.Contains(p.contents.record.Recovery.Outdated, v.Id) {
			p.volumes[i].outdated = true
		} else if newest, err := snapshotapi.Choose(all, v.Name, "latest"); err == nil && !v.Lost {
			p.volumes[i].source = newest // Only advice names it.
		}
	}
	isPending := func(v volume) bool { return v.isRestored() || v.outdated }
	if p.finished = all.Settings.GetSecret() != "" && !slices.ContainsFunc(p.volumes, isPending); !p.finished {
		return nil
	}
	if !p.contents.record.Recovery.ImagesFailed {
		p.images = nil
	}
	states := []statestore.Backup{restored}
	if newest, err := snapshotapi.Choose(all, "", "latest"); err == nil {
		state, err := readState(ctx, repository, newest)
		if err != nil {
			return fmt.Errorf("read the %s: %w\n%s", snapshotapi.Describe(newest), err, p.NextStep())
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
