// Package masterlog separates the operator's commands from the log of a stopped master, which only exists on Linux.
// The commands find the implementation, package disk, in their context.
package masterlog

import (
	"context"
	"errors"
	"io"

	"github.com/troupe-project/troupe/cluster/statestore"
)

// Access reads and replaces the log in the work directory of a stopped master with a built-in quorum.
type Access interface {
	// Backup returns the contents of the log.
	Backup(workDir string) (statestore.Backup, error)
	// Restore creates a log from a backup.
	Restore(workDir string, backup statestore.Backup, force bool) error
	// Recover describes the log on out and, unless dryRun is set, turns it into that of a new cluster.
	Recover(out io.Writer, workDir string, dryRun bool) error
}

type key struct{}

// With returns a context in which From finds access.
func With(ctx context.Context, access Access) context.Context {
	return context.WithValue(ctx, key{}, access)
}

// From returns the access to logs, or an error if this program has none.
func From(ctx context.Context) (Access, error) {
	access, ok := ctx.Value(key{}).(Access)
	if !ok {
		return nil, errors.New("access to the log of a master needs troupe for Linux; run this command on the master's host")
	}
	return access, nil
}
