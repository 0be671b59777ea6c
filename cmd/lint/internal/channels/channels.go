// Package channels checks that daemons open connections only in the files of a list. Simulations and recordings don't see
// a call between nodes that bypasses the actors.
package channels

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

const (
	module = "github.com/troupe-project/troupe/"
	// self is the folder of this package.
	self = "cmd/lint/internal/channels"
)

// Analyzer reports calls in files that are not listed, and entries of the list that have become unnecessary.
var Analyzer = &analysis.Analyzer{
	Name: "channels",
	Doc:  "reports files of daemons that call another node outside the actors and are not listed with a reason",
	Run:  run,
}

// checked contains the folders with the code of daemons that can know other nodes.
var checked = []string{"cluster/", "cmd/node/", "cmd/troupe/daemon/"}

// calls contains the prefixes of the functions that begin a request or a connection.
var calls = []string{
	"net/http.NewRequest", "net/http.Get", "net/http.Head", "net/http.Post",
	"(*net/http.Client).Do", "(*net/http.Client).Get", "(*net/http.Client).Head", "(*net/http.Client).Post",
	"(*net/http/httputil.ReverseProxy).ServeHTTP",
	"(" + module + "cluster/rest.Client).Call", "(" + module + "cluster/rest.Client).Open",
	"net.Dial", "(*net.Dialer).Dial", "crypto/tls.Dial", "(*crypto/tls.Dialer).Dial",
}

func run(pass *analysis.Pass) (any, error) {
	folder := strings.TrimPrefix(pass.Pkg.Path(), module)
	if folder == self {
		reportMissingFiles(pass)
	}
	isHelper := strings.HasSuffix(folder, "test")
	if isHelper || !slices.ContainsFunc(checked, func(root string) bool { return strings.HasPrefix(folder+"/", root) }) {
		return nil, nil
	}
	for _, file := range pass.Files {
		name := path.Join(folder, filepath.Base(pass.Fset.File(file.Pos()).Name()))
		switch call := firstCall(pass, file); {
		case strings.HasSuffix(name, "_test.go"):
		case call != nil && allowed[name] == "":
			pass.Reportf(call.Pos(), "%s opens a channel that simulations and recordings don't see: send a message on the connection of the actors; "+
				"for bulk data, or a system outside the cluster, add %s with its reason to %s/allowed.go", call.Name, name, self)
		case call == nil && allowed[name] != "":
			pass.Reportf(file.Package, "%s opens no connection any more: remove it from %s/allowed.go", name, self)
		}
	}
	return nil, nil
}

// firstCall returns the first use of one of calls, or nil.
func firstCall(pass *analysis.Pass, file *ast.File) *ast.Ident {
	for node := range ast.Preorder(file) {
		name, _ := node.(*ast.Ident)
		if used, ok := pass.TypesInfo.Uses[name].(*types.Func); ok {
			if slices.ContainsFunc(calls, func(prefix string) bool { return strings.HasPrefix(used.FullName(), prefix) }) {
				return name
			}
		}
	}
	return nil
}

// reportMissingFiles runs in the pass of this package, because a removed package has none.
func reportMissingFiles(pass *analysis.Pass) {
	at := pass.Files[0].Package
	repository := strings.TrimSuffix(filepath.Dir(pass.Fset.File(at).Name()), filepath.FromSlash(self))
	for _, name := range slices.Sorted(maps.Keys(allowed)) {
		if _, err := os.Stat(filepath.Join(repository, name)); err != nil {
			pass.Reportf(at, "%s doesn't exist: correct or remove its entry in %s/allowed.go", name, self)
		}
	}
}
