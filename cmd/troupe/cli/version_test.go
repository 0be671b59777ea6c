package cli

import (
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/messages/version"
)

// The build information is available for all methods of installation.
func TestDescribeBuild(t *testing.T) {
	const revision = "7c340a3e0f0d4c58b3a17a8a3f7f7f5e0c2d1b0a"
	stamped := []debug.BuildSetting{{Key: "vcs.revision", Value: revision}, {Key: "vcs.time", Value: "2026-12-20T03:04:05Z"}}
	at := state.Build{Version: Version, Date: "2026-12-20 03:04:05", Time: 1797735845}
	for _, test := range []struct {
		name, module string
		settings     []debug.BuildSetting
		sha, tag     string
		dated        bool
	}{
		{"in a repository", "(devel)", stamped, revision, "", true},
		{"installed by its commit", "v0.0.0-20261220030405-7c340a3e0f0d", nil, "7c340a3e0f0d", "", true},
		{"installed by its commit, after a tag", "v1.2.4-0.20261220030405-7c340a3e0f0d", nil, "7c340a3e0f0d", "", true},
		{"installed by a tag", "v1.2.3", nil, "", "v1.2.3", false},
		{"without a repository", "(devel)", nil, "", "", false},
	} {
		want := state.Build{Version: Version}
		if test.dated {
			want = at
		}
		want.GitSHA, want.GitTag = test.sha, test.tag
		got := describeBuild(&debug.BuildInfo{Main: debug.Module{Version: test.module}, Settings: test.settings})
		if got != want {
			t.Errorf("%s: got %+v, want %+v", test.name, got, want)
		}
	}
}

// The first line keeps the format that scripts read.
func TestVersionCommand(t *testing.T) {
	number := regexp.QuoteMeta(version.Number)
	for flag, want := range map[string]string{
		"--short=false": `^troupe, compatible with Mesos 1\.12\.0 \(commit \w+, go[^)]+\)\nversion ` + number + `\n$`,
		"--short":       `^` + number + `\n$`,
	} {
		var out strings.Builder
		command := NewVersionCommand()
		command.SetOut(&out)
		command.SetArgs([]string{flag})
		if err := command.Execute(); err != nil || !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("%s: got %q and %v, want %s", flag, &out, err, want)
		}
	}
}
