// Package apps provides the commands that use Marathon's API to programs that import them. It is not meant for use outside
// Troupe. The implementation is in cmd/troupe/internal/apps and cmd/troupe/internal/volumes.
package apps

import (
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/volumes"
)

type (
	// Change is a deployment in progress.
	Change = apps.Change
	// Declared changes apps and pods to complete definitions.
	Declared = apps.Declared
	// Definition is an app or a pod, in the format of Marathon's API.
	Definition = apps.Definition
	// Existing contains the apps, pods and groups of a Marathon.
	Existing = apps.Existing
	// Invalid is a mistake in one of the definitions.
	Invalid = apps.Invalid
	// Marathons finds the Marathon instances of a cluster.
	Marathons = apps.Marathons
	// PlannedService is the effect of a definition on an app or a pod.
	PlannedService = apps.PlannedService
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return append(apps.Commands(), volumes.NewCommand()) }

// NewImportCommand returns the command `troupe marathon import`.
func NewImportCommand() *cobra.Command { return apps.NewImportCommand() }

// DefineDeclared defines the flags for the connection to Marathon.
func DefineDeclared(set *flags.Set, cluster *cli.Cluster) Declared {
	return apps.DefineDeclared(set, cluster)
}

// DefineMarathons defines the flag of a command that queries Marathon only if the cluster lacks the information.
func DefineMarathons(set *flags.Set) Marathons { return apps.DefineMarathons(set) }

// IsStatus reports whether a field of an app describes its status.
func IsStatus(name string) bool { return apps.IsStatus(name) }
