package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/images"
)

// The tag of a build moves when its app, pod or job has the image, so that the jobs that name the tag run the same code as the app.
// The other services in the files that name the tag get the digest from the request.

// pendingTag is the tag of a build that has been pushed by its digest.
type pendingTag struct {
	images.Pushed
	kind, owner string
	// former is the image that had the tag before moveNeeded; nil if there was none, or the tag hasn't moved.
	former *images.Pushed
}

type pendingTags []pendingTag

// moveNeeded moves the tags that services need before their deployment, because they get no digest, as without --pin_images.
func (tags pendingTags) moveNeeded(ctx context.Context, services []change) (err error) {
	for i := range tags {
		tag := &tags[i]
		if !slices.ContainsFunc(services, tag.isNeededBy) {
			continue
		}
		if tag.former, err = tag.Tagged(ctx); err == nil {
			err = tag.MoveTag(ctx)
		}
		if err != nil {
			return errors.Join(err, tags.moveBack(ctx))
		}
	}
	return nil
}

func (t pendingTag) isNeededBy(c change) bool {
	return slices.ContainsFunc(c.definition.imageSlots(), func(slot imageSlot) bool {
		name, _ := slot.fields[slot.key].(string)
		return t.HasTag(name) && document.ImageWithTag(c.images, name) == ""
	})
}

// moveBack undoes moveNeeded, also after the user has interrupted the command.
func (tags pendingTags) moveBack(ctx context.Context) (err error) {
	for _, tag := range tags {
		if tag.former != nil {
			err = errors.Join(err, tag.former.MoveTag(context.WithoutCancel(ctx)))
		}
	}
	return err
}

// settle moves the tags of the definitions of some kinds, except for those whose changes have failed.
func (tags pendingTags) settle(ctx context.Context, failed []change, kinds ...string) (err error) {
	for i, tag := range tags {
		switch {
		case !slices.Contains(kinds, tag.kind):
		case slices.ContainsFunc(failed, func(c change) bool { return c.ID == tag.owner }):
			err = errors.Join(err, tags[i:i+1].moveBack(ctx))
		default:
			err = errors.Join(err, tag.MoveTag(ctx))
		}
	}
	return err
}
