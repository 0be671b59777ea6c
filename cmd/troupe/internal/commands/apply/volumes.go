package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/effects"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/consequence"
)

// noteVolumes adds the persistent volumes without a name to the removals of apps and pods, which delete them.
func (p planner) noteVolumes(ctx context.Context, changes []change) (err error) {
	for i := range changes {
		c := &changes[i]
		if c.Action != remove || c.Kind != app && c.Kind != pod {
			continue
		}
		if c.Volumes, err = apps.OwnVolumes(ctx, p.marathon.API, c.ID, c.Kind == pod); err != nil {
			return err
		} else if c.Volumes != nil {
			c.Consequences = append(c.Consequences, effects.Deletion(c.ID, strings.Join(c.Volumes, ", ")))
		}
	}
	return nil
}

// describeVolumes adds the warnings and consequences among the effects of a change to it, and returns the other effects as notes.
func (p planner) describeVolumes(c *change, service apps.PlannedService) (notes []string) {
	planned := make([]compose.VolumeEffect, len(service.Volumes))
	for i, effect := range service.Volumes {
		planned[i] = compose.VolumeEffect(effect)
	}
	if p.project != nil {
		planned = p.project.AdjustEffects(c.ID, planned)
	}
	for _, effect := range planned {
		if effect.Empty {
			c.empty = append(c.empty, effect.Name)
		}
		if effect.Warning {
			c.warn(effect.Kind, effect.Name, effect.Text)
		} else {
			notes = append(notes, effect.Text)
		}
	}
	for _, effect := range service.Warnings {
		if !effect.Empty || slices.Contains(c.empty, effect.Name) {
			c.warn(effect.Kind, effect.Name, effect.Text)
		}
	}
	return notes
}

// warn adds a warning, which is also a consequence if it has a kind. The default subject is the object of the change.
func (c *change) warn(kind, subject, text string) {
	if c.Warnings = append(c.Warnings, text); kind != "" {
		c.Consequences = append(c.Consequences, consequence.New(kind, cmp.Or(subject, c.ID), "%s %s %s", c.Kind, c.ID, text))
	}
}

// requireConsent returns an error unless the user accepts the consequences of all changes. Marathon checks those of apps again, but only
// after the command has changed what the apps need.
func (p planner) requireConsent(changes []change) error {
	var all []*consequence.Consequence
	for _, c := range changes {
		all = append(all, c.Consequences...)
	}
	return p.marathon.Consent.Require(all)
}

// addedVolumes returns the named volumes to which an app can write only after a change, in the form of document.WrittenVolumes.
func addedVolumes(one definition, before object) map[string]bool {
	volumes := document.WrittenVolumes(one.id, one.fields)
	for name := range document.WrittenVolumes(one.id, before) {
		delete(volumes, name)
	}
	return volumes
}

// leftVolumes returns the named volumes to which an app could write only before.
func leftVolumes(one definition, before object) []string {
	return sortedKeys(addedVolumes(definition{id: one.id, fields: before}, one.fields))
}

// addJobVolumeEffects names the volumes to which a job can write only before a change, or no longer at the same path.
func (c *change) addJobVolumeEffects(before, after object) {
	for _, name := range leftVolumes(definition{id: "/job", fields: after}, before) { // With this ID, the names stay as they are written.
		c.warn(consequence.LeaveData, "", "no longer writes to the volume "+strings.TrimPrefix(name, "/"))
	}
	written := document.WrittenVolumes("/job", before)
	for _, name := range sortedKeys(document.WrittenVolumes("/job", after)) {
		from, to := document.MountPath("/job", before, name), document.MountPath("/job", after, name)
		if _, wrote := written[name]; wrote && from != to {
			c.warn(consequence.LeaveData, "", fmt.Sprintf("gets the volume %s at %s instead of %s", strings.TrimPrefix(name, "/"), to, from))
		}
	}
}

// warnOfJobWriters adds a warning to each job that starts to write to a volume that an app uses without sharing it. There is no warning if
// the files declare that app and the job has its own command, or if the app is removed, which the job then waits for. stored contains the
// existing definitions.
func warnOfJobWriters(changes []change, declared []definition, stored map[string]object, unlisted []change) {
	others := map[string]object{}
	maps.Copy(others, stored)
	isDeclared := map[string]bool{}
	for _, one := range declared {
		others[one.id], isDeclared[one.id] = one.fields, true
	}
	lacksCommand := func(job object) bool {
		command, _ := field(job, "command").(string)
		return command == "" && len(listAt(job, "arguments")) == 0
	}
	for i := range changes {
		c := &changes[i]
		if c.Kind != job {
			continue
		}
		after, before := c.definition.fields, c.before
		if lacksCommand(after) && !lacksCommand(before) {
			before = nil // Another program writes from now on.
		}
		for _, name := range sortedKeys(addedVolumes(definition{id: path.Join(jobs.GroupOf(after), "job"), fields: after}, before)) {
			for _, id := range sortedKeys(others) {
				switch shared, writes := document.WrittenVolumes(id, others[id])[name]; {
				case !writes || shared:
				case slices.ContainsFunc(unlisted, func(other change) bool { return other.ID == id && other.Action == remove }):
					c.writers = append(c.writers, id)
				case lacksCommand(after):
					c.warn(consequence.SecondWriter, name, "has no command, and writes to the volume "+name+" at the same time as "+id+"; a second copy of a database destroys its data")
				case !isDeclared[id]:
					c.warn(consequence.SecondWriter, name, "writes to the volume "+name+" at the same time as "+id)
				}
			}
		}
	}
}

// volumeWriters contains the IDs of the apps that write to each named volume.
type volumeWriters map[string][]string

func writersByVolume(services []definition) volumeWriters {
	writers := volumeWriters{}
	for _, one := range services {
		for name := range document.WrittenVolumes(one.id, one.fields) {
			writers[name] = append(writers[name], one.id)
		}
	}
	return writers
}

// joinedBy returns the other writers of the volumes that an app gets.
func (w volumeWriters) joinedBy(one definition, before object) (others []string) {
	for _, name := range sortedKeys(addedVolumes(one, before)) {
		others = append(others, w[name]...)
	}
	return slices.DeleteFunc(others, func(id string) bool { return id == one.id })
}
