package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/text"
)

// This file warns about the folders that the image of an app declares with VOLUME, and that no volume keeps.

// AnonymousLabel contains the paths at which Marathon gives an app with one instance volumes, separated by colons.
const AnonymousLabel = pb.AnonymousVolumesLabel

// mounts contains the fields of a definition that determine where its files are.
type mounts struct {
	Env       map[string]any
	Container struct {
		Volumes []mount
		Docker  struct {
			Image      string
			Parameters []struct{ Key, Value string }
		}
	}
}

type mount struct{ ContainerPath, Mode string }

func writes(volumes []mount) bool {
	return slices.ContainsFunc(volumes, func(m mount) bool { return m.Mode == "RW" })
}

// refreshedTag returns the image of an app if each update or restart asks the registry for it, as in Marathon; otherwise it is empty.
func refreshedTag(definition map[string]any) string {
	app, policy := Definition{Fields: definition}, memberOf(definition["labels"], PullPolicyLabel)
	tags, container := app.tags(), definition["container"]
	if len(tags) != 1 || policy == "missing" || policy == "never" {
		return ""
	}
	if memberOf(memberOf(container, "docker"), "forcePullImage") == true || !app.isComposeService() && memberOf(container, "type") == "DOCKER" && isLatest(tags[0]) {
		return tags[0]
	}
	return ""
}

func mountsOf(definition any) (app mounts) {
	encoded, _ := json.Marshal(definition)
	json.Unmarshal(encoded, &app) // Marathon reports invalid fields.
	return app
}

// Unmounted returns those of an image's paths that are in no volume or tmpfs of an app's definition.
func Unmounted(definition any, paths []string) (unmounted []string) {
	app := mountsOf(definition)
	var targets []string
	for _, volume := range app.Container.Volumes {
		targets = append(targets, volume.ContainerPath)
	}
	for _, parameter := range app.Container.Docker.Parameters {
		switch parts := strings.Split(parameter.Value, ":"); {
		case parameter.Key == "tmpfs":
			targets = append(targets, parts[0])
		case parameter.Key == "volume" && len(parts) > 1:
			targets = append(targets, parts[1])
		}
	}
	for _, at := range paths {
		at = path.Join("/", at)
		if at != "/" && !slices.ContainsFunc(targets, func(target string) bool { return strings.HasPrefix(at+"/", path.Clean(target)+"/") }) {
			unmounted = append(unmounted, at)
		}
	}
	return unmounted
}

// imageEffects warns if the new image of an app keeps its files at another path, as PostgreSQL 18 does after 17.
// Marathon can't do that, because only agents read images.
func (d Declared) imageEffects(ctx context.Context, change PlannedService) []VolumeEffect {
	id, hosts := fmt.Sprint(change.After["id"]), map[string]string{}
	agents := sync.OnceValue(func() preflight.Agents {
		d.AddHosts(ctx, id, hosts) // Without them, any agent is queried.
		return preflight.ListAgents(ctx, d.Service)
	})
	if change.Restart && writes(mountsOf(change.Before).Container.Volumes) {
		if known, _ := d.ImagesOf(ctx, id); len(known) == 1 { // Without it, the tag is looked up.
			change.formerImage = known[0]
			if tag := refreshedTag(change.After); tag != "" && len(change.NewImages) == 0 {
				all := agents()
				change.nextImage, _ = d.currentImage(ctx, all, id, tag, slices.Sorted(maps.Keys(hosts))) // The launch has the same fallback.
			}
		}
	}
	reason := change.movedData(func(image string) (namedvolume.ImagePaths, error) {
		all := agents()
		return all.ImageVolumes(ctx, image, appid.Parent(id), slices.Sorted(maps.Keys(hosts)))
	})
	if reason == "" {
		return nil
	}
	return []VolumeEffect{{Warning: true, Text: "may start without its data: " + reason}}
}

// refreshedImages returns the image, as NAME@DIGEST, that a restart gives an app with a writable mount, if it has a refreshedTag.
func (p marathonAddress) refreshedImages(ctx context.Context, app shownApp) (images []string) {
	one := Definition{ID: app.ID}
	json.Unmarshal(app.text, &one.Fields) // It was decoded before.
	if tag := refreshedTag(one.Fields); tag != "" && !followsPushes(tag, nil) && writes(mountsOf(one.Fields).Container.Volumes) {
		images, _ = Declared{rollouts: p.awaiting()}.CurrentImages(ctx, preflight.ListAgents(ctx, p.Service), one) // The launch reports errors.
	}
	return images
}

// movedData returns why the new image of an app with a writable mount looks for its data elsewhere; empty if it doesn't. It is also
// empty if that image is unknown, in which case its pull probably fails, too.
func (s PlannedService) movedData(lookUp func(image string) (namedvolume.ImagePaths, error)) string {
	before, after := mountsOf(s.Before).Container, mountsOf(s.After)
	if s.Before == nil { // Marathon compares its mounts with those of its predecessor.
		before.Docker.Image, before.Volumes = s.PredecessorImage, after.Container.Volumes
	}
	former, next := before.Docker.Image, after.Container.Docker.Image
	if next != "" && len(s.NewImages) == 1 {
		next = s.NewImages[0]
	}
	next = cmp.Or(s.nextImage, next)
	if former == "" || next == "" || next == former || next == s.formerImage || !writes(before.Volumes) {
		return ""
	}
	declared, _ := lookUp(next)
	paths := Unmounted(s.After, declared.Volumes)
	if len(paths)+len(declared.Variables) == 0 {
		return ""
	}
	known, _ := lookUp(cmp.Or(s.formerImage, former)) // If that fails, all folders count as new.
	paths = slices.DeleteFunc(paths, func(at string) bool {
		return slices.ContainsFunc(known.Volumes, func(other string) bool { return path.Join("/", other) == at })
	})
	if len(paths) > 0 {
		return "the new image declares a VOLUME at " + strings.Join(paths, " and ") + ", where the app has no volume, so the files there are lost at each restart"
	}
	for _, name := range slices.Sorted(maps.Keys(declared.Variables)) {
		from, to := known.Variables[name], declared.Variables[name]
		if from != "" && from != to && after.Env[name] == nil && len(Unmounted(s.After, []string{from})) == 0 {
			return fmt.Sprintf("the new image sets %s to %s instead of %s", name, to, from)
		}
	}
	return ""
}

// hasRunningImage reports whether an agent has the image of an app, and returns both.
func (a shownApp) hasRunningImage() (image, agentID string, found bool) {
	var app mounts
	json.Unmarshal(a.text, &app) // It was decoded before.
	for _, task := range a.Tasks {
		if task.State == "TASK_RUNNING" && app.Container.Docker.Image != "" {
			return app.Container.Docker.Image, task.SlaveID, true
		}
	}
	return "", "", false
}

// emptiedFolders describes the folders of an app's image that are emptied at each restart. The problem is empty if none are known.
func (a shownApp) emptiedFolders(ctx context.Context, leader cli.Endpoint) (problem, advice string) {
	image, agentID, found := a.hasRunningImage()
	if !found {
		return "", ""
	}
	paths := Unmounted(a, preflight.StoredImageVolumes(ctx, leader, agentID, image, appid.Parent(a.ID)))
	if len(paths) == 0 {
		return "", ""
	}
	problem = fmt.Sprintf("the files in %s are lost at each restart: the image declares a VOLUME there, but the app has no volume", strings.Join(paths, " and "))
	if a.Instances > 1 {
		return problem, "To keep them, give each instance a persistent volume without a name, or run only one instance."
	}
	return problem, "To keep future files, add an empty volume: " + text.ShellLine("troupe", "app", "update", a.ID, "--volume="+paths[0])
}

// warnOfEmptiedFolders prints the result of emptiedFolders after a change.
func (f rollouts) warnOfEmptiedFolders(command *cobra.Command, id string) {
	ctx := command.Context()
	app, _ := f.app(ctx, id) // The change has succeeded, and `troupe why` has the same warning.
	if _, _, found := app.hasRunningImage(); !found {
		return
	}
	if leader := preflight.Leader(ctx, f.Service); leader != nil {
		if problem, advice := app.emptiedFolders(ctx, *leader); problem != "" {
			fmt.Fprintln(command.ErrOrStderr(), cli.Printable("warning: "+problem+". "+advice))
		}
	}
}
