package daemon

import (
	"cmp"
	"embed"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/internal/flags"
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

// safeDefaults has a file for each daemon with the defaults that differ from those of the original program.
//
//go:embed defaults
var safeDefaults embed.FS

// useSafeDefaults changes the defaults of a daemon's flags, unless this program has the name of the original.
func useSafeDefaults(set *flags.Set, daemon string) {
	if hasOriginalName() {
		return
	}
	name := "defaults/" + daemon + ".yaml"
	content, _ := safeDefaults.ReadFile(name) // TestSafeDefaults checks the files.
	settings := configfile.Parse(name, map[string]string{name: string(content)}).Own
	for _, setting := range settings {
		set.SetDefault(setting.Flag, settings.Get(setting.Flag))
	}
}
