package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/version"
)

// Version is the compatible version of Mesos. Frameworks and tools read it and adapt to it.
const Version = "1.12.0"

// The linker sets these for a release (cmd/package), which is built outside of the repository.
var releaseCommit, releaseTime string

// Build returns the build information that the Go toolchain has embedded in this binary.
func Build() state.Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return state.Build{Version: Version}
	}
	if releaseCommit != "" {
		info.Settings = append(info.Settings, debug.BuildSetting{Key: "vcs.revision", Value: releaseCommit}, debug.BuildSetting{Key: "vcs.time", Value: releaseTime})
	}
	return describeBuild(info)
}

func describeBuild(info *debug.BuildInfo) state.Build {
	b := state.Build{Version: Version}
	stamped := func(at time.Time) {
		b.Time = float64(at.Unix())
		b.Date = at.UTC().Format(time.DateTime)
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			b.GitSHA = setting.Value
		case "vcs.time":
			if at, err := time.Parse(time.RFC3339, setting.Value); err == nil {
				stamped(at)
			}
		}
	}
	if b.GitSHA != "" {
		return b
	}
	// `go install MODULE@VERSION` has no repository, so only a tag, or a version with time and commit, is known.
	made := regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})(\+.*)?$`).FindStringSubmatch(info.Main.Version)
	if made == nil {
		if strings.HasPrefix(info.Main.Version, "v") {
			b.GitTag = info.Main.Version
		}
		return b
	}
	b.GitSHA = made[2]
	if at, err := time.Parse("20060102150405", made[1]); err == nil {
		stamped(at)
	}
	return b
}

// PrintVersion prints the version of this program. Scripts read the first line, so the number has its own.
func PrintVersion(command *cobra.Command) error {
	b := Build()
	_, err := fmt.Fprintf(command.OutOrStdout(), "troupe, compatible with Mesos %s (commit %s, %s)\nversion %s\n",
		b.Version, cmp.Or(b.GitSHA, b.GitTag, "unknown"), runtime.Version(), version.Number)
	return err
}

// DefineVersionFlag defines --version as in Mesos' daemons.
func DefineVersionFlag(set *flags.Set) *bool {
	return set.Bool("version", false, "print the version and exit")
}

// PrintMesosVersion prints the version in the format of `mesos-master --version`, for scripts.
func PrintMesosVersion(command *cobra.Command) error {
	_, err := fmt.Fprintln(command.OutOrStdout(), "mesos", Version)
	return err
}
