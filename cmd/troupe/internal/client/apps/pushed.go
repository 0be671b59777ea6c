package apps

import (
	"context"
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// FollowsPushes reports whether an image is such a tag, and the pull policy allows a lookup.
func FollowsPushes(image, policy string) bool {
	return images.IsPushed(image) && !strings.Contains(image, "@") && policy != "never" && policy != "missing"
}

// PushedTags returns the definition with only those images that are looked up without --pull.
func (s Definition) PushedTags() (reduced Definition, found bool) {
	var containers []any
	spec := s.Spec()
	for _, tag := range marathonapi.Tags(spec) {
		if FollowsPushes(tag, spec.Labels[pb.PullPolicyLabel]) {
			containers = append(containers, map[string]any{"image": map[string]any{"id": tag}})
		}
	}
	s.Fields = map[string]any{"containers": containers}
	return s, containers != nil
}

// PushedDigest asks the leading master for the digest of an image. It returns an empty text if that fails.
func PushedDigest(ctx context.Context, client marathonapi.Client, image string) string {
	if !images.IsPushed(image) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	leader := preflight.Leader(ctx, client.Service)
	if leader == nil {
		return ""
	}
	return preflight.PushedDigest(ctx, *leader, image)
}

// CurrentImage returns the image of a tag, as NAME@DIGEST. Agents look up those that the user can't read from the masters.
func CurrentImage(ctx context.Context, client marathonapi.Client, agents preflight.Agents, id, tag string,
	hosts []string) (image string, err error) {
	digest := PushedDigest(ctx, client, tag)
	if digest == "" {
		if digest, err = agents.ImageDigest(ctx, tag, appid.Parent(appid.Absolute(id)), hosts); err != nil {
			return "", fmt.Errorf("look up the image '%s' of %s: %w", cli.Printable(tag), cli.Printable(id), err)
		}
	}
	return tag + "@" + digest, nil
}

// suggestPushed returns a line with the name under which the masters have an image that an app expects in another registry.
func suggestPushed(ctx context.Context, client marathonapi.Client, image string) string {
	if image == "" || images.IsPushed(image) {
		return ""
	}
	if host, rest, found := strings.Cut(image, "/"); found && strings.ContainsAny(host, ".:") {
		image = rest
	}
	if image = images.Host + "/" + image; PushedDigest(ctx, client, image) == "" {
		return ""
	}
	return "\nIf you mean the image that was pushed to the masters, name it " + image + "."
}
