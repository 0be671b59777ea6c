package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// mentions is what some tests of a package refer to, directly or through other declarations of the package.
type mentions struct {
	declaring map[string]bool // the files with those declarations
	patterns  map[string]bool // of files and folders, for path.Match
	commands  []string        // folders of main packages
}

// declaration is a top-level function, type, variable or constant.
type declaration struct {
	file string
	node ast.Node
}

// manual is the folder of the documentation. Tests that have its path select their pages with other strings: "start", "guide/start.md"
// or "*/*.md".
const manual = "docs"

// mentions follows identifiers from the selected tests. It compares only their names, so it may find too much.
func (m *module) mentions(folder string, selected *regexp.Regexp) mentions {
	testName, pathLike := regexp.MustCompile(`^(Test|Example|Fuzz)`), regexp.MustCompile(`^[\w./*-]*\w[\w./*-]*$`)
	declared := m.declarations(folder)
	queue := []string{"TestMain", "init", "_"}
	for name := range declared {
		if testName.MatchString(name) && selected.MatchString(name) {
			queue = append(queue, name)
		}
	}
	found := mentions{declaring: map[string]bool{}, patterns: map[string]bool{}}
	var texts []string
	for ; len(queue) > 0; queue = queue[1:] {
		for _, d := range declared[queue[0]] {
			found.declaring[d.file] = true
			for node := range ast.Preorder(d.node) {
				switch node := node.(type) {
				case *ast.Ident:
					queue = append(queue, node.Name)
				case *ast.BasicLit:
					if text, _ := strconv.Unquote(node.Value); pathLike.MatchString(text) {
						texts = append(texts, text)
					}
				}
			}
		}
		delete(declared, queue[0])
	}
	for _, text := range texts {
		found.add(m, folder, text)
	}
	if found.patterns[manual] {
		delete(found.patterns, manual)
		for _, text := range texts {
			found.patterns[path.Join(manual, text)] = true
			found.patterns[path.Join(manual, "*", text+".md")] = true
		}
	}
	return found
}

// declarations returns those of a package and its tests by their names. An exported method is also listed under its type, because
// other packages call it through interfaces.
func (m *module) declarations(folder string) map[string][]declaration {
	p, declared := m.packages[folder], map[string][]declaration{}
	for _, name := range slices.Concat(p.GoFiles, p.testFiles()) {
		file := path.Join(folder, name)
		parsed, _ := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution) // The compiler reports errors.
		if parsed == nil {
			continue
		}
		ast.Inspect(parsed, func(node ast.Node) bool {
			names := declaredNames(node)
			for _, name := range names {
				declared[name.Name] = append(declared[name.Name], declaration{file, node})
			}
			return len(names) == 0
		})
	}
	return declared
}

func declaredNames(node ast.Node) []*ast.Ident {
	switch node := node.(type) {
	case *ast.ValueSpec:
		return node.Names
	case *ast.TypeSpec:
		return []*ast.Ident{node.Name}
	case *ast.FuncDecl:
		names := []*ast.Ident{node.Name}
		if node.Recv != nil && node.Name.IsExported() {
			for part := range ast.Preorder(node.Recv) {
				if name, ok := part.(*ast.Ident); ok {
					names = append(names, name)
				}
			}
		}
		return names
	}
	return nil
}

// add takes a string for a path, or the beginning of one, that is relative to the package or to the root.
func (found *mentions) add(m *module, folder, text string) {
	name, leadsUp := path.Clean(strings.TrimLeft(text, "./")), strings.HasPrefix(text, "../")
	if leadsUp {
		name = path.Join(folder, text)
	} else if !strings.Contains(name, "/") && path.Ext(name) != ".md" { // a word, or a route such as /actors
		return
	}
	switch p := m.packages[name]; {
	case p != nil && p.Name == "main":
		found.commands = append(found.commands, name)
	case strings.HasSuffix(name, "-"):
		found.patterns[name+"*"] = true
	case p == nil || leadsUp: // Other strings with the folder of a package are parts of import paths.
		found.patterns[name] = true
	}
}

// includes reports whether a file, or a folder above it, is mentioned.
func (found mentions) includes(file string) bool {
	for ; file != "."; file = path.Dir(file) {
		for pattern := range found.patterns {
			if matches, _ := path.Match(pattern, file); matches {
				return true
			}
		}
	}
	return false
}
