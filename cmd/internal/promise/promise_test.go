package promise

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

type failure struct {
	testing.TB
	text string
}

func (f *failure) Errorf(format string, args ...any) { f.text = fmt.Sprintf(format, args...) }

func TestMissingLineFails(t *testing.T) {
	f := &failure{TB: t}
	Check(f, "commands", []string{"troupe agent", "troupe new"})
	if !strings.Contains(f.text, "\ntroupe agent --port=5051\n") || strings.Contains(f.text, "\ntroupe agent\n") {
		t.Errorf("got %.500s", f.text)
	}
}

// The examples of the last release and their tests compile.
func TestReleasedExamples(t *testing.T) {
	hosttest.Long(t)
	folders, err := filepath.Glob("testdata/*")
	if err != nil || len(folders) == 0 {
		t.Fatalf("%d examples, %v", len(folders), err)
	}
	compile := exec.Command("go", "list", "-export", "-test")
	for _, folder := range folders {
		compile.Args = append(compile.Args, "./"+folder)
	}
	if output, err := compile.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}
