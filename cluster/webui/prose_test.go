package webui

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// textSources contains the code whose errors, reasons and problems appear on pages.
var textSources = strings.Fields(`
	../../actors/alerter ../../actors/snapshotter ../../actors/internal/volumes
	../../actors/framework/marathon ../../actors/framework/chronos ../../actors/framework/batch ../../actors/framework/internal
	../../cluster/access ../../cluster/api ../../cluster/explain ../../cluster/secretstore ../../cmd/node/services.go
	../../messages/rights ../../messages/secrets ../../messages/snapshots ../../messages/version`)

// onlyForCommands contains the files in textSources that answer questions which no page asks.
var onlyForCommands = []string{"cluster/explain/connection.go", "cluster/explain/demand.go"}

// shellCommands stay commands on pages, because they need local files, SSH or root, or the page offers no request that could lead to them.
var shellCommands = []string{
	"agent", "apply", "execute", "host", "invite", "lb", "plan", "restore", "ui",
	"access grant … --user", "batch logs", "batch submit", "drain --ignore_disruption_limit", "exec … -- ",
	"secret export-key", "secret import-key", "secret reset-key", "snapshot restore", "snapshot setup",
	"volume backup", "volume restore … FILE ", "volume restore --discard_current", "volume restore --whole_set",
}

// daemonFlags are set on a host.
var daemonFlags = strings.Fields(`
	admins allocation_interval allowed_hosts attributes authenticate_http_readonly authenticate_http_readwrite container_logger
	default_network_name executor_registration_timeout executor_reregistration_timeout filter_gpu_resources gpu_scheduling_behavior
	http_authenticators http_credentials http_master_credentials insecure_registries jwt_secret_key local_port_max logging_level master
	masters max_apps max_executors_per_agent max_operator_event_stream_subscribers min_allocatable_resources network_range offer_timeout
	oidc_issuer pin_images rate_limits secrets_key service_principals ssl_keystore_path whitelist work_dir zk`)

// A page shows a command between backticks as its own control. A server therefore names commands only in that way, names no flags of
// commands by themselves, and names a command without a control only if it needs a shell.
func TestTextsNameControls(t *testing.T) {
	hosttest.Long(t)
	bareCommand := regexp.MustCompile(`(?:^|[:,;.] |\(|\b(?:run|use|with|see|in) )(?:sudo )?troupe [a-z]+.{0,20}`)
	flag := regexp.MustCompile(`(?:^|[ (])--(\w[\w-]*)`)
	isLine := regexp.MustCompile("^(troupe |ssh |sudo |--)[^`]*[^.`]$") // It isn't a sentence.
	commands := map[string]string{}                                     // with their positions
	eachText(t, func(position, text string) {
		if isLine.MatchString(text) {
			return
		}
		for i, part := range strings.Split(text, "`") {
			if i%2 == 1 {
				if command := strings.TrimPrefix(part, "sudo "); strings.HasPrefix(command, "troupe ") {
					commands[command] = position
				}
				continue
			}
			if found := bareCommand.FindString(part); found != "" {
				t.Errorf("%s: put the command between backticks: %s", position, found)
			}
			for _, found := range flag.FindAllStringSubmatch(part, -1) {
				if !slices.Contains(daemonFlags, found[1]) {
					t.Errorf("%s: name the flag --%s with its command between backticks, or list it in daemonFlags", position, found[1])
				}
			}
		}
	})
	pages, err := fs.Glob(embedded, "static/*.js")
	if err != nil || len(commands) < 100 {
		t.Fatalf("found only %d commands: %v", len(commands), err)
	}
	var source string
	for _, page := range slices.DeleteFunc(pages, func(name string) bool { return name == "static/prose.js" }) {
		source += read(embedded, page)
	}
	for command, label := range labelsOf(t, commands) {
		name, _, _ := strings.Cut(strings.TrimSuffix(label, "…"), ":")
		needsShell := slices.ContainsFunc(shellCommands, func(pattern string) bool {
			return regexp.MustCompile("^troupe " + strings.ReplaceAll(pattern, "… ", "(.* )?")).MatchString(command)
		})
		if label == "" && !needsShell {
			t.Errorf("%s: prose.js has no control for `%s`", commands[command], command)
		} else if label != "" && !strings.Contains(source, "'"+name) {
			t.Errorf("%s: no page has the control %q for `%s`", commands[command], label, command)
		}
	}
}

// labelsOf returns the label of each command's control; empty if it has none.
func labelsOf(t *testing.T, commands map[string]string) (labels map[string]string) {
	const script = `
		import {readFileSync} from 'node:fs';
		import {controlOf} from './prose.js';
		import {targetOf} from './steps.js';
		console.log(JSON.stringify(Object.fromEntries(Object.keys(JSON.parse(readFileSync(0))).map((command) => {
			const {label = '', action, args} = controlOf(command) ?? {};
			if (action && !targetOf({action, arguments: args})) throw new Error(action + ' leads to no page');
			return [command, label];
		}))));`
	node, folder := installModules(t)
	input, _ := json.Marshal(commands) // It has only texts.
	command := exec.CommandContext(t.Context(), node, "--input-type=module", "--eval", script)
	command.Dir, command.Stdin, command.Stderr = folder, bytes.NewReader(input), t.Output()
	output, err := command.Output()
	if err == nil {
		err = json.Unmarshal(output, &labels)
	}
	if err != nil {
		t.Fatal(err)
	}
	return labels
}

// eachText visits the strings in textSources. The operands of a concatenation form one text.
func eachText(t *testing.T, visit func(position, text string)) {
	files := token.NewFileSet()
	inspect := func(node ast.Node) bool {
		if isForShell(node) {
			return false
		}
		text, isText := textOf(node)
		if isText {
			visit(files.Position(node.Pos()).String(), text)
		}
		return !isText
	}
	for _, root := range textSources {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
				return err
			}
			if slices.Contains(onlyForCommands, strings.TrimPrefix(path, "../../")) {
				return nil
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, inspect)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// textOf returns the text of a string, a concatenation or a shell line, with X for the parts that aren't constant.
func textOf(node ast.Node) (text string, isText bool) {
	switch node := node.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(node.Value)
		return text, err == nil && node.Kind == token.STRING
	case *ast.BinaryExpr:
		left, isLeft := textOf(node.X)
		right, isRight := textOf(node.Y)
		return left + right, node.Op == token.ADD && (isLeft || isRight)
	case *ast.CallExpr:
		var words []string
		for _, argument := range node.Args {
			word, _ := textOf(argument)
			words = append(words, word)
		}
		switch name := nameOf(node.Fun); {
		case name == "ShellLine":
			return strings.Join(words, " "), true
		case name == "command" && len(words) > 1: // of package explain
			return "troupe " + strings.Join(words, " "), true
		case name == "IfText":
			return textOf(node.Args[1])
		}
	}
	return "X", false
}

// isForShell reports whether pages don't show the strings of a node as sentences. The field Next of a problem is a whole command, and pages
// have their own words for the refusals of Deploying.
func isForShell(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.KeyValueExpr:
		return nameOf(node.Key) == "Next"
	case *ast.AssignStmt:
		return slices.ContainsFunc(node.Lhs, func(field ast.Expr) bool { return nameOf(field) == "Next" })
	case *ast.CallExpr:
		return nameOf(node.Fun) == "Deploying"
	}
	return false
}

func nameOf(expression ast.Expr) string {
	if selector, isSelector := expression.(*ast.SelectorExpr); isSelector {
		expression = selector.Sel
	}
	if name, isName := expression.(*ast.Ident); isName {
		return name.Name
	}
	return ""
}
