// Command apidiff fails if a program that compiles with the last release may not compile with the working tree, or if
// the packages of the commands export more than in that release.
//
//	go run ./cmd/internal/promise/apidiff           # compare with the baseline, ../released/api.gz
//	go run ./cmd/internal/promise/apidiff --record  # replace the baseline
//
// If a later golang.org/x/tools can't read the baseline, record it again: --tree selects a checkout of the release.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"github.com/troupe-project/troupe/cmd/internal/promise"
	"github.com/troupe-project/troupe/messages/pattern"
)

const module = "github.com/troupe-project/troupe/"

func main() {
	record := flag.Bool("record", false, "store the API as the released one")
	tree := flag.String("tree", ".", "directory with the source code")
	flag.Parse()
	if err := run(*tree, *record); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(tree string, record bool) error {
	path, err := promise.Path("api.gz")
	if err != nil {
		return err
	}
	current, err := load(tree)
	if err != nil {
		return err
	}
	if record {
		return writeBaseline(path, current)
	}
	released, err := readBaseline(path)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if added := additions(released, current); len(added) > 0 {
		err = fmt.Errorf("the API of the commands must not grow; unexport these names, or move them to %sinternal:\n  %s", commands, strings.Join(added, "\n  "))
	}
	return errors.Join(err, promise.Verify("api", incompatible(released, current)))
}

// commands is the folder whose packages are importable only because they were released.
const commands = "cmd/troupe/"

// additions returns the new exports of the packages in commands.
func additions(released, current []*types.Package) (names []string) {
	for _, old := range released {
		name := strings.TrimPrefix(old.Path(), module)
		now := find(current, old.Path())
		if now == nil || !strings.HasPrefix(name, commands) {
			continue
		}
		for _, change := range apidiff.Changes(old, now).Changes {
			if added, isNew := strings.CutSuffix(change.Message, ": added"); isNew {
				names = append(names, name+"."+added)
			}
		}
	}
	slices.Sort(names)
	return names
}

// find returns the package with a path, or nil.
func find(all []*types.Package, path string) *types.Package {
	if i := slices.IndexFunc(all, func(p *types.Package) bool { return p.Path() == path }); i >= 0 {
		return all[i]
	}
	return nil
}

// incompatible describes the changes that can break a program.
func incompatible(released, current []*types.Package) (changes []string) {
	for _, old := range released {
		name, now := strings.TrimPrefix(old.Path(), module), find(current, old.Path())
		if now == nil {
			changes = append(changes, name+": removed")
			continue
		}
		for _, change := range apidiff.Changes(old, now).Changes {
			isNewVersion := strings.HasPrefix(name+"."+change.Message, "messages/version.Number: value changed")
			if !change.Compatible && !isNewVersion && !isAliased(change.Message, now, current) {
				changes = append(changes, name+"."+strings.ReplaceAll(change.Message, module, ""))
			}
		}
	}
	return changes
}

var (
	changedType = pattern.Of(`: changed from (.*) to (.*)$`)
	typeName    = pattern.Of(`[\w./-]*\w`)
)

// isAliased reports whether a message about a package only describes that a type was moved or renamed, and left an alias.
// apidiff doesn't follow aliases from one package to another.
func isAliased(message string, about *types.Package, current []*types.Package) bool {
	resolve := func(name string) string {
		owner := about
		if dot := strings.LastIndex(name, "."); dot >= 0 {
			if owner = find(current, name[:dot]); owner == nil {
				return name
			}
		}
		if declared, ok := owner.Scope().Lookup(name[strings.LastIndex(name, ".")+1:]).(*types.TypeName); ok {
			if named, ok := types.Unalias(declared.Type()).(*types.Named); ok {
				return named.Obj().Pkg().Path() + "." + named.Obj().Name()
			}
		}
		return name
	}
	match := changedType().FindStringSubmatch(message)
	return match != nil && typeName().ReplaceAllStringFunc(match[1], resolve) == typeName().ReplaceAllStringFunc(match[2], resolve)
}

// load returns the importable packages of a tree as they are on Linux. It compiles nothing.
func load(tree string) (importable []*types.Package, err error) {
	all, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedTypes | packages.NeedSyntax | packages.NeedImports | packages.NeedDeps,
		Dir:  tree, ParseFile: parseDeclarations,
		Env: append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0"),
	}, "./...")
	if err != nil {
		return nil, err
	}
	for _, p := range all {
		for _, problem := range p.Errors {
			if problem.Kind != packages.TypeError { // Without function bodies, imports are unused.
				err = errors.Join(err, problem)
			}
		}
		if len(p.Syntax) > 0 && p.Name != "main" && !strings.Contains(p.PkgPath+"/", "/internal/") {
			importable = append(importable, p.Types)
		}
	}
	return importable, err
}

// parseDeclarations omits the bodies of functions, which take most of the time of type checking.
func parseDeclarations(files *token.FileSet, name string, source []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
	return file, nil
}
