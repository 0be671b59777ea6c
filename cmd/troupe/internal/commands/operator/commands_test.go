package operator

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// The help names one default for each flag. The zero duration would mean something else, such as no grace period.
func TestOneDefault(t *testing.T) {
	var check func(all []*cobra.Command)
	check = func(all []*cobra.Command) {
		for _, command := range all {
			for line := range strings.SplitSeq(command.Flags().FlagUsages(), "\n") {
				if strings.Count(line, "(default") > 1 {
					t.Errorf("%s: %s", command.CommandPath(), line)
				}
			}
			check(command.Commands())
		}
	}
	check(Commands())
}
