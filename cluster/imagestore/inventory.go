package imagestore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
)

// Users knows the definitions and tasks that name images. Only the leading master has it.
type Users interface {
	// Uses returns an error with the known uses if there may be more.
	Uses(context.Context) ([]Use, error)
	// Forget removes stored versions of apps, except those that have become necessary.
	Forget(ctx context.Context, versions []Use) error
}

// Use is the name of an image in a definition or a task.
type Use struct {
	images.User
	Image string
	// Group replaces Image for a user that may need any image of this group and its subgroups.
	Group string
	// Scheduler is the name of the framework that has the definition.
	Scheduler string
	// Ended is set for a task that no longer runs. It only delays the expiry of the image.
	Ended time.Time
}

// Framework is the kind of a user that isn't a built-in service.
const Framework = "framework"

// inventory relates the images of a moment to their tags and users. It is ordered by repository, newest first.
type inventory []*item

type item struct {
	*record
	tags []*record
	uses []Use
	// indexes are those that have the image as a part.
	indexes []*item
	// lastTask is the time at which its last task ended, if that is known.
	lastTask time.Time
}

func (s *Store) inventory(uses []Use) inventory {
	records, byKey := s.catalog.all(), map[key]*item{}
	for _, r := range records {
		if r.Kind == imageKind {
			byKey[r.key] = &item{record: r}
		}
	}
	all := slices.SortedFunc(maps.Values(byKey), func(a, b *item) int {
		return cmp.Or(strings.Compare(a.Repository, b.Repository), b.Time.Compare(a.Time), strings.Compare(a.Name, b.Name))
	})
	for _, r := range records {
		if image := byKey[key{imageKind, r.Repository, r.Target}]; image != nil {
			image.tags, byKey[r.key] = append(image.tags, r), image
		}
		for _, digest := range r.Parts {
			if part := byKey[key{imageKind, r.Repository, digest}]; part != nil {
				part.indexes = append(part.indexes, byKey[r.key])
			}
		}
	}
	for _, use := range uses {
		if use.Group != "" {
			for _, image := range all {
				if (rights.Share{Group: use.Group}).Contains(images.Group(image.Repository)) {
					image.uses = append(image.uses, use)
				}
			}
			continue
		}
		name, _ := images.Parse(use.Image) // An invalid name finds nothing.
		switch image := cmp.Or(byKey[key{imageKind, name.Repository, name.Digest}], byKey[key{tagKind, name.Repository, name.Reference()}]); {
		case image == nil:
		case use.Ended.IsZero():
			image.uses = append(image.uses, use)
		case use.Ended.After(image.lastTask):
			image.lastTask = use.Ended
		}
	}
	return all
}

// isNamed reports whether a tag or a user names the image itself.
func (i *item) isNamed() bool { return len(i.tags)+len(i.uses) > 0 }

// isPart reports whether the image exists only as a part of indexes.
func (i *item) isPart() bool { return len(i.indexes) > 0 && !i.isNamed() }

// listed returns the images that users see.
func (all inventory) listed() inventory { return slices.DeleteFunc(slices.Clone(all), (*item).isPart) }

func (i *item) tagNames() (names []string) {
	for _, tag := range i.tags {
		names = append(names, tag.Name)
	}
	slices.Sort(names)
	return names
}

func (i *item) name() string { return shortName(i.Repository, append(i.tagNames(), i.Name)[0]) }

// usersOf returns each user once. Tasks are omitted if their definition is listed, and revisions if any definition is.
func usersOf(uses []Use) (users []images.User) {
	defined := map[string]bool{}
	for _, use := range uses {
		defined[use.ID] = defined[use.ID] || use.Kind == images.App || use.Kind == images.Job
	}
	isDefined := slices.ContainsFunc(uses, func(use Use) bool { return defined[use.ID] })
	for _, use := range uses {
		if (use.Kind != images.Task || !defined[use.ID]) && (use.Kind != images.Revision || !isDefined) {
			users = append(users, use.User)
		}
	}
	slices.SortFunc(users, func(a, b images.User) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.ID, b.ID), strings.Compare(a.Version, b.Version))
	})
	return slices.Compact(users)
}

func (s *Store) show(i *item) images.Image {
	return images.Image{
		Repository: i.Repository, Digest: i.Name, Tags: i.tagNames(), Bytes: totalSize(i.Files), Pushed: i.Time, Pusher: i.Pusher,
		Users: usersOf(i.uses), Incomplete: s.isIncomplete(i.record),
	}
}

// All returns all images, without their users.
func (s *Store) All(ctx context.Context) (all []images.Image, err error) {
	if err := s.readMajority(ctx); err != nil {
		return nil, err
	}
	for _, image := range s.inventory(nil).listed() {
		all = append(all, s.show(image))
	}
	return all, nil
}

// List returns the images that a user may view.
func (s *Store) List(ctx context.Context, levels rights.Set, users Users) (images.List, error) {
	list, files := images.List{Images: []images.Image{}}, map[string]int64{}
	if err := s.readMajority(ctx); err != nil || s.catalog.isEmpty() {
		return list, err
	}
	uses, unknown := users.Uses(ctx)
	if unknown != nil {
		list.UsersUnknown = unknown.Error()
	}
	for _, image := range s.inventory(uses).listed() {
		if levels.Level(images.Group(image.Repository)) < rights.Viewer {
			continue
		}
		shown := s.show(image)
		if unknown == nil && !image.isNamed() {
			shown.Expires = image.unusedSince(s.config.now()).Add(unusedLifetime)
		}
		list.Images = append(list.Images, shown)
		maps.Copy(files, image.Files)
	}
	list.Bytes = totalSize(files)
	return list, nil
}
