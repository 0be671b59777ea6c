package snapshotter

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file stores the restores that continue without their clients. The runner takes their steps, also in a later term.

// failedRestoreTime is how long a failed restore is reported, unless it is repeated.
const failedRestoreTime = 24 * time.Hour

// keepRestore stores a new or changed restore. A new one replaces the earlier ones of its volumes, as its generations do in Marathon.
func (s *Snapshotter) keepRestore(ctx actors.Context, restore *snapshots.VolumeRestore) {
	if s.settings() == nil {
		ctx.Reply(refuse(statusUnavailable, "the snapshots are not available; try again in a few seconds"))
		return
	}
	stored := s.storage.record.Restores
	isKnown := slices.ContainsFunc(stored, func(other *snapshots.VolumeRestore) bool { return other.Id == restore.Id })
	if restore.Ended != 0 && !isKnown {
		ctx.Reply(&snapshots.Outcome{})
		return
	}
	stored = slices.DeleteFunc(slices.Clone(stored), func(other *snapshots.VolumeRestore) bool {
		return isExpired(other, ctx.Now()) || haveCommonVolume(other, restore)
	})
	if restore.Ended == 0 || restore.Error != "" {
		stored = append(stored, proto.CloneOf(restore))
	}
	s.storage.record.Restores = stored
	s.storage.responses = append(s.storage.responses, response{ctx.Sender(), &snapshots.Outcome{}})
	s.store(ctx)
	s.report(ctx)
}

func isExpired(restore *snapshots.VolumeRestore, now time.Time) bool {
	return restore.Ended != 0 && now.Sub(time.Unix(restore.Ended, 0)) > failedRestoreTime
}

func haveCommonVolume(a, b *snapshots.VolumeRestore) bool {
	return slices.ContainsFunc(a.Names(), func(name string) bool { return slices.Contains(b.Names(), name) })
}

// continueRestores passes the open restores to the runner, as soon as their snapshots are known.
func (s *Snapshotter) continueRestores(ctx actors.Context) {
	for _, restore := range s.storage.record.GetRestores() {
		if restore.Ended == 0 && s.catalog.listed != 0 {
			ctx.Send(s.runner, restore)
		}
	}
}

func (s *Snapshotter) restoreTroubles(now time.Time) (found []*trouble.Trouble) {
	for _, restore := range s.storage.record.Restores {
		if restore.Error == "" || isExpired(restore, now) {
			continue
		}
		names := restore.Names()
		t := troubleOf(&snapshots.Volume{Name: names[0]}, "volume_restoring", trouble.Severity_NOTICE)
		t.Text = fmt.Sprintf("the restore of %s has failed: %s", strings.Join(names, ", "), restore.Error)
		t.Since, t.Step = float64(restore.Ended), reason.Do(reason.ListSnapshots, names[0])
		found = append(found, t)
	}
	return found
}
