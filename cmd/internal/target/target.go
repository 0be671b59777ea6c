// Package target records which cluster the command of this process works on, so that its plans and questions can name that cluster.
// Package cli calls Select when it has chosen a cluster, or the address of a service.
package target

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"
)

// Cluster is the kind of target that a command finds by its masters. The other kinds are the names of services.
const Cluster = "cluster"

var (
	// OnlyReads is true if the command changes no cluster.
	OnlyReads atomic.Bool
	// FromUserSettings is true if a context or a login has selected the cluster, instead of an address or a file of this host.
	FromUserSettings atomic.Bool
)

const readerKey = "reader"

// Reader declares that a command uses a cluster without changing it. This doesn't include its subcommands. All other commands refuse to
// run if TROUPE_LOGIN and the current context name different clusters.
func Reader(command *cobra.Command) *cobra.Command {
	if command.Annotations == nil {
		command.Annotations = map[string]string{}
	}
	command.Annotations[readerKey] = "true"
	return command
}

// IsReader reports whether a command was passed to Reader.
func IsReader(command *cobra.Command) bool { return command.Annotations[readerKey] != "" }

var (
	mu sync.Mutex
	// lines describes the target of each kind.
	lines    = map[string]string{}
	listener io.Writer
)

// Select records the printable name of a target.
func Select(kind, name string) {
	mu.Lock()
	defer mu.Unlock()
	line := kind + ": " + name + "\n"
	if listener != nil && lines[kind] != line {
		fmt.Fprint(listener, line)
	}
	lines[kind] = line
}

// Name returns the name of a target, or an empty string.
func Name(kind string) string {
	mu.Lock()
	defer mu.Unlock()
	return strings.TrimSpace(strings.TrimPrefix(lines[kind], kind+":"))
}

// Announce prints each target when the command selects it, until stop is called.
func Announce(out io.Writer) (stop func()) {
	set := func(out io.Writer) {
		mu.Lock()
		defer mu.Unlock()
		listener = out
		clear(lines)
	}
	set(out)
	return func() { set(nil) }
}

// Describe returns a line for each target, such as "cluster: production".
func Describe() (text string) {
	mu.Lock()
	defer mu.Unlock()
	for _, line := range slices.Sorted(maps.Values(lines)) {
		text += line
	}
	return text
}
