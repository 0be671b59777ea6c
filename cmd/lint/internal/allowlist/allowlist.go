// Package allowlist implements rules that admit certain functions only in listed files.
package allowlist

import (
	"go/ast"
	"go/types"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Module is the prefix of this repository's packages.
const Module = "github.com/troupe-project/troupe/"

// Rule restricts functions and constants. It doesn't apply to tests and their helper packages.
type Rule struct {
	// Folder contains the file allowed.go, which defines Allowed.
	Folder string
	// Allowed contains the reasons by the paths of files.
	Allowed map[string]string
	// Checked and Exempt contain folders, with a final slash.
	Checked, Exempt []string
	// Restricted contains prefixes of full names, such as "net.Dial" or "(*net.Dialer).Dial".
	Restricted []string
	// Violation follows the restricted name in a report, and Stale the path of a file that needs no entry.
	Violation, Stale string
}

// Check reports uses in files that are not listed, and entries of the list that have become unnecessary.
func (r Rule) Check(pass *analysis.Pass) {
	folder := strings.TrimPrefix(pass.Pkg.Path(), Module)
	if folder == r.Folder {
		r.reportMissingFiles(pass)
	}
	if strings.Contains(folder+"/", "test/") || !hasPrefix(folder+"/", r.Checked) || hasPrefix(folder+"/", r.Exempt) {
		return
	}
	for _, file := range pass.Files {
		name := path.Join(folder, filepath.Base(pass.Fset.File(file.Pos()).Name()))
		switch use := r.firstUse(pass, file); {
		case strings.HasSuffix(name, "_test.go"):
		case use != nil && r.Allowed[name] == "":
			pass.Reportf(use.Pos(), "%s %s, add %s with its reason to %s/allowed.go", use.Name, r.Violation, name, r.Folder)
		case use == nil && r.Allowed[name] != "":
			pass.Reportf(file.Package, "%s %s: remove it from %s/allowed.go", name, r.Stale, r.Folder)
		}
	}
}

func hasPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// firstUse returns the first restricted name in a file, or nil.
func (r Rule) firstUse(pass *analysis.Pass, file *ast.File) *ast.Ident {
	for node := range ast.Preorder(file) {
		name, _ := node.(*ast.Ident)
		switch used := pass.TypesInfo.Uses[name].(type) {
		case *types.Func:
			if hasPrefix(used.FullName(), r.Restricted) {
				return name
			}
		case *types.Const:
			if used.Pkg() != nil && hasPrefix(used.Pkg().Path()+"."+used.Name(), r.Restricted) {
				return name
			}
		}
	}
	return nil
}

// reportMissingFiles runs in the pass of the rule's package, because a removed package has none.
func (r Rule) reportMissingFiles(pass *analysis.Pass) {
	at := pass.Files[0].Package
	repository := strings.TrimSuffix(filepath.Dir(pass.Fset.File(at).Name()), filepath.FromSlash(r.Folder))
	for _, name := range slices.Sorted(maps.Keys(r.Allowed)) {
		if _, err := os.Stat(filepath.Join(repository, name)); err != nil {
			pass.Reportf(at, "%s doesn't exist: correct or remove its entry in %s/allowed.go", name, r.Folder)
		}
	}
}
