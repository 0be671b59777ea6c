package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// repositoryTests is the package whose tests read all files of the repository.
const repositoryTests = "cmd/lint"

// changes returns these lines, for the differences between a commit and the work tree:
//
//	lint PACKAGE         it has a changed source or test
//	short PACKAGE        its tests depend on a changed file
//	long PACKAGE TEST    the test is new or has changed
func (m *module) changes(base string) ([]string, error) {
	changed, err := gitFiles("diff", "--name-only", "--no-renames", base, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := gitFiles("ls-files", "--others", "--exclude-standard")
	if changed = append(changed, untracked...); err != nil || len(changed) == 0 {
		return nil, err
	}
	var lines []string
	for _, folder := range slices.Sorted(maps.Keys(m.packages)) {
		isCode := func(file string) bool { return m.owner(file) == folder && (m.isSource(file) || isTestFile(file)) }
		if slices.ContainsFunc(changed, isCode) {
			lines = append(lines, "lint ./"+folder)
		}
		if m.testsDependOn(folder, changed) {
			lines = append(lines, "short ./"+folder)
		}
	}
	return append(lines, m.changedTests(base, changed)...), nil
}

func (m *module) testsDependOn(folder string, files []string) bool {
	if len(m.packages[folder].testFiles()) == 0 {
		return false
	}
	if folder == repositoryTests || slices.Contains(files, "go.mod") {
		return true
	}
	mentioned := m.mentions(folder, regexp.MustCompile(""))
	imported := m.dependencies(folder, mentioned.commands)
	return slices.ContainsFunc(files, func(file string) bool {
		if m.owner(file) == folder || mentioned.includes(file) {
			return true
		}
		if path.Ext(file) == ".go" { // Its package may have been deleted.
			return !isTestFile(file) && imported[path.Dir(file)]
		}
		return m.isSource(file) && imported[m.owner(file)]
	})
}

// changedTests doesn't count a test that has only moved.
func (m *module) changedTests(base string, changed []string) []string {
	former, current := map[string]bool{}, map[string]string{} // by the text of a test
	for _, file := range changed {
		if !isTestFile(file) {
			continue
		}
		before, _ := output("git", "show", base+":"+file) // It may be new.
		for _, text := range testsIn(before) {
			former[text] = true
		}
		if now, err := os.ReadFile(file); err == nil && m.packages[path.Dir(file)] != nil {
			for name, text := range testsIn(string(now)) {
				current["long ./"+path.Dir(file)+" "+name] = text
			}
		}
	}
	maps.DeleteFunc(current, func(_, text string) bool { return former[text] })
	return slices.Sorted(maps.Keys(current))
}

// testsIn returns the text of each test in a Go file, by its name.
func testsIn(source string) map[string]string {
	files, tests := token.NewFileSet(), map[string]string{}
	parsed, _ := parser.ParseFile(files, "", source, parser.SkipObjectResolution) // The compiler reports errors.
	for _, declaration := range parsed.Decls {
		if test, ok := declaration.(*ast.FuncDecl); ok && strings.HasPrefix(test.Name.Name, "Test") {
			tests[test.Name.Name] = source[files.Position(test.Pos()).Offset:files.Position(test.End()).Offset]
		}
	}
	delete(tests, "TestMain")
	return tests
}
