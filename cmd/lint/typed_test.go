package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// pageArgument has the functions of cmd/package that look up a command in the manual, each with the position of the page among its
// arguments. The command follows the page.
var pageArgument = map[string]int{"shown": 1, "inProd": 1, "enter": 0, "await": 0}

// The tests of cmd/package fail if a page lacks a command that they type. Most of them are slow, so this test finds
// these commands in their source.
func TestPagesHaveTheTypedCommands(t *testing.T) {
	pages := map[string]string{}
	for path, text := range manualPages(t) {
		pages[strings.TrimSuffix(filepath.Base(path), ".md")] = strings.Join(strings.Fields(text), " ")
	}
	paths, err := filepath.Glob("../package/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	positions, global := token.NewFileSet(), texts{}
	files := map[*ast.FuncDecl]*ast.File{}
	for _, path := range paths {
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if function, is := declaration.(*ast.FuncDecl); is {
				files[function] = file
			} else {
				ast.Inspect(declaration, global.declare)
			}
		}
	}
	checked := 0
	for function := range files {
		scope := maps.Clone(global)
		if parameters := function.Type.Params.List; len(parameters) > 0 && function.Recv != nil { // A method can pass its command on.
			if names := parameters[len(parameters)-1].Names; len(names) > 0 {
				scope[names[len(names)-1].Name] = global.lastArguments(function.Name.Name, files[function])
			}
		}
		ast.Inspect(function, func(node ast.Node) bool {
			page, command := lookup(node)
			for _, name := range scope.of(page) {
				for _, text := range scope.of(command) {
					if checked++; !strings.Contains(pages[name], text) {
						t.Errorf("%s: %s.md doesn't contain %s", positions.Position(node.Pos()), name, text)
					}
				}
			}
			return scope.declare(node)
		})
	}
	if checked < 150 {
		t.Errorf("found only %d commands; check pageArgument", checked)
	}
}

// lookup returns the arguments of a call in pageArgument, and nil for any other node.
func lookup(node ast.Node) (page, command ast.Expr) {
	call, isCall := node.(*ast.CallExpr)
	if !isCall {
		return nil, nil
	}
	name, _ := call.Fun.(*ast.Ident)
	if method, is := call.Fun.(*ast.SelectorExpr); is {
		name = method.Sel
	}
	position, isLookup := pageArgument[name.String()]
	if !isLookup || len(call.Args) < position+2 {
		return nil, nil
	}
	return call.Args[position], call.Args[position+1]
}

// texts has the possible values of constants, lists of constants, and the variables of loops over such lists.
type texts map[string][]string

// declare adds the names that a node declares. It returns true, so that ast.Inspect continues.
func (known texts) declare(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.ValueSpec:
		for i, value := range node.Values {
			known[node.Names[i].Name] = known.of(value)
		}
	case *ast.RangeStmt:
		if name, is := node.Value.(*ast.Ident); is {
			known[name.Name] = known.of(node.X)
		}
	}
	return true
}

// lastArguments returns the constants that a file passes to a method as its last argument.
func (known texts) lastArguments(method string, file *ast.File) (values []string) {
	for node := range ast.Preorder(file) {
		if call, is := node.(*ast.CallExpr); is && len(call.Args) > 0 {
			if selected, is := call.Fun.(*ast.SelectorExpr); is && selected.Sel.Name == method {
				values = slices.Concat(values, known.of(call.Args[len(call.Args)-1]))
			}
		}
	}
	return values
}

// of returns the possible values of an expression, or none if they aren't constant.
func (known texts) of(expression ast.Expr) (values []string) {
	switch expression := expression.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(expression.Value); err == nil {
			return []string{text}
		}
	case *ast.Ident:
		return known[expression.Name]
	case *ast.KeyValueExpr:
		return known.of(expression.Value)
	case *ast.CompositeLit:
		for _, element := range expression.Elts {
			values = slices.Concat(values, known.of(element))
		}
	}
	return values
}
