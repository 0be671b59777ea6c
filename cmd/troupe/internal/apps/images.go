package apps

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file implements --pull. An agent asks the registry for the digests, and Marathon deploys those that an app lacks.

// ErrNotPinned means that Marathon doesn't know the digests of running images.
var ErrNotPinned = errors.New("marathon doesn't record the digests of images; start it with --pin_images")

// CurrentImages returns the images to which the tags in the definition of an app or pod refer now, as NAME@DIGEST.
func (d Declared) CurrentImages(ctx context.Context, agents preflight.Agents, service Definition) (images []string, err error) {
	tags := service.tags()
	if len(tags) == 0 || service.neverPulls() {
		return nil, nil
	}
	var hosts []string // They have the app's credentials.
	if !service.Pod {
		app, err := d.App(ctx, service.ID, marathonapi.EmbedImages)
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
		image, err := d.nextImage(ctx, agents, service.ID, tag, hosts)
		if err != nil {
			return nil, err
		}
		images = append(images, image)
	}
	return images, nil
}

// FirstImage returns the image, as NAME@DIGEST, for Compose services that all name the same new tag. It prefers the image in the registry
// to one that an agent has stored. The result is empty if the tasks have to resolve the tag themselves.
func (d Declared) FirstImage(ctx context.Context, agents preflight.Agents, services []Definition) string {
	id, tag := services[0].ID, services[0].tags()[0]
	stored, isStored := agents.StoredImage(ctx, tag, appid.Parent(id))
	switch {
	case isStored && stored.Digest == "" && !isLatest(tag): // A local build must not give way to an image of the registry.
		return ""
	case !isStored || !slices.ContainsFunc(services, Definition.neverPulls):
		if image, err := d.nextImage(ctx, agents, id, tag, nil); err == nil {
			return image
		}
	}
	// The launch may have credentials that the lookup lacks.
	pullsItself := func(s Definition) bool {
		docker := s.spec().Container.Docker
		return docker.PullConfig != nil || docker.ForcePullImage
	}
	if stored.Digest == "" || slices.ContainsFunc(services, pullsItself) {
		return ""
	}
	return tag + "@" + stored.Digest
}

func isLatest(tag string) bool {
	_, version, _ := strings.Cut(path.Base(tag), ":")
	return version == "" || version == "latest"
}

// ProjectImages contains the images that new services of a Compose project get.
type ProjectImages struct {
	// Images are the pulled ones, as NAME@DIGEST; nil if Marathon doesn't record digests.
	Images []string
	// Built contains the results of builds, by their names in the Compose file without the tag latest.
	Built map[string]string
}

// ProjectImages returns the images of the project with this group.
func (d Declared) ProjectImages(ctx context.Context, group string) (found ProjectImages, err error) {
	err = d.Get(ctx, "/v2/apps?"+url.Values{"project": {group}, "id": {group}}.Encode(), &found) // The id limits the original Marathon's list.
	return found, err
}

func (s Definition) spec() marathonapi.Spec { return marathonapi.SpecOf(s.Fields) }

func (s Definition) tags() []string { return s.spec().Tags() }

func (s Definition) neverPulls() bool { return s.spec().Labels[pb.PullPolicyLabel] == "never" }

func (s Definition) isComposeService() bool { return isComposeService(s.spec()) }

func isComposeService(spec marathonapi.Spec) bool {
	_, has := spec.Labels[pb.ComposeLabel]
	return has
}

// ImagesFor returns the images, as NAME@DIGEST, that a service gets from a request with the given ones. A Compose service also
// gets those that were looked up for other services, whatever its pull policy is.
func ImagesFor(service Definition, images []string) (own []string) {
	if service.neverPulls() && !service.isComposeService() {
		return nil
	}
	for _, tag := range service.tags() {
		if image := document.ImageWithTag(images, tag); image != "" {
			own = append(own, image)
		}
	}
	return own
}

// WithImages returns a Declared whose plans and changes give apps these images, as NAME@DIGEST.
func (d Declared) WithImages(images []string) Declared {
	d.images = images
	return d
}

// ImagesOf returns the known images of an app's latest definition, as NAME@DIGEST.
func (d Declared) ImagesOf(ctx context.Context, id string) ([]string, error) {
	app, err := d.App(ctx, id, marathonapi.EmbedImages)
	return app.Images, err
}

// pulledApp is an app with its known images.
type pulledApp struct {
	Definition
	shown  marathonapi.App
	images []string
	// requested is false for the other services in the Compose project of a requested one.
	requested bool
	// incomplete means that the instances may not run these images: a deployment is in progress or was interrupted, or all instances fail.
	incomplete bool
}

// pulledApps returns an app and the other services of its Compose project, or all apps of a group.
func pulledApps(ctx context.Context, client marathonapi.Client, id string, isGroup bool) (all []pulledApp, err error) {
	read := func(id string) (pulledApp, error) {
		app, err := client.App(ctx, id, marathonapi.EmbedImages, marathonapi.EmbedRollout)
		one := pulledApp{Definition: Definition{ID: app.ID}, shown: app, images: app.Images, requested: isGroup}
		if err != nil {
			return one, err
		}
		fails := app.Rollout.Failures > 0 && app.Rollout.Ready == 0 && app.TasksFinished < app.Instances
		one.incomplete = len(app.Deployments) > 0 || app.IsInterrupted() || fails
		one.Fields = app.Fields()
		return one, nil
	}
	group := id
	if !isGroup {
		one, err := read(id)
		one.requested = true
		if all, id, group = append(all, one), one.ID, appid.Parent(one.ID); err != nil || !one.isComposeService() {
			return all, err
		}
	}
	members, err := readMembers(ctx, client, group, true)
	for _, member := range members {
		if isInactiveTool(member) || !isGroup && (member.ID == id || appid.Parent(member.ID) != group) {
			continue
		}
		one, err := read(member.ID)
		if err != nil {
			return nil, err
		}
		if isGroup || one.isComposeService() {
			all = append(all, one)
		}
	}
	return all, err
}

// pullAndRestart asks the registries for the tags of an app or a group, and deploys the new images.
func (p marathonAddress) pullAndRestart(command *cobra.Command, id string, isGroup bool) error {
	all, err := pulledApps(command.Context(), p.api, id, isGroup)
	if err != nil {
		return err
	}
	request, err := p.pullRequest(command, all, isGroup)
	if err != nil || request.Definitions == nil {
		return err
	}
	return p.awaiting().runAndReport(command, request)
}

// pullRequest returns the request that gives apps the current images of the requested apps. Its field Definitions is nil if nothing
// changes. All services of a Compose project get the images in one deployment, so that their release steps run once, and with the new
// image. An app whose earlier update is incomplete counts as changed. Otherwise, a repeated command would succeed while the former image
// runs.
func (p marathonAddress) pullRequest(command *cobra.Command, all []pulledApp, isGroup bool) (request Request, err error) {
	ctx, way := command.Context(), p.awaiting()
	var images []string
	agents := preflight.ListAgents(ctx, p.Service)
	for _, app := range all {
		if app.requested && ImagesFor(app.Definition, images) == nil {
			found, err := Declared{rollouts: way}.CurrentImages(ctx, agents, app.Definition)
			if err != nil {
				return request, err
			}
			images = append(images, found...)
		}
	}
	started, err := instancesToStart(ctx, p.api, all, isGroup)
	if err != nil {
		return request, err
	}
	var changes, others []map[string]any
	for _, app := range all {
		own, change := ImagesFor(app.Definition, images), map[string]any{"id": app.ID}
		if started[app.ID] > 0 {
			change["instances"] = started[app.ID]
		}
		if own != nil && (!slices.Equal(own, app.images) || app.requested && app.incomplete) {
			if err := checkStoppedForRelease(all, app.shown, started); err != nil {
				return request, err
			}
			changes = append(changes, change)
			continue
		}
		if started[app.ID] > 0 {
			changes = append(changes, change)
		} else {
			others = append(others, change)
		}
		if app.requested && !*p.quiet {
			fmt.Fprintf(command.OutOrStdout(), "%s: no new image%s\n", cli.Printable(app.ID), cli.Printable(adviceForBuilt(ctx, p.api, app.Definition)))
		}
	}
	for _, change := range changes {
		if err := way.confirmEffects(command, change, images...); err != nil {
			return request, err
		}
	}
	request = Request{Kind: "update", Parameters: url.Values{"image": images}}
	switch {
	case len(changes) == 1 && len(started) == 0: // A restart also completes an interrupted update.
		request.Kind, request.Apps, request.Definitions = "restart", []string{fmt.Sprint(changes[0]["id"])}, []map[string]any{}
	case len(changes) > 0: // Marathon follows only the dependencies of the apps in the request.
		request.Definitions = slices.Concat(changes, others)
	}
	return request, nil
}

// neededBy returns an app and those among all on which it depends, directly or through others.
func neededBy(app marathonapi.App, all []pulledApp) []marathonapi.App {
	sorted := []marathonapi.App{app}
	for _, other := range all {
		sorted = append(sorted, other.shown)
	}
	sorted = dependenciesFirst(sorted)
	return sorted[:1+slices.IndexFunc(sorted, func(other marathonapi.App) bool { return other.ID == app.ID })]
}

// instancesToStart returns the last numbers of instances, by ID, of the requested services that are stopped, and of their stopped dependencies.
func instancesToStart(ctx context.Context, client marathonapi.Client, all []pulledApp, isGroup bool) (map[string]int, error) {
	instances := map[string]int{}
	for _, app := range all {
		if !app.requested || !app.shown.IsStoppedService() || app.shown.IsReleaseStep() || isGroup && app.shown.HasNoReplicas() {
			continue
		}
		for _, needed := range neededBy(app.shown, all) {
			if instances[needed.ID] > 0 || !needed.IsStoppedService() || needed.HasNoReplicas() && needed.ID != app.ID {
				continue
			}
			found, err := readVersions(ctx, client, needed.ID)
			if err != nil {
				return nil, err
			}
			if last := found.history.LastInstances(); last > 0 {
				instances[needed.ID] = int(last)
			}
		}
	}
	return instances, nil
}

// checkStoppedForRelease refuses the change of an app if it runs a release that depends on a service that stays stopped.
func checkStoppedForRelease(all []pulledApp, app marathonapi.App, started map[string]int) error {
	for _, step := range neededBy(app, all) {
		if step.Release == nil {
			continue
		}
		for _, needed := range neededBy(step, all) {
			if needed.ID != step.ID && needed.IsStoppedService() && !needed.IsReleaseStep() && !needed.HasNoReplicas() && started[needed.ID] == 0 {
				return cli.ForScripts(cli.Refused(fmt.Errorf("the change runs %s, which depends on a stopped service; first run `troupe app start %s`",
					cli.Printable(step.ID), cli.Printable(needed.ID))))
			}
		}
	}
	return nil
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

// dependenciesFirst sorts apps so that each one comes after those that it depends on.
func dependenciesFirst(all []marathonapi.App) (sorted []marathonapi.App) {
	seen := map[string]bool{}
	var add func(app marathonapi.App)
	add = func(app marathonapi.App) {
		if seen[app.ID] {
			return
		}
		seen[app.ID] = true
		for _, other := range all {
			if slices.ContainsFunc(app.Dependencies, func(id string) bool { return within(other.ID, id) }) {
				add(other)
			}
		}
		sorted = append(sorted, app)
	}
	for _, app := range all {
		add(app)
	}
	return sorted
}

// isInactiveTool reports whether an app is a finished service of Compose, and COMPOSE_PROFILES has none of its profiles.
func isInactiveTool(a marathonapi.App) bool {
	status := &pb.AppStatus{App: &pb.App{Labels: a.Labels, Instances: new(int32(a.Instances))}, Finished: int32(a.TasksFinished)}
	return operation.IsInactiveTool(status, activeProfiles())
}
