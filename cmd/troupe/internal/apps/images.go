package apps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file implements --pull. An agent asks the registry for the digests, and Marathon deploys those that an app lacks.

// PullPolicyLabel contains the pull_policy of a Compose service.
const PullPolicyLabel = "TROUPE_PULL_POLICY"

// ErrNotPinned means that Marathon doesn't know the digests of running images.
var ErrNotPinned = errors.New("marathon doesn't record the digests of images; upgrade it, or start it with --pin_images")

// CurrentImages returns the images to which the tags in the definition of an app or pod refer now, as NAME@DIGEST.
func (d Declared) CurrentImages(ctx context.Context, agents preflight.Agents, service Definition) (images []string, err error) {
	tags := service.tags()
	if len(tags) == 0 {
		return nil, nil
	}
	var hosts []string // They have the app's credentials.
	if !service.Pod {
		app, err := d.appWith(ctx, service.ID, "?embed=app.images")
		if err != nil && !cli.IsNotFound(err) {
			return nil, err
		} else if err == nil && app.Images == nil {
			return nil, ErrNotPinned
		}
		for _, task := range app.Tasks {
			hosts = append(hosts, task.SlaveID)
		}
	}
	for _, tag := range tags {
		digest, err := agents.ImageDigest(ctx, tag, appid.Parent(appid.Absolute(service.ID)), hosts)
		if err != nil {
			return nil, fmt.Errorf("look up the image '%s' of %s: %w", cli.Printable(tag), cli.Printable(service.ID), err)
		}
		images = append(images, tag+"@"+digest)
	}
	return images, nil
}

// tags returns the names of the images that may be updated.
func (s Definition) tags() (tags []string) {
	member := func(of any, name string) any {
		fields, _ := of.(map[string]any)
		return fields[name]
	}
	names := []any{member(member(s.Fields["container"], "docker"), "image")}
	containers, _ := s.Fields["containers"].([]any)
	for _, container := range containers {
		names = append(names, member(member(container, "image"), "id"))
	}
	for _, name := range names {
		if tag, _ := name.(string); tag != "" && !strings.Contains(tag, "@") && member(s.Fields["labels"], PullPolicyLabel) != "never" {
			tags = append(tags, tag)
		}
	}
	return tags
}

// WithImages returns a Declared whose plans and changes give apps these images, as NAME@DIGEST.
func (d Declared) WithImages(images []string) Declared {
	d.images = images
	return d
}

// pullAndRestart restarts an app if its tag refers to another image.
func (p marathonAddress) pullAndRestart(command *cobra.Command, id string) error {
	ctx := command.Context()
	app, err := p.appWith(ctx, id, "?embed=app.images")
	if err != nil {
		return err
	}
	service := Definition{ID: app.ID}
	if err := json.Unmarshal(app.text, &service.Fields); err != nil {
		return err
	}
	way := p.awaiting()
	images, err := Declared{rollouts: way}.CurrentImages(ctx, preflight.ListAgents(ctx, p.Service), service)
	if err != nil {
		return err
	}
	if len(images) == 0 || slices.Equal(images, app.Images) {
		if !*p.quiet {
			fmt.Fprintf(command.OutOrStdout(), "%s: no new image\n", cli.Printable(app.ID))
		}
		return nil
	}
	return way.rollOutAt(command, "POST", app.ID, "/restart?"+url.Values{"image": images}.Encode(), nil)
}

// shortDigests returns the beginnings of the digests in images, as Docker prints them.
func shortDigests(images []string) string {
	var short []string
	for _, image := range images {
		_, digest, _ := strings.Cut(image, "@")
		short = append(short, digest[:min(len(digest), len("sha256:")+12)])
	}
	return strings.Join(short, ",")
}
