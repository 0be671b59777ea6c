// Package effects derives what a plan means for the data of apps outside the plan. These are the apps of other files, and former apps,
// which the files no longer list, for example after a rename.
//
// Marathon calls Add for each plan. The command calls Add instead if it has no definitions, or too many unlisted apps for a URL, so
// these rules use only definitions and the plan. The other rules of plans are in Marathon's package storage.
//
// No rule guesses which former app was renamed to which new app. Each warning only states facts about a pair of apps.
package effects

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Refusal is the reason why a change of a plan must not be made.
type Refusal struct {
	Index      int // of the change
	Path, Text string
}

// Add sets the unlisted apps of a plan, and the warnings of its changes. existing contains the present definitions, sorted by ID.
// remove and unlisted are as in pb.ChangeApps. IDs that don't exist, or that the plan contains, are ignored.
func Add(plan *pb.AppsPlanned, existing []*pb.App, remove, unlisted []string) (refusals []Refusal) {
	formers, others := divide(plan, existing, remove, unlisted)
	plan.Unlisted = nil
	for _, f := range formers {
		plan.Unlisted = append(plan.Unlisted, f.UnlistedApp)
	}
	formers = slices.DeleteFunc(formers, func(f former) bool { return len(appdata.Mounts(f.app))+len(f.hostPaths) == 0 })
	writers := writersByHostPath(others)
	for i, c := range plan.Changes {
		c.Warnings = writers.warnings(c)
		if c.Before != nil || c.After.GetPod() != nil {
			continue
		}
		c.Warnings = slices.Concat(leftDataWarnings(c, formers), takeoverWarnings(c.After, formers), c.Warnings)
		if path, text := secondWriter(c.After, formers); text != "" {
			refusals = append(refusals, Refusal{i, path, text})
		}
	}
	return refusals
}

// former is an app that the files no longer list.
type former struct {
	*pb.UnlistedApp
	app       *pb.App
	removed   bool
	program   string
	hostPaths []string
}

// divide splits the existing apps that the plan doesn't change into former apps and all others.
func divide(plan *pb.AppsPlanned, existing []*pb.App, remove, unlisted []string) (formers []former, others []*pb.App) {
	isRemoved := map[string]bool{} // It has a key for each former app.
	for _, id := range unlisted {
		isRemoved[id] = false
	}
	for _, id := range remove {
		isRemoved[id] = true
	}
	before, after := map[string]*pb.App{}, map[string]*pb.App{}
	isChanged, isWritten := map[string]bool{}, map[string]bool{}
	for _, c := range plan.Changes {
		id := c.After.GetId()
		before[id], after[id], isChanged[id] = c.Before, c.After, !c.Same
		delete(isRemoved, id)
		for _, mount := range appdata.Mounts(c.After) {
			isWritten[mount.Name] = true
		}
	}
	for _, a := range existing { // An operation omits the unchanged apps of its files.
		if _, isFormer := isRemoved[a.GetId()]; !isFormer && after[a.GetId()] == nil {
			for _, mount := range appdata.Mounts(a) {
				isWritten[mount.Name] = true
			}
		}
	}
	for _, a := range existing {
		removed, isFormer := isRemoved[a.GetId()]
		switch {
		case a.Pod != nil || isChanged[a.GetId()]:
		case !isFormer:
			others = append(others, a)
		default:
			f := former{&pb.UnlistedApp{Id: a.GetId()}, a, removed, appdata.Command(a).Program().Name, appdata.HostPaths(a)}
			f.Successors = operation.Successors(a, before, after)
			for _, mount := range appdata.Mounts(a) {
				if !isWritten[mount.Name] && !slices.Contains(f.LeftVolumes, mount.Name) {
					f.LeftVolumes = append(f.LeftVolumes, mount.Name)
				}
			}
			formers = append(formers, f)
		}
	}
	return formers, others
}

// commonVolume returns a named volume to which both apps write; empty if there is none.
func commonVolume(a, b *pb.App) string {
	for _, mount := range appdata.Mounts(a) {
		if _, writes := appdata.MountOf(b, mount.Name); writes {
			return mount.Name
		}
	}
	return ""
}

// Deletion returns the consequence of giving up instances with volumes without a name, which the text lists.
func Deletion(appID, volumes string) *consequence.Consequence {
	return consequence.New(consequence.DeleteData, appID, "app %s loses its volumes and their data: %s", appID, volumes)
}
