package apply

import (
	"context"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// The command of 0.4.0 extended a single compose.yaml by its override file, or by the files in COMPOSE_FILE. This file keeps a project
// from losing their settings unnoticed.

// droppedFiles returns all files that 0.4.0 would read for a project that it has applied last; nil if they yield the same services. Call
// it right after the translation.
func (p planner) droppedFiles(ctx context.Context, project *compose.Project, existing compose.Existing) ([]string, error) {
	paths := project.ImpliedFiles()
	if paths == nil || p.withoutCluster {
		return nil, nil
	}
	group, differs := project.CompareWith(ctx, paths)
	if !differs {
		return nil, nil
	}
	for _, id := range slices.Compact([]string{project.Group, group}) { // An override file can rename the project.
		found, err := apps.ReadRevisions(ctx, p.marathon.API, id, "")
		if err != nil || len(found.Revisions) > 0 && found.Revisions[0].GetExactFiles() {
			return nil, err
		}
		hasApps := slices.ContainsFunc(sortedKeys(existing.Apps), func(app string) bool { return appid.Parent(app) == id })
		if hasApps || len(found.Revisions) > 0 {
			return paths, nil
		}
	}
	return nil, nil
}

// warnOfDroppedFiles adds the consequence of droppedFiles to the first change of a service, or else to the first one. c can be nil.
func (c *composeProject) warnOfDroppedFiles(changes []change) {
	at := slices.IndexFunc(changes, func(one change) bool { return one.isOne() && one.definition.fromCompose })
	if at < 0 {
		at = slices.IndexFunc(changes, change.isOne)
	}
	if c == nil || c.formerFiles == nil || at < 0 {
		return
	}
	warning := "the project " + c.Group + " gets only the file that you have named, but version 0.4.0 has read " + strings.Join(c.formerFiles, " and ") +
		"; to keep their settings, run: " + text.ShellLine(append([]string{"troupe", "apply"}, c.formerFiles...)...)
	changes[at].Warnings = append(changes[at].Warnings, warning)
	changes[at].Consequences = append(changes[at].Consequences, consequence.New(consequence.DropOverride, c.Group, "%s", warning))
}
