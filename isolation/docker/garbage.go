package docker

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	types "github.com/moby/moby/api/types/container"
	imagetypes "github.com/moby/moby/api/types/image"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/messages/images"
)

// The containerizer is an image.Cache. It shares the engine with the host's users, so it offers only the images that the agent has
// pulled or loaded, and that have got no other tag since. The ledger knows them, and when they were last used.

// ImageDirectory implements image.Cache.
func (c *Containerizer) ImageDirectory(ctx context.Context) (string, error) {
	if known := c.dataRoot.Load(); known != nil {
		return *known, nil
	}
	var found client.SystemInfoResult
	err := c.call(ctx, "find the directory of images", func(ctx context.Context, api *client.Client) (err error) {
		found, err = api.Info(ctx, client.InfoOptions{})
		return err
	})
	if err == nil {
		c.dataRoot.Store(&found.Info.DockerRootDir)
	}
	return found.Info.DockerRootDir, err
}

// ImageKey implements image.Cache. The engine has no tags of pushed images, so their key is the repository.
func (c *Containerizer) ImageKey(name string) string {
	if _, digest, found := strings.Cut(name, "@"); found {
		return digest
	}
	if pushed, err := images.Parse(name); err == nil && images.IsPushed(name) {
		return images.Host + "/" + pushed.Repository
	}
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return ""
	}
	return reference.TagNameOnly(named).String()
}

// UnusedImages implements image.Cache.
func (c *Containerizer) UnusedImages(ctx context.Context) (unused []image.Unused, err error) {
	var stored client.ImageListResult
	if err := c.call(ctx, "list images", func(ctx context.Context, api *client.Client) (err error) {
		stored, err = api.ImageList(ctx, client.ImageListOptions{})
		return err
	}); err != nil {
		return nil, err
	}
	isUsed, _, err := c.imageUsers(ctx)
	if err != nil {
		return nil, err
	}
	used := c.ledger.LastUses()
	slices.SortStableFunc(stored.Items, func(a, b imagetypes.Summary) int { return used[b.ID].Compare(used[a.ID]) })
	claimed := map[string]bool{} // The key of a repository selects its most recently used image.
	for _, one := range stored.Items {
		found, isOwn := c.describeImage(one, used[one.ID])
		found.Keys = slices.DeleteFunc(found.Keys, func(key string) bool { return images.IsPushed(key) && claimed[key] })
		for _, key := range found.Keys {
			claimed[key] = true
		}
		if isOwn && !isUsed(one.ID, found.Keys) {
			found.Remove = func(ctx context.Context) error { return c.removeImage(ctx, one, found.Keys) }
			unused = append(unused, found)
		}
	}
	return unused, nil
}

// describeImage also reports whether the agent may remove an image. used is zero if the ledger doesn't have it.
func (c *Containerizer) describeImage(stored imagetypes.Summary, used time.Time) (found image.Unused, isOwn bool) {
	found, isOwn = image.Unused{Name: stored.ID, Used: used}, !used.IsZero()
	for _, name := range stored.RepoDigests {
		found.Name, found.Keys = name, append(found.Keys, c.ImageKey(name))
	}
	hasOtherTag := false
	for _, tag := range namesOf(stored.RepoTags) {
		key := c.ImageKey(tag)
		found.Name, found.Keys = tag, append(found.Keys, key)
		if _, digest, isLoaded := strings.Cut(tag, ":sha256-"); isLoaded && images.IsPushed(tag) {
			found.Keys, isOwn = append(found.Keys, "sha256:"+digest), true
		} else if pulled, _ := c.ledger.Lookup(key, stored.ID); !pulled && !strings.Contains(tag, "@") {
			hasOtherTag = true
		}
	}
	return found, isOwn && !hasOtherTag
}

// namesOf omits the placeholders that older engines list for an image without names.
func namesOf(list []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(name string) bool { return strings.HasPrefix(name, "<none>") })
}

// imageUsers returns a function that reports whether a container has an image, or is about to be created with it. Containers that
// the agent keeps only for Options.RemoveDelay don't count. ended contains their IDs, by the ID of their image.
func (c *Containerizer) imageUsers(ctx context.Context) (isUsed func(id string, keys []string) bool, ended map[string][]string, err error) {
	var listed client.ContainerListResult
	err = c.call(ctx, "list containers", func(ctx context.Context, api *client.Client) (err error) {
		listed, err = api.ContainerList(ctx, client.ContainerListOptions{All: true})
		return err
	})
	used, active := map[string]bool{}, map[string]bool{}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ct := range c.containers {
		used[c.ImageKey(ct.order.GetContainer().GetDocker().GetImage())], active["/"+ct.name()] = true, true
	}
	ended = map[string][]string{}
	for _, one := range listed.Items {
		isActive := one.State != types.StateExited || slices.ContainsFunc(one.Names, func(name string) bool { return active[name] })
		if c.recovered && one.Labels[labelOwner] == c.owner && !isActive {
			ended[one.ImageID] = append(ended[one.ImageID], one.ID)
		} else {
			used[one.ImageID] = true
		}
	}
	return func(id string, keys []string) bool {
		return used[id] || slices.ContainsFunc(keys, func(key string) bool { return used[key] })
	}, ended, err
}

// removeImage removes an image with its terminated containers. It uses no force, so the engine protects other containers.
func (c *Containerizer) removeImage(ctx context.Context, stored imagetypes.Summary, keys []string) error {
	c.removing.Lock()
	defer c.removing.Unlock()
	isUsed, ended, err := c.imageUsers(ctx)
	if err != nil || isUsed(stored.ID, keys) {
		return err
	}
	for _, id := range ended[stored.ID] {
		c.remove(id)
	}
	// The engine removes an image by its ID only if it has at most one name, and usually removes it with its last name.
	for _, name := range append(namesOf(slices.Concat(stored.RepoTags, stored.RepoDigests)), stored.ID) {
		err := c.call(ctx, "remove an image", func(ctx context.Context, api *client.Client) error {
			found, err := api.ImageInspect(ctx, name)
			if err == nil && found.ID == stored.ID { // A pull may have moved the tag.
				_, err = api.ImageRemove(ctx, name, client.ImageRemoveOptions{PruneChildren: true})
			}
			return err
		})
		if err != nil && !errdefs.IsNotFound(err) {
			return err
		}
	}
	return c.ledger.ForgetContent(stored.ID)
}

// awaitRemoval waits for a removal that has begun before the container was added, and may therefore include its image.
func (ct *dockerContainer) awaitRemoval() {
	ct.containerizer.removing.RLock()
	defer ct.containerizer.removing.RUnlock()
}
