package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// chooseImages selects the images of the state. If that lacks some, it adds those of the last complete snapshot.
func (p *Plan) chooseImages(list []*snapshots.Snapshot, until int64) {
	state := last(list, "", until)
	if state.GetMissingImages() > 0 {
		p.warn("%d of the pushed images couldn't be saved with this state; unless an earlier snapshot has them, push them again", state.MissingImages)
		complete := slices.DeleteFunc(slices.Clone(list), func(one *snapshots.Snapshot) bool { return one.MissingImages > 0 })
		p.images = append(p.images, last(complete, "", until))
	}
	p.images = slices.DeleteFunc(append(p.images, state), func(one *snapshots.Snapshot) bool { return one.GetImages() == 0 })
	if p.Resumed { // Existing tags then stay, so the later ones must be set first.
		slices.Reverse(p.images)
	}
}

// RestoreImages pushes the saved images. Masters keep them apart from their state, so it is called before they get that: apps then
// start without a failed pull. Finish reports a failure, which must not hold up the volumes.
func (p *Plan) RestoreImages(ctx context.Context, out io.Writer, leader cli.Endpoint) {
	for _, one := range p.images {
		dump := func(to io.Writer) error { return restic.Repository{Target: p.kit.Target}.DumpImages(ctx, one, to) }
		if err := imageapi.Restore(ctx, leader, dump, restic.ImagesFolder, p.Resumed); err != nil {
			p.imagesFailed = errors.Join(p.imagesFailed, fmt.Errorf("restore the images of the snapshot %s: %w", one.Id, err))
		} else {
			fmt.Fprintf(out, "images: %d restored\n", one.Images)
		}
	}
	if p.imagesFailed != nil && !p.Resumed { // The entry was just encoded.
		_ = each(&p.State.Entries, snapshots.RegistryKey, func(record *snapshots.Record) bool { record.Recovery.ImagesFailed = true; return true })
	}
}
