package program

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/target"
)

func TestOnlyDeclaredCommandsCountAsReaders(t *testing.T) {
	defer target.OnlyReads.Store(target.OnlyReads.Load())
	root := newRootCommand(nil)
	for path, want := range map[string]bool{
		"plan": true, "apply": false, "quota": true, "quota set": false, "masters": true, "masters remove": false, "app list": true, "app scale": false,
		"batch squeue": true, "batch scancel": false, "files cat": true, "cp": false, "mesos task list": true, "actors": true, "trace record": true,
	} {
		command, rest, err := root.Find(strings.Fields(path))
		if err != nil || len(rest) > 0 {
			t.Fatalf("troupe %s isn't a command", path)
		}
		if err := root.PersistentPreRunE(command, nil); err != nil || target.OnlyReads.Load() != want {
			t.Errorf("troupe %s only reads: got %t, want %t", path, !want, want)
		}
	}
}
