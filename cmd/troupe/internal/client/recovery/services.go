package recovery

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/batch"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/service"
)

// After a restore, each service exists once, and the masters know its references even if it doesn't run.

// AdaptServices makes the frameworks and references of a backup match the state of the services in it.
func AdaptServices(backup *statestore.Backup) error {
	backup.DropOutdatedReferences()
	stored := map[string]*local.FrameworkData{} // by name
	for _, data := range backup.Frameworks {
		stored[data.Framework] = data
	}
	var derived []*local.Entry
	err := each(&backup.Entries, keyFramework, func(f *local.RegisteredFramework) bool {
		data, kind := stored[f.Info.GetName()], service.ClaimedKind(f.Info)
		if kind == "" || frameworkID(data) == nil || f.UnregisteredTime != nil {
			return true
		}
		if string(frameworkID(data)) != f.Info.GetId().GetValue() {
			return false // No instance has this ID any more. If the framework has tasks, their agents report it again.
		}
		// Backups up to version 0.4.0 have no references, and a new cluster doesn't run the queue that would publish them.
		if kind == service.Batch && f.References == references.State_MISSING {
			if entries, err := referencesOfQueue(data); err == nil { // Otherwise, deployers wait for the queue.
				derived, f.References = entries, references.State_COMPLETE
			}
		}
		return true
	})
	backup.Entries = append(backup.Entries, derived...)
	sortEntries(backup.Entries)
	return err
}

// referencesOfQueue returns the masters' entries for the references of a batch queue.
func referencesOfQueue(queue *local.FrameworkData) (entries []*local.Entry, err error) {
	all, err := batch.StoredReferences(queue.Entries)
	for _, one := range all {
		one.Key, one.FrameworkId = one.Definition.Id, string(frameworkID(queue))
		value, err := proto.MarshalOptions{Deterministic: true}.Marshal(one)
		if err != nil {
			return nil, err
		}
		entries = append(entries, &local.Entry{Key: keyReference + one.Key, Value: value})
	}
	return entries, err
}

// StopReplaced marks the present services as removed whose apps or jobs a backup replaces by those of another framework, and prints a warning.
func StopReplaced(out io.Writer, backup *statestore.Backup, present statestore.Backup) {
	present.Frameworks = slices.DeleteFunc(slices.Clone(present.Frameworks), func(data *local.FrameworkData) bool {
		return !hasState(*backup, data.Framework) || describeWork(data) == ""
	})
	if names, _ := removeReplaced(backup, present); len(names) > 0 { // A restore must be able to replace a damaged state.
		Warn(out, []string{replacedWarning(names)})
	}
}

func replacedWarning(names []string) string {
	return "the present tasks of " + strings.Join(names, ", ") + " will be stopped, because they don't belong to the restored state"
}

// AbsentServices returns a warning for each service of a state that doesn't run in a cluster. Call it before the restore, which briefly
// disconnects all services. The result is empty if the master doesn't respond.
func AbsentServices(ctx context.Context, master cli.Endpoint, state statestore.Backup) (warnings []string) {
	type framework struct {
		Name      string
		Connected bool
	}
	var cluster struct{ Frameworks []framework }
	if master.Get(ctx, "/master/state-summary", &cluster) != nil {
		return nil
	}
	_ = each(&state.Entries, keyFramework, func(f *local.RegisteredFramework) bool { // The restore reports a damaged backup.
		kind, name := service.ClaimedKind(f.Info), f.Info.GetName()
		switch {
		case kind == "" || f.UnregisteredTime != nil || slices.Contains(cluster.Frameworks, framework{name, true}):
		case kind == service.Batch:
			warnings = append(warnings, "the restored state has a batch queue, which doesn't run in this cluster; start it with `troupe host add --batch`, "+
				"or with `sudo systemctl enable --now troupe-batch` on the hosts of the masters")
		default:
			warnings = append(warnings, fmt.Sprintf("the restored state has the service %s, which doesn't run in this cluster; "+
				"start it with `sudo systemctl enable --now troupe-%s` on the hosts of the masters", name, kind))
		}
		return false
	})
	return warnings
}

// Warn prints warnings.
func Warn(out io.Writer, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(out, "warning:", cli.Printable(warning))
	}
}
