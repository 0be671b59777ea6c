package imagestore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
)

// An image has no other source, so every removal begins with survey, which fails unless all users are known, and ends with
// plan, which keeps the parts of the remaining indexes.

// unusedLifetime is how long an image stays without tags and users.
const unusedLifetime = 7 * 24 * time.Hour

// survey returns the current inventory with all users.
func (s *Store) survey(ctx context.Context, users Users) (inventory, error) {
	if err := s.readMajority(ctx); err != nil || s.catalog.isEmpty() {
		return nil, err
	}
	uses, err := users.Uses(ctx)
	if err != nil {
		return nil, fmt.Errorf("no image is removed while its users are unknown: %w", err)
	}
	return s.inventory(uses), nil
}

// plan returns the result of removing the chosen images with their tags, and the records to commit. A part is removed with the last
// index that contains it. The records also repeat the remaining tags of the affected repositories. A failed push may have moved such a
// tag on only a minority of the masters. If those masters were lost, the tag would name the removed image again. Deletions of tags
// are repeated too, because a master that has missed one would keep the image.
func (s *Store) plan(all, chosen inventory) (removal images.Removal, records []*record) {
	removed, affected := map[*item]bool{}, map[string]bool{}
	for _, image := range chosen {
		removed[image], affected[image.Repository] = true, true
	}
	var deletions []*record
	stays := func(index *item) bool { return !removed[index] && !index.isPart() }
	removal.Images = []images.Image{}
	freed, kept := map[string]int64{}, map[string]int64{}
	for _, image := range all {
		if stays(image) || slices.ContainsFunc(image.indexes, stays) {
			if maps.Copy(kept, image.Files); affected[image.Repository] {
				records = append(records, image.tags...)
			}
			continue
		}
		maps.Copy(freed, image.Files)
		for _, r := range append(slices.Clip(image.tags), image.record) {
			deletions = append(deletions, r.deletion(s.config.now()))
		}
		if removed[image] {
			removal.Images = append(removal.Images, s.show(image))
		}
	}
	known, _ := s.catalog.since(0)
	for _, r := range known {
		if r.Kind == tagKind && r.Deleted && affected[r.Repository] {
			records = append(records, r)
		}
	}
	maps.DeleteFunc(freed, func(digest string, _ int64) bool { _, isKept := kept[digest]; return isKept })
	removal.Bytes = totalSize(freed)
	return removal, append(records, deletions...)
}

// Delete removes an image with its tags, given its digest. Given a tag, it removes the tag, and the image unless something
// else needs it.
func (s *Store) Delete(ctx context.Context, repository, reference string, levels rights.Set, users Users) (removal images.Removal, err error) {
	if err := levels.Require(rights.Deployer, images.Group(repository)); err != nil {
		return removal, denied("%v", err)
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	all, err := s.survey(ctx, users)
	if err != nil {
		return removal, err
	}
	at := slices.IndexFunc(all, func(i *item) bool {
		return i.Repository == repository && (i.Name == reference || slices.Contains(i.tagNames(), reference))
	})
	if at < 0 {
		return removal, unknownImage(repository, reference)
	}
	image := all[at]
	if err := image.checkDeletion(reference); err != nil {
		return removal, err
	}
	if tag := slices.IndexFunc(image.tags, func(r *record) bool { return r.Name == reference }); tag >= 0 && len(image.tags)+len(image.uses)+len(image.indexes) > 1 {
		return images.Removal{Images: []images.Image{}, Untagged: shortName(repository, reference)}, s.commit(ctx, image.tags[tag].deletion(s.config.now()))
	}
	removal, records := s.plan(all, inventory{image})
	return removal, s.commit(ctx, records...)
}

// checkDeletion returns an error if something needs the image by this tag or digest.
func (i *item) checkDeletion(reference string) error {
	name := shortName(i.Repository, reference)
	if reference == i.Name && len(i.indexes) > 0 {
		return refuse(http.StatusConflict, "DENIED", "%s is a part of %s; delete that image instead", name, i.indexes[0].name())
	}
	if at := slices.IndexFunc(i.uses, func(use Use) bool { return use.Group != "" }); at >= 0 {
		return refuse(http.StatusConflict, "DENIED", "framework %q may use %s, and its references are unknown; see `troupe trouble`", i.uses[at].ID, name)
	}
	uses := slices.DeleteFunc(slices.Clone(i.uses), func(use Use) bool {
		used, _ := images.Parse(use.Image)
		return reference != i.Name && reference != used.Reference()
	})
	if len(uses) == 0 {
		return nil
	}
	var users []string
	for _, user := range usersOf(uses) {
		if user.Kind == images.Version {
			user.Kind = "earlier versions of"
		} else if user.Kind == images.Revision {
			user.Kind = "a revision of"
		}
		users = append(users, user.Kind+" "+user.ID)
	}
	if users = slices.Compact(users); len(users) > maxAffected {
		users = append(users[:maxAffected], "and others")
	}
	advice := "`troupe image prune --keep=N` releases the images of earlier versions"
	if slices.ContainsFunc(uses, func(use Use) bool { return isCurrent(use) && use.Kind != images.Revision }) {
		advice = "deploy another image first"
	} else if slices.ContainsFunc(uses, isCurrent) {
		advice = "a project keeps the images of its last ten revisions until its group is deleted"
	}
	return refuse(http.StatusConflict, "DENIED", "%s is used by %s; %s", name, strings.Join(users, ", "), advice)
}

// isCurrent reports whether more than a rollback depends on a use.
func isCurrent(use Use) bool { return use.Kind != images.Version }

// Prune removes old images from the repositories in which a user is a deployer.
func (s *Store) Prune(ctx context.Context, request images.Prune, levels rights.Set, users Users) (removal images.Removal, err error) {
	below := rights.Share{Group: request.Scope()}
	if request.Keep != nil && *request.Keep < 0 {
		return removal, refuse(http.StatusBadRequest, "UNSUPPORTED", "the number of images to keep can't be negative")
	}
	if err := levels.Require(rights.Deployer, below.Group); err != nil && !slices.ContainsFunc(levels.Groups(rights.Deployer), below.Contains) {
		return removal, denied("%v", err)
	}
	selects := func(r *record) bool {
		return below.Contains("/"+r.Repository) && levels.Level(images.Group(r.Repository)) >= rights.Deployer
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	all, err := s.survey(ctx, users)
	if err != nil {
		return removal, err
	}
	if below.Group != "/" && !slices.ContainsFunc(s.catalog.all(), selects) {
		return removal, refuse(http.StatusNotFound, "NAME_UNKNOWN", "no repository or group %.250q has images; see `troupe image list`", request.Below)
	}
	chosen := all.oldImages(selects, request.Keep)
	if !request.DryRun {
		if all, chosen, err = s.release(ctx, users, all, chosen); err != nil {
			return removal, err
		}
	}
	removal, records := s.plan(all, chosen)
	for _, r := range s.catalog.all() {
		if r.Kind == blobKind && selects(r) && s.config.now().Sub(r.Time) > abandonedAfter {
			records = append(records, r.deletion(s.config.now()))
		}
	}
	if request.DryRun {
		return removal, nil
	}
	return removal, s.commit(ctx, records...)
}

// abandonedAfter is the age from which Prune removes the layers of an unfinished push.
const abandonedAfter = time.Hour

// oldImages returns the images that Prune removes.
func (all inventory) oldImages(selects func(*record) bool, keep *int) (chosen inventory) {
	seen, old := map[string]int{}, map[*item]bool{}
	for _, image := range all.listed() {
		if seen[image.Repository]++; !selects(image.record) {
			continue
		}
		if keep == nil && !image.isNamed() || keep != nil && seen[image.Repository] > *keep && !slices.ContainsFunc(image.uses, isCurrent) {
			chosen, old[image] = append(chosen, image), true
		}
	}
	return slices.DeleteFunc(chosen, func(image *item) bool {
		return slices.ContainsFunc(image.indexes, func(index *item) bool { return !old[index] && !index.isPart() })
	})
}

// release removes the versions that name the chosen images. It returns a new inventory, and those of the images that have
// been neither deployed nor pushed meanwhile, with their former users.
func (s *Store) release(ctx context.Context, users Users, all, chosen inventory) (_, released inventory, err error) {
	var versions []Use
	former := map[*record]*item{}
	for _, image := range chosen {
		versions, former[image.record] = append(versions, image.uses...), image
	}
	if len(versions) == 0 {
		return all, chosen, nil
	}
	if err := users.Forget(ctx, versions); err != nil {
		return nil, nil, fmt.Errorf("remove earlier versions of apps: %w", err)
	}
	all, err = s.survey(ctx, users)
	for _, image := range all {
		if before := former[image.record]; before != nil && len(image.uses) == 0 {
			image.uses, released = before.uses, append(released, image)
		}
	}
	return all, released, err
}

// unusedSince returns the beginning of the week of an image without tags and users.
func (i *item) unusedSince(now time.Time) time.Time {
	switch {
	case i.Unused.IsZero():
		return now.UTC()
	case i.lastTask.After(i.Unused):
		return i.lastTask.UTC()
	}
	return i.Unused
}

// Expire notes which images have neither tags nor users, and removes them after a week. The week begins again at the time of a
// restore. The leading master calls it regularly.
func (s *Store) Expire(ctx context.Context, users Users, restored time.Time) error {
	if s.catalog.isEmpty() {
		return nil
	}
	if len(s.catalog.damage()) > 0 {
		return errors.New("a damaged record may be that of a tag")
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	all, err := s.survey(ctx, users)
	if err != nil {
		return err
	}
	var expired inventory
	var updates []*record
	for _, image := range all.listed() {
		next, now := *image.record, s.config.now()
		next.Version, next.Unused = next.Version+1, time.Time{}
		if !image.isNamed() {
			next.Unused = slices.MaxFunc([]time.Time{image.unusedSince(now), restored.UTC()}, time.Time.Compare)
		}
		if !next.Unused.Equal(image.Unused) {
			updates = append(updates, &next)
		} else if !image.isNamed() && now.Sub(image.Unused) >= unusedLifetime {
			expired = append(expired, image)
			s.config.Log.Info().Str("image", image.name()).Msg("removing an image that was unused for a week")
		}
	}
	// The other masters read the updates soon. A commit would fail for an image with lost files.
	_, records := s.plan(all, expired)
	return errors.Join(s.merge(updates), s.commit(ctx, records...))
}
