package apps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/anonymous"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/text"
)

// This file warns about the folders that the image of an app declares with VOLUME, and that no volume keeps.

// RefreshedTag returns the image of an app if each update or restart asks the registry for it, as in Marathon; otherwise it is empty.
func RefreshedTag(app *pb.App) string {
	tags, policy := marathonapi.Tags(app), app.Labels[pb.PullPolicyLabel]
	if len(tags) != 1 || policy == "missing" || policy == "never" {
		return ""
	}
	if c := app.GetContainer(); c.GetDocker().GetForcePullImage() || !app.IsComposeService() && c.GetType() == "DOCKER" && isLatest(tags[0]) {
		return tags[0]
	}
	return ""
}

// imageEffects warns if the new image of an app keeps its files at another path, as PostgreSQL 18 does after 17.
// Marathon can't do that, because only agents read images.
func (d Declared) imageEffects(ctx context.Context, change PlannedService) []VolumeEffect {
	id, hosts := fmt.Sprint(change.After["id"]), map[string]string{}
	agents := sync.OnceValue(func() preflight.Agents {
		d.AddHosts(ctx, id, hosts) // Without them, any agent is queried.
		return preflight.ListAgents(ctx, d.Service)
	})
	if change.Restart && marathonapi.HasWritableMount(marathonapi.SpecOf(change.Before)) {
		if known, _ := d.ImagesOf(ctx, id); len(known) == 1 { // Without it, the tag is looked up.
			change.formerImage = known[0]
			if tag := RefreshedTag(marathonapi.SpecOf(change.After)); tag != "" && len(change.NewImages) == 0 {
				all := agents()
				// The launch has the same fallback.
				change.nextImage, _ = CurrentImage(ctx, d.API, all, id, tag, slices.Sorted(maps.Keys(hosts)))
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
	return []VolumeEffect{{Kind: consequence.LeaveData, Warning: true, Text: "may start without its data: " + reason}}
}

// movedData returns why the new image of an app with a writable mount looks for its data elsewhere; empty if it doesn't. It is also
// empty if that image is unknown, in which case its pull probably fails, too.
func (s PlannedService) movedData(lookUp func(image string) (namedvolume.ImagePaths, error)) string {
	if s.Before == nil && s.PredecessorImage == "" {
		return ""
	}
	before, after := marathonapi.SpecOf(s.Before), marathonapi.SpecOf(s.After)
	if s.Before == nil { // Marathon compares its mounts with those of its predecessor.
		before.Container = &pb.Container{Docker: &pb.Docker{Image: &s.PredecessorImage}, Volumes: after.GetContainer().GetVolumes()}
	}
	former, next := before.GetContainer().GetDocker().GetImage(), after.GetContainer().GetDocker().GetImage()
	if next != "" && len(s.NewImages) == 1 {
		next = s.NewImages[0]
	}
	next = cmp.Or(s.nextImage, next)
	if former == "" || slices.Contains([]string{"", former, s.formerImage}, next) || !marathonapi.HasWritableMount(before) {
		return ""
	}
	declared, _ := lookUp(next)
	paths := anonymous.Unmounted(s.After, declared.Volumes)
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
		if from != "" && from != to && after.Env[name] == nil && len(anonymous.Unmounted(s.After, []string{from})) == 0 {
			return fmt.Sprintf("the new image sets %s to %s instead of %s", name, to, from)
		}
	}
	return ""
}

// HasRunningImage reports whether an agent has the image of an app, and returns both.
func HasRunningImage(a marathonapi.App) (image, agentID string, found bool) {
	for _, task := range a.Tasks {
		if task.GetState() == "TASK_RUNNING" && a.GetContainer().GetDocker().GetImage() != "" {
			return a.GetContainer().GetDocker().GetImage(), task.GetSlaveId(), true
		}
	}
	return "", "", false
}

// EmptiedFolders describes the folders of an app's image that are emptied at each restart. The problem is empty if none are known.
func EmptiedFolders(ctx context.Context, a marathonapi.App, leader cli.Endpoint) (problem, advice string) {
	image, agentID, found := HasRunningImage(a)
	if !found {
		return "", ""
	}
	paths := anonymous.Unmounted(a.Fields(), preflight.StoredImageVolumes(ctx, leader, agentID, image, appid.Parent(a.GetId())))
	if len(paths) == 0 {
		return "", ""
	}
	problem = fmt.Sprintf("the files in %s are lost at each restart: the image declares a VOLUME there, but the app has no volume", strings.Join(paths, " and "))
	if a.GetInstances() > 1 {
		return problem, "To keep them, give each instance a persistent volume without a name, or run only one instance."
	}
	return problem, "To keep future files, add an empty volume: " + text.ShellLine("troupe", "app", "update", a.GetId(), "--volume="+paths[0])
}
