package daemon

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// calledAsVariable passes the name of a program of Mesos from the init wrapper to the daemon that replaces it.
const calledAsVariable = "TROUPE_CALLED_AS"

var calledAs = sync.OnceValue(func() string {
	defer os.Unsetenv(calledAsVariable) // Tasks must not inherit it.
	return os.Getenv(calledAsVariable)
})

// hasOriginalName reports whether this program was called by the name of one that it replaces. It then keeps that program's defaults.
func hasOriginalName() bool {
	name := cmp.Or(calledAs(), filepath.Base(os.Args[0]))
	return strings.HasPrefix(name, "mesos") || slices.Contains([]string{"marathon", "chronos", "marathon-lb", "marathon_lb.py"}, name)
}
