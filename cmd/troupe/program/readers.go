package program

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// readers are the commands that use a cluster without changing it. All others refuse to run if TROUPE_LOGIN and the current context name
// different clusters.
var readers = []string{
	"access list", "access whoami", "agents", "alert history", "alert list", "app list", "app logs", "app show", "app versions", "backup",
	"batch fetch", "batch list", "batch logs", "batch sacct", "batch show", "batch sinfo", "batch squeue", "batch wait", "cat", "events", "export",
	"files cat", "files get", "files ls", "flags", "frameworks", "host list", "image list", "job history", "job list", "job logs", "logs",
	"maintenance", "masters", "offers", "plan", "ps", "quota", "resolve", "roles", "secret list", "snapshot list", "tail", "tasks", "token list",
	"top", "trouble", "version", "volume list", "weights", "why",
}

func onlyReads(command *cobra.Command) bool {
	return slices.Contains(readers, strings.TrimPrefix(command.CommandPath(), "troupe "))
}
