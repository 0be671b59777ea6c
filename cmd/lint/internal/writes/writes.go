// Package writes checks that daemons and commands write files with messages/durable, except in the files of a list. A missing sync
// shows only after a power cut.
package writes

import (
	"golang.org/x/tools/go/analysis"

	"github.com/troupe-project/troupe/cmd/lint/internal/allowlist"
)

// Analyzer reports writes in files that are not listed, and entries of the list that have become unnecessary.
var Analyzer = &analysis.Analyzer{
	Name: "writes",
	Doc:  "reports files that write without package durable and are not listed with a reason",
	Run:  run,
}

// restricted returns the prefixes of the functions and flags that create, replace or extend a file.
func restricted() []string {
	const host = allowlist.Module + "isolation/host."
	names := []string{allowlist.Module + "messages/text.ReplaceFile", host + "Write", host + "Replace"}
	for _, owner := range []string{"os", "(*os.Root)", "io/ioutil", "syscall", "golang.org/x/sys/unix"} {
		for _, name := range []string{"WriteFile", "Creat", "CopyFS", "Rename", "Link", "Symlink", "O_CREAT", "O_TRUNC", "O_APPEND"} {
			names = append(names, owner+"."+name)
		}
	}
	return names
}

func run(pass *analysis.Pass) (any, error) {
	allowlist.Rule{
		Folder: "cmd/lint/internal/writes", Allowed: allowed, Restricted: restricted(),
		Checked: []string{"actors/", "cluster/", "cmd/", "isolation/", "messages/"},
		Exempt: []string{
			"messages/durable/",
			// Tools for development.
			"cluster/zookeeper/zkserver/", "cmd/chaos/", "cmd/e2e/", "cmd/examples/", "cmd/internal/promise/", "cmd/lint/", "cmd/package/",
			"messages/generate/",
		},
		Violation: "makes a change that a power cut can undo: use messages/durable; if the file may be lost",
		Stale:     "writes no file by itself any more",
	}.Check(pass)
	return nil, nil
}
