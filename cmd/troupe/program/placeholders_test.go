package program

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// On macOS and Windows, every daemon command reports that it needs Linux, regardless of its arguments.
func TestDaemonPlaceholders(t *testing.T) {
	root := &cobra.Command{Use: "troupe", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(daemonPlaceholders()...)
	daemons := daemonCommands(nil)
	if len(daemons) != len(root.Commands()) {
		t.Errorf("%d daemon commands have %d placeholders", len(daemons), len(root.Commands()))
	}
	for _, command := range daemons {
		if command.Name() == "invite" || command.Name() == "revoke" { // They work through a context.
			continue
		}
		for _, name := range slices.Concat([]string{command.Name()}, command.Aliases) {
			root.SetArgs([]string{name, "--work_dir=/tmp", "argument"})
			if err := root.Execute(); err == nil || !strings.Contains(err.Error(), "needs Linux") {
				t.Errorf("troupe %s: %v; add it to daemonPlaceholders", name, err)
			}
		}
	}
}
