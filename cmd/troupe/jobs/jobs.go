// Package jobs provides the commands for Chronos' API to programs that import them. It is not meant for use outside Troupe.
// The implementation is in cmd/troupe/internal/jobs.
package jobs

import (
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/jobs"
)

type (
	// Chronos is the connection to a Chronos.
	Chronos = jobs.Chronos
	// Invalid is a mistake in one of the definitions.
	Invalid = jobs.Invalid
	// PlannedJob is the effect of a definition on a job.
	PlannedJob = jobs.PlannedJob
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return jobs.Commands() }

// DefineChronos defines the flag --chronos for commands whose --credential belongs to the cluster.
func DefineChronos(set *flags.Set) Chronos { return jobs.DefineChronos(set) }
