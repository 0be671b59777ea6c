// Package channels checks that daemons open connections only in the files of a list. Simulations and recordings don't see
// a call between nodes that bypasses the actors.
package channels

import (
	"golang.org/x/tools/go/analysis"

	"github.com/troupe-project/troupe/cmd/lint/internal/allowlist"
)

const (
	module = allowlist.Module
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
var checked = []string{"cluster/", "cmd/node/", "cmd/troupe/internal/commands/daemon/"}

// calls contains the prefixes of the functions that begin a request or a connection.
var calls = []string{
	"net/http.NewRequest", "net/http.Get", "net/http.Head", "net/http.Post",
	"(*net/http.Client).Do", "(*net/http.Client).Get", "(*net/http.Client).Head", "(*net/http.Client).Post",
	"(*net/http/httputil.ReverseProxy).ServeHTTP",
	"(" + module + "cluster/rest.Client).Call", "(" + module + "cluster/rest.Client).Open",
	"net.Dial", "(*net.Dialer).Dial", "crypto/tls.Dial", "(*crypto/tls.Dialer).Dial",
}

func run(pass *analysis.Pass) (any, error) {
	allowlist.Rule{
		Folder: self, Allowed: allowed, Checked: checked, Restricted: calls,
		Violation: "opens a channel that simulations and recordings don't see: send a message on the connection of the actors; " +
			"for bulk data, or a system outside the cluster",
		Stale: "opens no connection any more",
	}.Check(pass)
	return nil, nil
}
