package cli

import (
	"runtime/debug"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/state"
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
