package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

const (
	// lookupTimeout is longer than the time that an agent waits for a registry.
	lookupTimeout = 20 * time.Second
	// lookupAgents is the maximum number of agents that are queried for one image.
	lookupAgents = 3
	// storedTimeout limits the search for a stored image, in which concurrentAgents are queried at the same time.
	storedTimeout, concurrentAgents = 3 * time.Second, 32
)

// ImageVolumes returns the paths at which an image for the apps of a group keeps its data. An agent that lacks the image
// queries its registry. The preferred agents, which probably have it, come first.
func (a Agents) ImageVolumes(ctx context.Context, image, group string, preferred []string) (paths namedvolume.ImagePaths, err error) {
	err = a.lookUp(ctx, preferred, "/image-volumes?"+url.Values{"image": {image}, "group": {group}, "lookup": {"true"}}.Encode(), &paths)
	if err != nil {
		if stored, found := a.StoredImage(ctx, image, group); found {
			return stored, nil
		}
	}
	return paths, err
}

// StoredImage is like ImageVolumes, but searches all agents, and no registry. If they have different images, it returns any of them.
func (a Agents) StoredImage(ctx context.Context, image, group string) (paths namedvolume.ImagePaths, found bool) {
	ctx, cancel := context.WithTimeout(ctx, storedTimeout)
	defer cancel()
	var first sync.Once
	var requests errgroup.Group
	requests.SetLimit(concurrentAgents)
	for _, one := range a.list {
		if !one.Active || ctx.Err() != nil {
			continue
		}
		requests.Go(func() error {
			var answer namedvolume.ImagePaths
			if one.get(ctx, a.access, "/image-volumes?"+url.Values{"image": {image}, "group": {group}}.Encode(), &answer) == nil {
				first.Do(func() { paths, found = answer, true })
				cancel()
			}
			return nil
		})
	}
	requests.Wait()
	return paths, found
}

// ImageDigest returns the digest to which a tag refers in its registry. The preferred agents, which have the credentials of
// the apps that they run, come first.
func (a Agents) ImageDigest(ctx context.Context, image, group string, preferred []string) (string, error) {
	var answer struct{ Digest string }
	err := a.lookUp(ctx, preferred, "/image-digest?"+url.Values{"image": {image}, "group": {group}}.Encode(), &answer)
	return answer.Digest, err
}

// IsUnpublished reports whether a registry has responded that it doesn't provide an image, and no agent has it. Public registries deny the
// access to a repository that doesn't exist.
func (a Agents) IsUnpublished(ctx context.Context, image, group string) bool {
	_, err := a.ImageDigest(ctx, image, group, nil)
	if code := rest.CodeOf(err); code != calls.CodeNotFound && code != calls.CodeRegistryDenied {
		return false
	}
	_, isStored := a.StoredImage(ctx, image, group)
	return !isStored
}

// PushedDigest asks the leading master for the digest of an image. It returns an empty text if that fails.
func PushedDigest(ctx context.Context, leader cli.Endpoint, image string) string {
	name, err := images.Parse(image)
	if err != nil || !images.IsPushed(image) {
		return ""
	}
	body, header, err := leader.AskWith(ctx, http.MethodHead, path.Join(images.DistributionPath, name.Repository, "manifests", name.Reference()), nil, "*/*", nil)
	if err != nil {
		return ""
	}
	body.Close()
	return header.Get("Docker-Content-Digest")
}

// lookUp sends a request to some agents until one of them answers.
func (a Agents) lookUp(ctx context.Context, preferred []string, route string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var candidates []agent
	for _, one := range a.list {
		if one.Active && slices.Contains(preferred, one.ID) {
			candidates = slices.Insert(candidates, 0, one)
		} else if one.Active {
			candidates = append(candidates, one)
		}
	}
	var first error
	for _, one := range candidates[:min(len(candidates), lookupAgents)] {
		err := one.get(ctx, a.access, route, answer)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return cmp.Or(first, errors.New("no agent is available"))
}

// StoredImageVolumes returns the VOLUME paths of an image that one agent has. It returns none if that fails.
func StoredImageVolumes(ctx context.Context, leader cli.Endpoint, agentID, image, group string) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // The result is only for a warning.
	defer cancel()
	var listed struct{ Slaves []agent }
	if leader.Get(ctx, "/slaves?slave_id="+url.QueryEscape(agentID), &listed) != nil || len(listed.Slaves) == 0 {
		return nil
	}
	var answer struct{ Volumes []string }
	listed.Slaves[0].get(ctx, leader.Access, "/image-volumes?"+url.Values{"image": {image}, "group": {group}}.Encode(), &answer)
	return answer.Volumes
}

func (one agent) get(ctx context.Context, access cli.Access, route string, answer any) error {
	endpoint, err := access.Agent(one.PID)
	if err != nil {
		return err
	}
	if err := endpoint.Get(ctx, route, answer); err != nil {
		return fmt.Errorf("agent on %s: %w", one.Hostname, err)
	}
	return nil
}

// Leader returns the leading master of the service's cluster, or nil.
func Leader(ctx context.Context, service cli.Service) *cli.Endpoint {
	leader, _ := leaderOf(ctx, service)
	return leader
}
