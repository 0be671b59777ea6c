package apply

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/chronos"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file finds the unlisted apps, pods and jobs. These exist in a group that the files describe, but no file contains them.

// covers reports whether an ID is in a group that has a document of its own, other than /.
func (d definitions) covers(id string) bool {
	return slices.ContainsFunc(d.groups, func(group string) bool { return group != "/" && (id == group || appid.Inside(id, group)) })
}

// unlistedChange returns the change of something that the files don't contain.
func unlistedChange(kind, id string, prune bool) change {
	if prune {
		return change{Kind: kind, ID: id, Action: remove}
	}
	return change{Kind: kind, ID: id, Action: keep, Note: "not in any file; --prune removes it"}
}

// names returns the kinds and IDs of the definitions.
func (d definitions) names() map[[2]string]bool {
	names := map[[2]string]bool{}
	for _, one := range d.all {
		names[[2]string{one.kind, one.id}] = true
	}
	return names
}

func (p planner) unlistedServices(found definitions, existing apps.Existing, prune bool) (changes []change) {
	listed := found.names()
	for _, service := range existing.Services {
		kind := app
		if service.Pod {
			kind = pod
		}
		if !found.covers(service.ID) || listed[[2]string{kind, service.ID}] || kind == app && p.project.isInactive(service.ID) {
			continue
		}
		c := unlistedChange(kind, service.ID, prune || kind == app && p.project.hasJob(service.ID))
		if c.version = comparedVersion(service); kind == app && c.Action == keep {
			c.Note += p.project.describeSharedNames(c.ID)
		}
		changes = append(changes, c)
	}
	return changes
}

// completeUnlisted notes the volumes that the changes of unlistedServices delete, and adds the unlisted jobs. It sorts the result by ID.
func (p planner) completeUnlisted(ctx context.Context, found definitions, changes []change, prune bool) ([]change, error) {
	if !slices.ContainsFunc(found.groups, found.covers) {
		return nil, nil
	}
	if err := p.noteVolumes(ctx, changes); err != nil {
		return nil, err
	}
	for i, c := range changes {
		if c.Kind == app && p.project.hasJob(c.ID) {
			changes[i].prependNote("becomes the job " + compose.JobName(c.ID))
		}
		if len(c.Volumes) > 0 {
			changes[i].prependNote("deletes its volumes and their data: " + strings.Join(c.Volumes, ", "))
		}
	}
	listJobs := func() (map[string]map[string]string, error) { return p.chronos.Variables(ctx) }
	if p.facts != nil && !found.jobs { // Otherwise the plan may have waited for Chronos to start.
		listJobs = p.facts.jobVariables
	}
	stored, err := listJobs()
	if err != nil && found.jobs { // Otherwise there may be no Chronos.
		return nil, err
	}
	listed := found.names()
	for name, variables := range stored {
		service, c := variables[chronos.ServiceVariable], unlistedChange(job, name, prune)
		if !found.covers(variables[chronos.GroupVariable]) || listed[[2]string{job, name}] || p.project.isInactive(service) {
			continue
		}
		if p.project.hasApp(service) && name == compose.JobName(service) {
			c = change{Kind: job, ID: name, Action: remove, Note: "becomes the app " + service, first: true}
		}
		c.definition.fields = object{} // The step that removes it needs its group.
		jobs.SetGroup(c.definition.fields, variables[chronos.GroupVariable])
		changes = append(changes, c)
	}
	slices.SortFunc(changes, func(a, b change) int { return cmp.Compare(a.ID, b.ID) })
	return changes, nil
}

// planApps requests the plan for apps and pods. It adds the effects on unlisted apps to the elements of unlisted.
func (p planner) planApps(ctx context.Context, marathon apps.Declared, services []definition, unlisted []change, existing apps.Existing) ([]apps.PlannedService, []apps.Invalid, error) {
	var ids apps.Unlisted
	byID := map[string]*change{}
	for i, c := range unlisted {
		switch byID[c.ID] = &unlisted[i]; {
		case c.Kind != app:
		case c.Action == remove:
			ids.Remove = append(ids.Remove, c.ID)
		default:
			ids.Keep = append(ids.Keep, c.ID)
		}
	}
	plan, err := apps.PlanGroups(ctx, marathon, fieldsOf(services), p.force, ids, existing)
	for _, effects := range plan.Unlisted {
		if c := byID[effects.Id]; c != nil {
			c.describeUnlisted(effects)
		}
	}
	return plan.Services, plan.Invalid, err
}

// takeovers describes what a successor gets from a removed app.
var takeovers = map[pb.Successor_Resource]string{
	pb.Successor_VOLUME: "its volume", pb.Successor_HOST_PATH: "its files on the host", pb.Successor_PORT: "its port",
	pb.Successor_DOMAIN: "its domain; requests fail until that app is ready",
}

// describeUnlisted adds the effects of a plan to the change of an unlisted app.
func (c *change) describeUnlisted(effects *pb.UnlistedApp) {
	if c.Action != remove {
		if i := slices.IndexFunc(effects.Successors, func(s *pb.Successor) bool { return s.Resource == pb.Successor_PORT }); i >= 0 {
			c.Note += "; " + effects.Successors[i].Id + " needs its port, and can't start on the same host"
		}
		return
	}
	var notes []string
	if c.first = len(effects.Successors) > 0; c.first {
		// The resource with the highest number matters most to clients.
		successor := slices.MaxFunc(effects.Successors, func(a, b *pb.Successor) int { return cmp.Compare(a.Resource, b.Resource) })
		notes = append(notes, "is removed first, because "+successor.Id+" takes over "+cmp.Or(takeovers[successor.Resource], "its place"))
	}
	for _, name := range effects.LeftVolumes {
		notes = append(notes, "its volume "+name+" stays")
	}
	c.Note = strings.Join(notes, "; ")
}
