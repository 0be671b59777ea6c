package files

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// onlyOutput shows only files named stdout and stderr.
type onlyOutput struct{ Fixed }

func (onlyOutput) Shows(_ rights.Set, virtual string) bool {
	return path.Base(virtual) == "stdout" || path.Base(virtual) == "stderr"
}

// A link in place of an output file doesn't show a viewer another file. Links to output files work.
func TestLinkInPlaceOfOutput(t *testing.T) {
	sandbox := t.TempDir()
	if err := errors.Join(
		os.MkdirAll(sandbox+"/containers/c", 0o755), os.Mkdir(sandbox+"/tasks", 0o755), os.Symlink(sandbox+"/containers/c", sandbox+"/tasks/web"),
		os.WriteFile(sandbox+"/password", []byte("secret"), 0o644), os.WriteFile(sandbox+"/containers/c/stdout", []byte("output"), 0o644),
		os.Symlink("password", sandbox+"/stderr"), os.Symlink(sandbox+"/password", sandbox+"/containers/c/stderr"),
	); err != nil {
		t.Fatal(err)
	}
	tree := NewTree(onlyOutput{Fixed{"/sandbox": sandbox}}).To(rights.Set{{Action: rights.AccessSandbox.ACL, Rules: []*local.Rights_Rule{{Allowed: false}}, Groups: []string{"/shop"}}})
	for _, link := range []string{"/sandbox/stderr", "/sandbox/tasks/web/stderr"} {
		if data, _, _, err := tree.Read(link, 0, -1); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("%s: got %q, %v", link, data, err)
		}
	}
	if data, _, _, err := tree.Read("/sandbox/tasks/web/stdout", 0, -1); string(data) != "output" {
		t.Errorf("the output of a pod's task: got %q, %v", data, err)
	}
}
