package app

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
)

// This file implements --pull. An agent asks the registry for the digests, and Marathon deploys those that an app lacks.

// pulledApp is an app with its known images.
type pulledApp struct {
	apps.Definition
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
		app, err := client.App(ctx, id, marathonapi.EmbedImages, marathonapi.EmbedRollout, marathonapi.EmbedDiagnosis)
		one := pulledApp{Definition: apps.Definition{ID: app.GetId()}, shown: app, images: app.Images.GetNames(), requested: isGroup}
		if err != nil {
			return one, err
		}
		fails := app.Rollout.GetFailures() > 0 && app.Rollout.GetReady() == 0 && app.Finished < app.GetInstances()
		one.incomplete = len(app.Deployments) > 0 || app.Reason(appstate.Interrupted) != nil || fails
		one.Fields = app.Fields()
		return one, nil
	}
	group := id
	if !isGroup {
		one, err := read(id)
		one.requested = true
		if all, id, group = append(all, one), one.ID, appid.Parent(one.ID); err != nil || !one.IsComposeService() {
			return all, err
		}
	}
	members, err := apps.ReadMembers(ctx, client, group, true)
	for _, member := range members {
		if isInactiveTool(member) || !isGroup && (member.GetId() == id || appid.Parent(member.GetId()) != group) {
			continue
		}
		one, err := read(member.GetId())
		if err != nil {
			return nil, err
		}
		if isGroup || one.IsComposeService() {
			all = append(all, one)
		}
	}
	return all, err
}

// pullAndRestart asks the registries for the tags of an app or a group, and deploys the new images.
func pullAndRestart(command *cobra.Command, p apps.Marathon, id string, isGroup bool) error {
	all, err := pulledApps(command.Context(), p.API, id, isGroup)
	if err != nil {
		return err
	}
	request, err := pullRequest(command, p, all, isGroup)
	if err != nil || request.Definitions == nil {
		return err
	}
	return runAndReport(command, p.Awaiting(), request)
}

// pullRequest returns the request that gives apps the current images of the requested apps. Its field Definitions is nil if nothing
// changes. All services of a Compose project get the images in one deployment, so that their release steps run once, and with the new
// image. An app whose earlier update is incomplete counts as changed. Otherwise, a repeated command would succeed while the former image
// runs.
func pullRequest(command *cobra.Command, p apps.Marathon, all []pulledApp, isGroup bool) (request apps.Request, err error) {
	ctx, way := command.Context(), p.Awaiting()
	var images []string
	agents := preflight.ListAgents(ctx, p.Service)
	for _, app := range all {
		if app.requested && apps.ImagesFor(app.Definition, images) == nil {
			found, err := apps.Declared{Rollouts: way}.CurrentImages(ctx, agents, app.Definition)
			if err != nil {
				return request, err
			}
			images = append(images, found...)
		}
	}
	started, err := instancesToStart(ctx, p.API, all, isGroup)
	if err != nil {
		return request, err
	}
	var changes, others []map[string]any
	for _, app := range all {
		own, change := apps.ImagesFor(app.Definition, images), map[string]any{"id": app.ID}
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
		if app.requested && !*p.Quiet {
			fmt.Fprintf(command.OutOrStdout(), "%s: no new image%s\n", cli.Printable(app.ID), cli.Printable(adviceForBuilt(ctx, p.API, app.Definition)))
		}
	}
	for _, change := range changes {
		if err := confirmEffects(command, way, change, images...); err != nil {
			return request, err
		}
	}
	request = apps.Request{Kind: "update", Parameters: url.Values{"image": images}}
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
	return sorted[:1+slices.IndexFunc(sorted, func(other marathonapi.App) bool { return other.GetId() == app.GetId() })]
}

func isStoppedService(app marathonapi.App) bool { return app.IsComposeService() && app.IsStopped() }

// instancesToStart returns the last numbers of instances, by ID, of the requested services that are stopped, and of their stopped dependencies.
func instancesToStart(ctx context.Context, client marathonapi.Client, all []pulledApp, isGroup bool) (map[string]int, error) {
	instances := map[string]int{}
	for _, app := range all {
		if !app.requested || !isStoppedService(app.shown) || isGroup && app.shown.HasNoReplicas() {
			continue
		}
		for _, needed := range neededBy(app.shown, all) {
			if instances[needed.GetId()] > 0 || !isStoppedService(needed) || needed.HasNoReplicas() && needed.GetId() != app.ID {
				continue
			}
			found, err := apps.ReadVersions(ctx, client, needed.GetId())
			if err != nil {
				return nil, err
			}
			if last := found.History.LastInstances(); last > 0 {
				instances[needed.GetId()] = int(last)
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
			if needed.GetId() != step.GetId() && isStoppedService(needed) && !needed.HasNoReplicas() && started[needed.GetId()] == 0 {
				return cli.ForScripts(cli.Refused(fmt.Errorf("the change runs %s, which depends on a stopped service; first run `troupe app start %s`",
					cli.Printable(step.GetId()), cli.Printable(needed.GetId()))))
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
		if seen[app.GetId()] {
			return
		}
		seen[app.GetId()] = true
		for _, other := range all {
			if slices.ContainsFunc(app.Dependencies, func(id string) bool { return apps.Within(other.GetId(), id) }) {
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
	return operation.IsInactiveTool(a.AppStatus, activeProfiles())
}
