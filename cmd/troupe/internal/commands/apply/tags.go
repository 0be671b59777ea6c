package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
)

// A build is pushed by its digest. Its tag moves only after its app, pod or job has been deployed, so that jobs that name the tag run the
// same code as the app. Other services in the files that name the tag don't wait for this: the request gives them the digest.

// pendingTag is the tag of a build that has been pushed by its digest.
type pendingTag struct {
	imageapi.Pushed
	kind, owner string
	// former is the image that had the tag before moveNeeded; nil if there was none, or the tag hasn't moved.
	former *imageapi.Pushed
}

type pendingTags []pendingTag

// moveNeeded moves a tag before the deployment if a service names it and gets no digest for it. This happens if Marathon runs without
// --pin_images.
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

// settle moves the tags that were built for definitions of these kinds. If the change of a definition has failed, it restores the former
// image of the tag instead.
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
