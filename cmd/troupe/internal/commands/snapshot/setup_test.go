package snapshot

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/snapshots"
)

func TestSetupWarnsOfUnlistedSnapshots(t *testing.T) {
	before := &snapshots.Status{Settings: &snapshots.Settings{Repository: "/old"}, Snapshots: []*snapshots.Snapshot{{Key: "a"}, {Key: "b"}}}
	moved := &snapshots.Settings{Repository: "/new"}
	for name, test := range map[string]struct {
		after *snapshots.Status
		want  string
	}{
		"unchanged": {before, ""},
		"copied":    {&snapshots.Status{Settings: moved, Snapshots: before.Snapshots}, ""},
		"new":       {&snapshots.Status{Settings: moved}, "the snapshots in /old are no longer listed"},
		"unmounted": {&snapshots.Status{Settings: before.Settings}, "2 of the snapshots in /old have disappeared"},
	} {
		var out strings.Builder
		if warnOfUnlisted(&out, before, test.after); !strings.Contains(out.String(), test.want) || test.want == "" && out.Len() > 0 {
			t.Errorf("%s: the output is %q, want %q", name, &out, test.want)
		}
	}
}

func TestCommentsInEnvFile(t *testing.T) {
	file, target := filepath.Join(t.TempDir(), "s3.env"), &snapshots.Target{}
	const lines = `# the bucket
A=key # of the shop
export B="a # b" # "quoted"
C='c'
D=a#b$c\n
E= # empty`
	if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := readCredentials(target, file, "", ""); err != nil || strings.Join(target.Environment, "|") != `A=key|B=a # b|C=c|D=a#b$c\n|E=` {
		t.Errorf("got %q, %v", target.Environment, err)
	}
}
