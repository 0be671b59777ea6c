// Package imports checks the allowed dependencies between packages. There are few of them, so that each part can be
// read, tested and replaced separately.
package imports

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/tools/go/analysis"
)

const module = "github.com/troupe-project/troupe/"

// Analyzer reports imports that the structure of the repository doesn't allow.
var Analyzer = &analysis.Analyzer{
	Name: "imports",
	Doc:  "reports imports that the structure of the repository doesn't allow, with the reason",
	Run:  run,
}

// rule forbids packages in `from` to import packages in `to`, except for those in `except`.
type rule struct {
	from, to string
	except   []string
	reason   string
}

const (
	protoactor = "github.com/asynkron/protoactor-go"
	contract   = module + "actors$" // only the package itself, without subpackages
)

// The three floors of the command troupe.
const (
	commands  = module + "cmd/troupe/internal/commands/"
	client    = module + "cmd/troupe/internal/client"
	libraries = module + "cmd/troupe/internal/lib"
)

var rules = []rule{
	{client, commands, nil, "the client of the cluster serves the commands, and doesn't know them"},
	{libraries, module + "cmd/troupe", []string{libraries}, "libraries know neither the commands nor the client of the cluster"},
	{module + "messages", module, []string{module + "messages"},
		"messages must not depend on other packages of this repository, so that all of them can use messages"},
	{module + "actors", module, []string{module + "actors", module + "messages"},
		"actors only communicate through messages; adapters connect them to the outside"},
	{module + "cluster", module, []string{module + "cluster", module + "messages", module + "actors/ordered", contract},
		"cluster may only use the interfaces of package actors"},
	{module + "isolation", module, []string{module + "isolation", module + "messages", contract},
		"isolation may only use the interfaces of package actors, and no networking code"},
	{module + "cmd", module + "benchmarks", nil, "the benchmarks depend on the commands; code that both need belongs in cmd"},
	{module + "actors/ordered", module, []string{module + "actors/ordered"}, aPartOfState},
	{module + "actors/image", module + "actors", []string{contract, module + "actors/image"}, aPartOfState},
	{module, protoactor, []string{},
		"only the live runtime, the transport and the bridge of the SDK may use protoactor, so that it can be replaced"},
}

// translation lists the package that translates Compose files, and the packages of the command troupe that it may import. They may
// import no others, so the rule also covers indirect imports.
var translation = []string{
	module + "cmd/troupe/internal/lib/compose", module + "cmd/troupe/internal/lib/anonymous", module + "cmd/internal/document",
}

const marathon = module + "actors/framework/marathon"

// marathonParts lists Marathon's actor and its parts. Each of them, with its tests, may import only later ones.
var marathonParts = []string{
	"", "/effects", "/operation", "/stored", "/internal/rollout",
	"/internal/ingress", "/internal/storage", "/internal/placement", "/internal/task", "/internal/definition",
	"/internal/ledger", "/internal/appdata", "/internal/refusal", "/internal/values",
}

// leadsUpward reports whether an import within Marathon violates the order of its parts, or involves one that isn't listed.
func leadsUpward(from, to string) bool {
	rank := func(path string) int { return slices.Index(marathonParts, strings.TrimPrefix(path, marathon)) }
	isInside := func(path string) bool { return below(path, marathon) && !strings.HasSuffix(path, ".test") }
	return isInside(from) && isInside(to) && (rank(from) < 0 || rank(to) < rank(from))
}

// commandLine contains the packages of the command troupe, and the parsers of its arguments.
var commandLine = []string{module + "cmd/troupe", module + "cmd/internal/cli", module + "cmd/internal/flags", "github.com/spf13"}

// daemonSide lists the packages that clients must not import, and that may import each other. Every other package of
// cluster/ and of the command troupe is part of the client, so the rule also covers indirect imports.
var daemonSide = []string{
	module + "isolation", module + "cluster/quorum", module + "cluster/haproxy", module + "cluster/api$", module + "cluster/imagestore", module + "cmd/node",
	module + "cluster/api/internal/snapshotapi", module + "cluster/api/internal/workloads",
	module + "cmd/troupe/internal/commands/daemon", module + "cmd/troupe/internal/commands/migrate", module + "cmd/troupe/internal/lib/start", module + "cmd/troupe/internal/client/masterlog/disk",
	module + "cmd/troupe/internal/commands/benchmark", module + "cmd/loadgen",
}

// clientRoots contains the packages of the client, apart from messages and actors, whose rules are stricter.
var clientRoots = []string{module + "cluster", module + "cmd/troupe", module + "cmd/driver", module + "cmd/internal"}

// bothSides is the package that combines clients and daemons. It imports the daemons in a file for Linux.
const bothSides = module + "cmd/troupe/program"

// DaemonSide reports whether a package belongs to the daemons, which only run on Linux.
func DaemonSide(path string) bool { return anyBelow(path, daemonSide) }

// inClient reports whether a package can be part of the client for macOS and Windows.
func inClient(path string) bool {
	isTestCode := strings.HasSuffix(path, "test") // a helper, or the main package that the go command generates for a test
	return anyBelow(path, clientRoots) && !DaemonSide(path) && !isTestCode
}

const aPartOfState = "domain actors import it, so it must not depend on a runtime or on other actors"

// forAllTests handles missing requirements and timeouts in tests. The names of test helper packages end in "test".
const forAllTests = module + "isolation/host/hosttest$"

// mayUseProtoactor lists the packages that may import protoactor.
var mayUseProtoactor = []string{module + "actors/live", module + "actors/sdk/protoactor", module + "cluster/transport", module + "benchmarks"}

// around lists the directories in actors/ that contain no domain actors, but runtimes and helpers. Domain actors only
// exchange messages, and package purity checks that they don't use clocks, random numbers or I/O.
var around = []string{
	"actortest", "image", "internal/contract", "internal/panics", "internal/watches", "live", "ordered", "replay", "sdk", "simulation", "trace",
}

// SharedRules is the directory in actors/ with functions that several domain actors call. It has no actor, but follows
// their rules.
const SharedRules = "internal"

// supervision is the directory in actors/ whose tables contain the constructors of other actors.
const supervision = "supervision"

// stateOnly lists the packages in actors/ that domain actors may import for their state. These packages don't run
// anything.
var stateOnly = []string{module + "actors/ordered", module + "actors/image"}

func run(pass *analysis.Pass) (any, error) {
	from := strings.TrimSuffix(pass.Pkg.Path(), "_test")
	for _, file := range pass.Files {
		isTest := strings.HasSuffix(pass.Fset.Position(file.Pos()).Filename, "_test.go")
		for _, spec := range file.Imports {
			to, _ := strconv.Unquote(spec.Path.Value)
			if reason := Forbidden(from, to, isTest); reason != "" {
				pass.Reportf(spec.Pos(), "%s must not import %s: %s", from, to, reason)
			}
			if name := pass.TypesInfo.PkgNameOf(spec); below(to, module) && hides(name.Name(), name.Imported().Name(), to) {
				pass.Reportf(spec.Pos(), "the alias %s hides the name of %s: remove it, or choose one that contains the name", name.Name(), to)
			}
		}
	}
	return nil, nil
}

// hides reports whether readers can't recognize a package by its alias. Packages of messages can have the alias pb, and
// those of the Mesos API one with the name of their folder or version. Generated test programs use _test and _xtest.
func hides(alias, name, importPath string) bool {
	return !strings.HasPrefix(alias, "_") && alias != "pb" && !strings.Contains(alias, name) && !strings.Contains(alias, path.Base(importPath)) &&
		!below(importPath, module+"messages/mesos")
}

// Forbidden returns the reason why a package must not import another one, or "" if it may. Tests of domain actors may
// use the test runtimes in actors/.
func Forbidden(from, to string, isTest bool) string {
	if below(from, module+"cmd/lint") {
		return ""
	}
	if isTest && below(from, module+"cluster") && below(to, module+"actors/live") {
		return "" // adapters are tested in the runtime
	}
	if isTest && from == module+"cluster/secretstore" && to == module+"actors/registrar" {
		return "" // it is tested with the real registry
	}
	if below(to, forAllTests) && (isTest || strings.HasSuffix(from, "test")) {
		return ""
	}
	for _, rule := range rules {
		if !below(from, rule.from) || !below(to, rule.to) || anyBelow(to, rule.except) {
			continue
		}
		if rule.to == protoactor && anyBelow(from, mayUseProtoactor) {
			continue
		}
		return rule.reason
	}
	if anyBelow(from, translation) && anyBelow(to, commandLine) && !anyBelow(to, translation) {
		return "the translation of Compose doesn't depend on the command line; pass in data, or extend compose.Cluster"
	}
	if one, other := commandOf(from), commandOf(to); !isTest && one != "" && other != "" && one != other {
		return "no command imports another; move what both need to cmd/troupe/internal/client or lib"
	}
	if leadsUpward(from, to) {
		return "a part of Marathon imports only those that follow it in `marathonParts` of cmd/lint/internal/imports; pass in values instead"
	}
	if !isTest && inClient(from) && from != bothSides && (DaemonSide(to) || below(to, module+"cmd") && !inClient(to)) {
		return "client commands also run on macOS and Windows, so their packages must not depend on daemons; a package that only daemons use belongs in `daemonSide` of cmd/lint/internal/imports"
	}
	fromActor, toActor := DomainActor(from), DomainActor(to)
	switch {
	case fromActor == "" || fromActor == toActor || toActor == SharedRules || fromActor == supervision && toActor != "":
		return ""
	case toActor != "":
		return "domain actors exchange messages; they do not call each other"
	case !isTest && !anyBelow(to, stateOnly) && strings.HasPrefix(to, module+"actors/"):
		return "an actor must not depend on a specific runtime"
	}
	return ""
}

// commandOf returns the folder of the command to which a package belongs, or "" if there is none.
func commandOf(path string) string {
	folder, found := strings.CutPrefix(strings.TrimSuffix(path, ".test"), commands)
	if !found {
		return ""
	}
	folder, _, _ = strings.Cut(folder, "/")
	return folder
}

// DomainActor returns the directory of the actor to which a package belongs, or "" if there is none.
func DomainActor(path string) string {
	folder, found := strings.CutPrefix(path, module+"actors/")
	if !found || anyBelow(folder, around) || strings.HasSuffix(path, ".test") { // the main package that the go command generates for a test
		return ""
	}
	folder, _, _ = strings.Cut(folder, "/")
	return folder
}

// below reports whether path is root or within it. A root that ends with $ means only that package.
func below(path, root string) bool {
	if exact, ok := strings.CutSuffix(root, "$"); ok {
		return path == exact
	}
	root = strings.TrimSuffix(root, "/")
	return path == root || strings.HasPrefix(path, root+"/")
}

func anyBelow(path string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return below(path, root) })
}
