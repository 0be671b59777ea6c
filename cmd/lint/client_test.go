package main

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/troupe-project/troupe/cmd/lint/internal/imports"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The client for macOS and Windows has no type errors and contains no daemon. Checking the source takes a fraction of
// the time of a build, which would compile the standard library and all dependencies for each system.
func TestClientCompiles(t *testing.T) {
	hosttest.Slow(t, "release")
	for _, system := range []string{"darwin", "windows"} {
		t.Run(system, func(t *testing.T) {
			loaded, err := packages.Load(&packages.Config{
				Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedSyntax,
				Env:  append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
			}, "../troupe")
			if err != nil {
				t.Fatal(err)
			}
			hasCommands := false
			for one := range packages.Postorder(loaded) {
				hasCommands = hasCommands || strings.HasSuffix(one.PkgPath, "cmd/troupe/internal/commands/app")
				for _, err := range one.Errors {
					t.Error(err)
				}
				for path := range one.Imports {
					if imports.DaemonSide(path) && !imports.DaemonSide(one.PkgPath) {
						t.Errorf("%s imports %s, which belongs to the daemons", one.PkgPath, path)
					}
				}
			}
			if !hasCommands {
				t.Error("the client commands were not checked")
			}
		})
	}
}
