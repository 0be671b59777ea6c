package main

import (
	"encoding/json"
	"path"
	"slices"
	"strings"
)

// module contains the packages by their folders. All paths are relative to the root of the repository.
type module struct {
	path     string // its import path
	packages map[string]*goPackage
}

// goPackage is the output of `go list`.
type goPackage struct {
	ImportPath, Name                   string
	Module                             struct{ Path string }
	Imports, TestImports, XTestImports []string
	GoFiles, TestGoFiles, XTestGoFiles []string
	EmbedFiles                         []string
}

func loadModule() (*module, error) {
	const fields = "ImportPath,Name,Module,Imports,TestImports,XTestImports,GoFiles,TestGoFiles,XTestGoFiles,EmbedFiles"
	listed, err := output("go", "list", "-e", "-json="+fields, "./...")
	if err != nil {
		return nil, err
	}
	m := &module{packages: map[string]*goPackage{}}
	for decoder := json.NewDecoder(strings.NewReader(listed)); decoder.More(); {
		p := &goPackage{}
		if err := decoder.Decode(p); err != nil {
			return nil, err
		}
		m.path = p.Module.Path
		m.packages[m.folder(p.ImportPath)] = p
	}
	return m, nil
}

// folder accepts an import path or a relative one.
func (m *module) folder(name string) string { return path.Clean(strings.TrimPrefix(name, m.path+"/")) }

func (p *goPackage) testFiles() []string { return slices.Concat(p.TestGoFiles, p.XTestGoFiles) }

// owner returns the nearest package above a file; empty if there is none.
func (m *module) owner(file string) string {
	for folder := path.Dir(file); folder != "."; folder = path.Dir(folder) {
		if m.packages[folder] != nil {
			return folder
		}
	}
	return ""
}

// isSource reports whether a file belongs to a package, and not only to its tests or documentation.
func (m *module) isSource(file string) bool {
	folder := m.owner(file)
	if folder == "" {
		return false
	}
	if slices.Contains(m.packages[folder].EmbedFiles, strings.TrimPrefix(file, folder+"/")) {
		return true
	}
	return !isTestFile(file) && !strings.Contains(file, "/testdata/") && path.Ext(file) != ".md"
}

func isTestFile(file string) bool { return strings.HasSuffix(file, "_test.go") }

// dependencies returns the folders of a package, of the imports of its tests, of some commands, and of all that these import.
// The set also has the folders of deleted packages, and the import paths of other modules.
func (m *module) dependencies(folder string, commands []string) map[string]bool {
	p, found := m.packages[folder], map[string]bool{}
	for queue := slices.Concat([]string{folder}, p.TestImports, p.XTestImports, commands); len(queue) > 0; queue = queue[1:] {
		next := m.folder(queue[0])
		if imported := m.packages[next]; imported != nil && !found[next] {
			queue = append(queue, imported.Imports...)
		}
		found[next] = true
	}
	return found
}
