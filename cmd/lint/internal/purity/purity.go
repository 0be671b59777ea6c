// Package purity checks that domain actors are deterministic. Otherwise, for example if an actor used a clock, a
// goroutine or the order of a map, its recordings could not be replayed.
package purity

import (
	"go/ast"
	"go/token"
	"go/types"
	"strconv"
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/types/typeutil"

	"github.com/troupe-project/troupe/cmd/lint/internal/imports"
)

// Analyzer reports everything that would make a domain actor depend on anything except its messages.
var Analyzer = &analysis.Analyzer{
	Name: "purity",
	Doc:  "reports clocks, random numbers, goroutines, I/O and unordered map iterations in domain actors",
	Run:  run,
}

// forbiddenImports maps packages to their replacements in actors.
var forbiddenImports = map[string]string{
	"crypto/rand": "draw ids with ctx.NewID",
	"math/rand":   "seed an actors.Dice from ctx.NewID", "math/rand/v2": "seed an actors.Dice from ctx.NewID",
	"net": "send a message to an adapter", "net/http": "send a message to an adapter",
	"os": "send a message to an adapter", "os/exec": "send a message to an adapter",
	"io/fs": "send a message to an adapter", "syscall": "send a message to an adapter",
	"sync": "an actor handles one message at a time and shares nothing", "sync/atomic": "an actor handles one message at a time and shares nothing",
	"database/sql": "send a message to an adapter",
	"context":      "an actor never waits: use correlation ids and timers", "log": "use ctx.Log",
	"google.golang.org/protobuf/encoding/prototext": "its text differs from build to build: use codec.Describe or codec.AppendJSON",
	"google.golang.org/protobuf/encoding/protojson": "its text differs from build to build: use codec.Describe or codec.AppendJSON",
}

// forbiddenProto lists functions of package proto with results that depend on the build or the run.
var forbiddenProto = map[string]string{
	"Unmarshal": "the text of its errors differs from build to build: use codec.UnmarshalWire",
	"Marshal":   "the order of maps differs from run to run: use proto.MarshalOptions{Deterministic: true}",
}

// forbiddenTime lists functions of package time that read the clock or start a timer.
var forbiddenTime = map[string]string{
	"Now": "use ctx.Now", "Since": "use ctx.Now", "Until": "use ctx.Now", "Sleep": "use ctx.After", "After": "use ctx.After",
	"AfterFunc": "use ctx.After", "NewTimer": "use ctx.After", "NewTicker": "use ctx.After", "Tick": "use ctx.After",
}

// forbiddenUUID lists the functions of package uuid with random results.
var forbiddenUUID = map[string]string{"New": "use ctx.NewID", "NewString": "use ctx.NewID", "NewRandom": "use ctx.NewID", "NewV7": "use ctx.NewID"}

// waiver marks a map iteration whose order doesn't matter: a comment on the line of the `range` or the line above.
const waiver = "any order:"

func run(pass *analysis.Pass) (any, error) {
	if imports.DomainActor(pass.Pkg.Path()) == "" {
		return nil, nil
	}
	for _, file := range pass.Files {
		if strings.HasSuffix(pass.Fset.Position(file.Pos()).Filename, "_test.go") {
			continue
		}
		checkImports(pass, file)
		waived := waivedLines(pass, file)
		ast.Inspect(file, func(node ast.Node) bool {
			checkNode(pass, node, waived)
			return true
		})
	}
	return nil, nil
}

func checkImports(pass *analysis.Pass, file *ast.File) {
	for _, spec := range file.Imports {
		path, _ := strconv.Unquote(spec.Path.Value)
		if instead, forbidden := forbiddenImports[path]; forbidden {
			pass.Reportf(spec.Pos(), "an actor must not import %s: %s", path, instead)
		}
	}
}

func waivedLines(pass *analysis.Pass, file *ast.File) map[int]bool {
	waived := map[int]bool{}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if strings.Contains(comment.Text, waiver) {
				waived[pass.Fset.Position(comment.Pos()).Line] = true
				waived[pass.Fset.Position(group.End()).Line+1] = true
			}
		}
	}
	return waived
}

func checkNode(pass *analysis.Pass, node ast.Node, waived map[int]bool) {
	switch node := node.(type) {
	case *ast.GoStmt:
		pass.Reportf(node.Pos(), "an actor must not start a goroutine: send a message to an adapter")
	case *ast.SelectStmt:
		pass.Reportf(node.Pos(), "an actor must not select: it handles one message at a time")
	case *ast.ChanType:
		pass.Reportf(node.Pos(), "an actor must not use channels: send messages")
	case *ast.UnaryExpr:
		if node.Op == token.ARROW {
			pass.Reportf(node.Pos(), "an actor must not receive from a channel: messages arrive in Receive")
		}
	case *ast.SelectorExpr:
		checkFunction(pass, node, "time", forbiddenTime)
		checkFunction(pass, node, "google.golang.org/protobuf/proto", forbiddenProto)
		checkFunction(pass, node, "github.com/google/uuid", forbiddenUUID)
		checkMessageText(pass, node)
	case *ast.CallExpr:
		checkPrinted(pass, node)
	case *ast.RangeStmt:
		if walksMap(pass, node.X) && !waived[pass.Fset.Position(node.Pos()).Line] {
			pass.Reportf(node.Pos(), "the order of a map is random: iterate over sorted keys, or explain in a comment "+
				"`// %s …` why the order doesn't matter", waiver)
		}
	}
}

// checkFunction reports the use of a forbidden function of a package. It ignores methods with the same name.
func checkFunction(pass *analysis.Pass, selector *ast.SelectorExpr, pkg string, forbidden map[string]string) {
	function, ok := pass.TypesInfo.Uses[selector.Sel].(*types.Func)
	if !ok || function.Pkg() == nil || function.Pkg().Path() != pkg || function.Signature().Recv() != nil {
		return
	}
	if instead, found := forbidden[function.Name()]; found {
		pass.Reportf(selector.Pos(), "an actor must not call %s.%s: %s", function.Pkg().Name(), function.Name(), instead)
	}
}

const messageText = "the text of a message differs from build to build: use codec.Describe"

// checkMessageText reports message.String().
func checkMessageText(pass *analysis.Pass, selector *ast.SelectorExpr) {
	if selector.Sel.Name == "String" && isMessage(pass.TypesInfo.TypeOf(selector.X)) {
		pass.Reportf(selector.Pos(), messageText)
	}
}

// checkPrinted reports a message among the operands of fmt.Sprintf and similar functions, which would call its String
// method.
func checkPrinted(pass *analysis.Pass, call *ast.CallExpr) {
	callee, ok := typeutil.Callee(pass.TypesInfo, call).(*types.Func)
	if !ok || !callee.Signature().Variadic() || call.Ellipsis.IsValid() {
		return
	}
	params := callee.Signature().Params()
	last, ok := params.At(params.Len() - 1).Type().(*types.Slice)
	if !ok {
		return
	}
	if _, isGeneric := last.Elem().(*types.TypeParam); isGeneric { // such as slices.Insert
		return
	}
	if operand, ok := last.Elem().Underlying().(*types.Interface); !ok || !operand.Empty() {
		return
	}
	for _, arg := range call.Args[params.Len()-1:] {
		if isMessage(pass.TypesInfo.TypeOf(arg)) {
			pass.Reportf(arg.Pos(), messageText)
		}
	}
}

// isMessage reports whether t is a generated protobuf message, not an enum or an interface.
func isMessage(t types.Type) bool {
	pointer, ok := t.(*types.Pointer)
	if !ok {
		return false
	}
	if _, ok := pointer.Elem().Underlying().(*types.Struct); !ok {
		return false
	}
	method, _, _ := types.LookupFieldOrMethod(t, false, nil, "ProtoReflect")
	_, ok = method.(*types.Func)
	return ok
}

// walksMap reports whether iterating over x has the random order of a map: x is a map, or an iterator from package
// maps. slices.Sorted(maps.Keys(m)) is allowed.
func walksMap(pass *analysis.Pass, x ast.Expr) bool {
	if call, ok := x.(*ast.CallExpr); ok {
		callee, ok := typeutil.Callee(pass.TypesInfo, call).(*types.Func)
		return ok && callee.Pkg() != nil && callee.Pkg().Path() == "maps"
	}
	t := pass.TypesInfo.TypeOf(x)
	if t == nil {
		return false
	}
	_, ok := t.Underlying().(*types.Map)
	return ok
}
