package apply

import (
	"errors"
	"fmt"
	"path"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/messages/rights"
)

// Marathon and Chronos accept some definitions that are rarely intended. This file finds them.

// likelyMistakes returns warnings about mistyped labels and an empty schedule.
func (d definition) likelyMistakes() (warnings []string) {
	labels, _ := d.fields["labels"].(map[string]any)
	warnings = document.MistypedLabels(labels, func(name string) string { return d.source.Place(document.Find(d.node, "/labels/"+name)) })
	if schedule, _ := d.fields["schedule"].(string); d.kind == job && schedule == "" && len(listAt(d.fields, "parents")) == 0 {
		warnings = append(warnings, fmt.Sprintf("%s: job %s has an empty schedule, so it runs once, immediately", d.place(), d.id))
	}
	return warnings
}

// formerGroup returns the group from which the change takes a job; empty if there is none. The names of jobs are unique in
// the whole cluster, so one file for two groups would otherwise replace the job of the first.
func (c change) formerGroup() string {
	former := jobs.GroupOf(c.before)
	if c.Kind != job || former == "/" || former == jobs.GroupOf(c.definition.fields) || former == path.Clean("/"+rights.HiddenValue) {
		return ""
	}
	return former
}

// refuseTakeovers returns an error if the changes take jobs from other groups.
func refuseTakeovers(changes []change) error {
	var all []error
	for _, c := range changes {
		if former := c.formerGroup(); former != "" {
			all = append(all, fmt.Errorf("%s belongs to the group %s, and the names of jobs are unique in the cluster. "+
				"Put a variable into its name, such as `name: %s-${var.env}`, or use --force to move it to %s",
				c.title(), cli.Printable(former), cli.Printable(c.ID), cli.Printable(jobs.GroupOf(c.definition.fields))))
		}
	}
	if all == nil {
		return nil
	}
	return cli.Refused(errors.Join(all...))
}
