package purity

import (
	"fmt"
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// Programs applies the rules to the actors of users, which share their packages with main functions and adapters. It checks each
// function with a parameter of one of contextTypes, and the functions of the module that these use. It doesn't follow calls
// through interfaces.
var Programs = &analysis.Analyzer{
	Name:      "determinism",
	Doc:       "reports clocks, random numbers, goroutines, I/O and unordered map iterations in actors, schedulers and executors",
	Run:       runPrograms,
	FactTypes: []analysis.Fact{new(impure)},
}

const troupe = "github.com/troupe-project/troupe"

var contextTypes = []string{
	troupe + "/actors.Context", "*" + troupe + "/actors/framework.Session", "*" + troupe + "/actors/executor/custom.Session",
}

// impure marks a function without a context that actors must not use. Reason is its first violation.
type impure struct{ Reason string }

func (*impure) AFact() {}

// function is a declared function, or a literal that is a turn of an actor.
type function struct {
	isTurn     bool
	violations []analysis.Diagnostic
	uses       []*types.Func
}

// program contains the functions of a package.
type program struct {
	pass     *analysis.Pass
	declared map[*types.Func]*function
	turns    []*function
}

func runPrograms(pass *analysis.Pass) (any, error) {
	if !isOwnCode(pass) {
		return nil, nil
	}
	p := &program{pass: pass, declared: map[*types.Func]*function{}}
	for _, file := range pass.Files {
		if !ast.IsGenerated(file) && !strings.HasSuffix(pass.Fset.Position(file.Pos()).Filename, "_test.go") {
			p.addFile(file)
		}
	}
	reported := map[*function]bool{}
	for _, turn := range p.turns {
		p.visit(turn, reported, pass.Report)
	}
	for object, f := range p.declared {
		if object.Exported() && !reported[f] {
			p.export(object, f)
		}
	}
	return nil, nil
}

// isOwnCode excludes dependencies, and the runtimes of Troupe.
func isOwnCode(pass *analysis.Pass) bool {
	switch module := pass.Module; {
	case module == nil || module.Version != "" || slices.Contains([]string{"", "std", "cmd"}, module.Path):
		return false
	case module.Path == troupe:
		return strings.HasPrefix(pass.Pkg.Path(), troupe+"/cmd/examples")
	}
	return true
}

func (p *program) addFile(file *ast.File) {
	waived := waivedLines(p.pass, file)
	for _, declaration := range file.Decls {
		f := &function{}
		if declared, ok := declaration.(*ast.FuncDecl); ok {
			p.declared[p.pass.TypesInfo.Defs[declared.Name].(*types.Func)] = f
			p.markTurn(f, declared.Type)
		}
		p.scan(f, declaration, waived)
	}
}

func (p *program) markTurn(f *function, signature *ast.FuncType) {
	f.isTurn = slices.ContainsFunc(signature.Params.List, func(parameter *ast.Field) bool {
		return slices.Contains(contextTypes, types.Unalias(p.pass.TypesInfo.TypeOf(parameter.Type)).String())
	})
	if f.isTurn {
		p.turns = append(p.turns, f)
	}
}

// scan collects the violations in a function, and the functions that it uses.
func (p *program) scan(f *function, root ast.Node, waived map[int]bool) {
	collector := *p.pass
	collector.Report = func(violation analysis.Diagnostic) { f.violations = append(f.violations, violation) }
	ast.Inspect(root, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncLit:
			if inner := (&function{}); !f.isTurn {
				if p.markTurn(inner, node.Type); inner.isTurn {
					p.scan(inner, node.Body, waived)
					return false
				}
			}
		case *ast.SendStmt:
			collector.Reportf(node.Pos(), "an actor must not send to a channel: send a message")
		case *ast.Ident:
			if used, ok := p.pass.TypesInfo.Uses[node].(*types.Func); ok && used.Pkg() != nil {
				f.uses = append(f.uses, used.Origin())
				p.checkUse(&collector, node, used.Origin())
			}
		}
		checkNode(&collector, node, waived)
		return true
	})
}

// harmless contains functions of forbidden packages whose results depend only on their arguments.
var harmless = []string{
	"net.JoinHostPort", "net.SplitHostPort", "net.ParseIP", "net.ParseCIDR", "net/http.StatusText", "os.IsNotExist", "os.IsExist",
}

func (p *program) checkUse(collector *analysis.Pass, at *ast.Ident, used *types.Func) {
	var fact impure
	if used.Pkg() != p.pass.Pkg && p.pass.ImportObjectFact(used, &fact) {
		collector.Reportf(at.Pos(), "an actor must not call %s.%s, because of %s", used.Pkg().Name(), used.Name(), fact.Reason)
		return
	}
	instead, forbidden := forbiddenImports[used.Pkg().Path()]
	if receiver := used.Signature().Recv(); receiver != nil {
		_, isPointer := receiver.Type().(*types.Pointer)
		forbidden = forbidden && (isPointer || types.IsInterface(receiver.Type())) // Values such as net.IP are only data.
	}
	if forbidden && !slices.Contains(harmless, used.FullName()) {
		collector.Reportf(at.Pos(), "an actor must not call %s: %s", used.FullName(), instead)
	}
}

// visit reports the violations of a function and of those that it uses, unless they were visited before.
func (p *program) visit(f *function, visited map[*function]bool, report func(analysis.Diagnostic)) {
	if f == nil || visited[f] {
		return
	}
	visited[f] = true
	for _, violation := range f.violations {
		report(violation)
	}
	for _, used := range f.uses {
		p.visit(p.declared[used], visited, report)
	}
}

// export records the first violation of a function for the packages that import it.
func (p *program) export(object *types.Func, f *function) {
	var fact impure
	p.visit(f, map[*function]bool{}, func(violation analysis.Diagnostic) {
		if fact.Reason == "" {
			at := p.pass.Fset.Position(violation.Pos)
			fact.Reason = fmt.Sprintf("%s:%d: %s", filepath.Base(at.Filename), at.Line, violation.Message)
		}
	})
	if fact.Reason != "" {
		p.pass.ExportObjectFact(object, &fact)
	}
}
