package recovery

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/service"
)

// A backup doesn't cover a service that stored its state outside of the masters, like those of a single master. A restore replaces
// everything that the masters store, so it would erase that state if it has moved to them since.

// uncovered returns the names of the frameworks that are registered in a backup, but have no state in it. With onlyServices, it returns
// only Marathon, Chronos and the batch queue.
func uncovered(backup statestore.Backup, onlyServices bool) (names []string) {
	_ = each(&backup.Entries, keyFramework, func(f *local.RegisteredFramework) bool { // The restore reports a damaged backup.
		if name := f.Info.GetName(); f.UnregisteredTime == nil && !hasState(backup, name) && (!onlyServices || service.ClaimedKind(f.Info) != "") {
			names = append(names, name)
		}
		return false
	})
	slices.Sort(names)
	return slices.Compact(names)
}

func hasState(backup statestore.Backup, name string) bool {
	return slices.ContainsFunc(backup.Frameworks, func(saved *local.FrameworkData) bool { return saved.Framework == name })
}

// KeepUncovered adds the present state of the services that a backup doesn't cover to it, and prints a note. A service that
// wasn't registered at the time of the backup begins empty.
func KeepUncovered(out io.Writer, backup *statestore.Backup, present []*local.FrameworkData) {
	names := uncovered(*backup, false)
	for _, current := range present {
		if slices.Contains(names, current.Framework) {
			backup.Frameworks = append(backup.Frameworks, proto.CloneOf(current))
			fmt.Fprintf(out, "note: the backup lacks the state of %s, which keeps its present state\n", cli.Printable(current.Framework))
		}
	}
}

// WarnOfErased names the apps and jobs of the services that have no state in a backup. unreadable is the error from reading present.
func WarnOfErased(out io.Writer, backup statestore.Backup, present []*local.FrameworkData, unreadable error) {
	var warnings []string
	if unreadable != nil {
		for _, name := range uncovered(backup, true) {
			warnings = append(warnings, name+"; if the masters store it, the restore erases it")
		}
	}
	for _, current := range present {
		if hasState(backup, current.Framework) {
			continue
		}
		if work := describeWork(current); work != "" {
			warnings = append(warnings, current.Framework+"; the restore erases "+work)
		}
	}
	for _, warning := range warnings {
		fmt.Fprintln(out, "warning: the backup lacks the state of "+cli.Printable(warning))
	}
	if len(warnings) > 0 {
		fmt.Fprintln(out, "Each master keeps its former log as quorum/log.replaced, with a number if that exists")
	}
}

// describeWork returns what users have stored in a service, or an empty string.
func describeWork(state *local.FrameworkData) string {
	c, err := read(statestore.Backup{Frameworks: []*local.FrameworkData{state}})
	switch {
	case err != nil:
		return fmt.Sprintf("its %d entries", len(state.Entries))
	case len(c.apps) > 0:
		return "these apps: " + strings.Join(slices.Sorted(maps.Keys(c.apps)), ", ")
	case len(c.scheduled) > 0:
		return "these jobs: " + strings.Join(c.scheduled, ", ")
	case c.jobs > 0:
		return fmt.Sprintf("its %d jobs", c.jobs)
	case len(c.volumes) > 0:
		return fmt.Sprintf("its records of %d volumes", len(c.volumes))
	}
	return ""
}
