package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
)

const (
	maxColumns  = 140
	maxOperands = 4
	tabColumns  = 4
)

// finding is a line or a condition that is too dense.
type finding struct {
	file    string
	line    int
	problem string
	code    string // without white space, so that it stays the same if it is indented or wrapped differently
}

// find ignores generated files and test data. The compiler reports syntax errors.
func find(name string, source []byte) []finding {
	if len(source) == 0 || strings.Contains("/"+name, "/testdata/") {
		return nil
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil || ast.IsGenerated(file) {
		return nil
	}
	var found []finding
	add := func(line int, code []byte, problem string) {
		found = append(found, finding{name, line, problem, strings.Join(strings.Fields(string(code)), "")})
	}
	offset := files.File(file.Pos()).Offset
	inString := make([]bool, len(source))
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			for i := offset(literal.Pos()); i < offset(literal.End()); i++ {
				inString[i] = true
			}
		}
		parts := operands(node)
		if len(parts) > maxOperands {
			problem := fmt.Sprintf("condition has %d operands, over the limit of %d; give some of them a name", len(parts), maxOperands)
			add(files.Position(node.Pos()).Line, source[offset(node.Pos()):offset(node.End())], problem)
		}
		for _, part := range parts {
			ast.Inspect(part, visit)
		}
		return parts == nil
	}
	ast.Inspect(file, visit)

	line, start, columns := 1, 0, 0
	for i, character := range string(source) {
		switch {
		case character == '\n':
			if columns > maxColumns {
				add(line, source[start:i], fmt.Sprintf("line has %d columns without its strings, over the limit of %d", columns, maxColumns))
			}
			line, start, columns = line+1, i+1, 0
		case inString[i]:
		case character == '\t':
			columns += tabColumns
		default:
			columns++
		}
	}
	return found
}

// operands returns the expressions that && and || join, also within parentheses; nil if the node is no such condition.
func operands(node ast.Node) []ast.Expr {
	condition, ok := node.(*ast.BinaryExpr)
	if !ok || condition.Op != token.LAND && condition.Op != token.LOR {
		return nil
	}
	var parts []ast.Expr
	for _, side := range []ast.Expr{condition.X, condition.Y} {
		if inner := operands(ast.Unparen(side)); inner != nil {
			parts = append(parts, inner...)
		} else {
			parts = append(parts, side)
		}
	}
	return parts
}
