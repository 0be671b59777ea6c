package compose

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v3"

	"github.com/docker/cli/pkg/kvfile"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// This file loads a project with Compose's own loader. The loader doesn't know lines, so they are looked up in the
// documents of the files that the user has named.

var prepareLoader = sync.OnceFunc(func() {
	dotenv.RegisterFormat(dotenv.DotEnv, parseEnvFile)
	dotenv.RegisterFormat("raw", parseRawEnvFile)
})

// load sets the model, and returns the keys in it that keys.go doesn't accept.
func (p *Project) load(ctx context.Context) (others []loader.UnsupportedAttribute, err error) {
	prepareLoader()
	defer p.collectWarnings()()
	details := types.ConfigDetails{WorkingDir: p.folder}
	if details.Environment, err = p.environment(p.options.Environ); err != nil {
		return nil, err
	}
	if details.ConfigFiles, err = p.configFiles(); err != nil {
		return nil, err
	}
	common := func(o *loader.Options) {
		name := details.Environment["COMPOSE_PROJECT_NAME"]
		if o.SetProjectName(loader.NormalizeProjectName(name), name != ""); name == "" {
			o.SetProjectName("project", false) // It remains if the folder has no usable name.
			if name = loader.NormalizeProjectName(filepath.Base(p.folder)); name != "" {
				o.SetProjectName(name, false)
			}
		}
		o.Profiles = strings.FieldsFunc(details.Environment["COMPOSE_PROFILES"], func(r rune) bool { return r == ',' || r == ' ' })
		o.Interpolate.Substitute = p.substitute
		o.ResourceLoaders = []loader.ResourceLoader{largeFiles{p.folder}}
	}
	load := func(isChecked bool, option func(*loader.Options)) (project *types.Project, err error) {
		defer func() {
			if reason := recover(); reason != nil { // Parts of the loader run before its validation.
				err = fmt.Errorf("invalid Compose file: %v", reason)
			}
		}()
		own := details
		own.Environment = maps.Clone(details.Environment)
		var options *loader.Options // The first step stores the name of the project in them.
		model, err := loader.LoadModelWithContext(ctx, own, common, option, func(o *loader.Options) { options = o })
		if err != nil {
			return nil, err
		}
		if options.SkipConsistencyCheck = !isChecked; isChecked {
			removeDependencies(model)
		}
		return loader.ModelToProject(model, options, own)
	}
	p.model, err = load(true, loader.WithSupportedAttributes(acceptedKeys(), func(found []loader.UnsupportedAttribute) { others = found }))
	if err == nil {
		p.written, err = load(false, func(o *loader.Options) {
			o.ResolvePaths, o.SkipResolveEnvironment, o.SkipResolveLabels, o.SkipValidation = false, true, true, true
		})
	}
	if err == nil {
		err = p.restoreDependencies()
	}
	if err != nil {
		return nil, p.located(err)
	}
	return others, nil
}

// configFiles returns the input of the loader. Unknown keys are reported here, because the loader stops at the first one.
func (p *Project) configFiles() (files []types.ConfigFile, err error) {
	ofServices := keysBelow("services.*.")
	for _, doc := range p.documents {
		if err := checkDuplicates(doc, doc.Node); err != nil {
			return nil, err
		}
		p.removeUnknown(doc, doc.Node, keysBelow(""), "")
		for name, service := range document.Pairs(document.Member(doc.Node, "services")) {
			p.removeUnknown(doc, document.Resolved(service), ofServices, "service "+name.Value+": ")
		}
		spellNulls(doc.Node)
		content, err := yaml.Marshal(doc.Node)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", doc.Path, err)
		}
		files = append(files, types.ConfigFile{Filename: filepath.Join(p.folder, filepath.Base(doc.Path)), Content: content})
	}
	return files, nil
}

// checkDuplicates returns an error for a key that a mapping has twice. The loader would name the lines of its own input.
func checkDuplicates(from document.Source, node *yaml.Node) error {
	lines := map[string]int{}
	for i, child := range node.Content {
		if node.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.ScalarNode {
			if line, has := lines[child.Value]; has {
				return from.Errorf(child, "the key %s is already defined in line %d; remove or merge one of them", text.Printable(child.Value), line)
			}
			lines[child.Value] = child.Line
		}
		if err := checkDuplicates(from, child); err != nil {
			return err
		}
	}
	return nil
}

// spellNulls keeps the encoder from turning an omitted value between braces into an empty string.
func spellNulls(node *yaml.Node) {
	if node.Kind == yaml.ScalarNode && node.Tag == "!!null" {
		node.Value = "null"
	}
	for _, child := range node.Content {
		spellNulls(child)
	}
}

// largeFiles refuses the files in include and extends that are too large, which the loader would read completely.
type largeFiles struct{ folder string }

const largestIncluded = 32 << 20

func (l largeFiles) Accept(path string) bool {
	if !filepath.IsAbs(path) {
		path = filepath.Join(l.folder, path)
	}
	info, err := os.Stat(path)
	return err == nil && info.Size() > largestIncluded
}

func (largeFiles) Load(_ context.Context, path string) (string, error) {
	return "", fmt.Errorf("%s is larger than %d MB; check the path, or split the file", path, largestIncluded>>20)
}

func (largeFiles) Dir(path string) string { return filepath.Dir(path) }

func (p *Project) removeUnknown(from document.Source, node *yaml.Node, known []string, prefix string) {
	for i := 0; node.Kind == yaml.MappingNode && i < len(node.Content); i += 2 {
		if name := node.Content[i]; !slices.Contains(known, name.Value) && !strings.HasPrefix(name.Value, "x-") {
			p.refuse(from.Place(name), "%sunknown field %s%s", prefix, name.Value, text.DidYouMean(name.Value, known))
			name.Value = "x-" + name.Value // Its value can contain anchors.
		}
	}
}

// environment returns the variables for interpolation: those in .env or the files of --env-file or COMPOSE_ENV_FILES and,
// with precedence, those of the command.
func (p *Project) environment(environ []string) (types.Mapping, error) {
	own, inFiles, paths := types.NewMapping(environ), types.Mapping{}, p.options.EnvFiles
	if len(paths) == 0 {
		paths = text.SplitList(own["COMPOSE_ENV_FILES"])
	}
	isNamed := len(paths) > 0
	if usual := filepath.Join(p.folder, ".env"); !isNamed && !isFolder(usual) { // Python's virtual environments have this name, too.
		paths = []string{usual}
	}
	for _, path := range paths {
		content, err := document.ReadInput(path, os.Stdin)
		if errors.Is(err, fs.ErrNotExist) && !isNamed {
			break
		}
		if err == nil {
			err = parseEnvFile(bytes.NewReader(content), path, inFiles, own.Resolve)
		}
		if err != nil {
			return nil, err
		}
	}
	return own.Merge(inFiles), nil
}

// largestEnvFile is the limit for a file with variables, in bytes.
const largestEnvFile = 1 << 20

// readEnvFile returns the text of a file in any encoding that editors save.
func readEnvFile(from io.Reader, path string) (string, error) {
	content, err := io.ReadAll(io.LimitReader(from, largestEnvFile+1))
	if len(content) > largestEnvFile {
		err = fmt.Errorf("it exceeds %d MB", largestEnvFile>>20)
	}
	plain := ""
	if err == nil {
		plain, err = text.Decode(content)
	}
	if err != nil {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	return plain, nil
}

func parseEnvFile(from io.Reader, path string, into map[string]string, lookUp func(string) (string, bool)) error {
	plain, err := readEnvFile(from, path)
	if err != nil {
		return err
	}
	found, err := dotenv.UnmarshalWithLookup(plain, func(name string) (string, bool) {
		if value, isSet := lookUp(name); isSet {
			return value, true
		}
		value, isSet := into[name]
		return value, isSet
	})
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	maps.Copy(into, found)
	return nil
}

// parseRawEnvFile reads the format of `docker run --env-file`, which has no quotes and no variables.
func parseRawEnvFile(from io.Reader, path string, into map[string]string, lookUp func(string) (string, bool)) error {
	plain, err := readEnvFile(from, path)
	if err != nil {
		return err
	}
	pairs, err := kvfile.ParseFromReader(strings.NewReader(plain), lookUp)
	if err != nil {
		return fmt.Errorf("%s: expected lines of NAME=VALUE", path) // The original error contains the line, which can be secret.
	}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		into[name] = value
	}
	return nil
}

// substitute replaces the variables in a text, and remembers the values of secrets, so that plans can hide them.
func (p *Project) substitute(given string, lookUp template.Mapping) (string, error) {
	if !strings.Contains(given, "$") {
		if value, isSet := lookUp(given); isSet { // It may be a variable without a value, and an included file has its own .env.
			p.inserted[given+"="+value] = true
		}
		return given, nil
	}
	for name, variable := range template.ExtractVariables(map[string]any{"": given}, template.DefaultPattern) {
		value, _ := lookUp(name)
		p.Variables.Add(name, value, value)
		p.Variables.Add(name, variable.DefaultValue, variable.DefaultValue)
	}
	usesVariable := false
	result, err := template.Substitute(given, func(name string) (string, bool) {
		value, isSet := lookUp(name)
		usesVariable = usesVariable || value != ""
		return value, isSet
	})
	if usesVariable {
		p.inserted[result] = true
	}
	return result, err
}

// collectWarnings turns the warnings of the loader into notes, until stop is called.
func (p *Project) collectWarnings() (stop func()) {
	log := logrus.StandardLogger()
	hooks, out := log.ReplaceHooks(logrus.LevelHooks{logrus.WarnLevel: {loaderWarnings{p}}}), log.Out
	log.SetOutput(io.Discard)
	return func() {
		log.ReplaceHooks(hooks)
		log.SetOutput(out)
	}
}

type loaderWarnings struct{ *Project }

func (loaderWarnings) Levels() []logrus.Level { return []logrus.Level{logrus.WarnLevel} }

func (w loaderWarnings) Fire(entry *logrus.Entry) error {
	if !strings.Contains(entry.Message, "`version` is obsolete") {
		w.note(w.documents[0].Path, "%s", entry.Message)
	}
	return nil
}

// keyInError matches the key or service that an error of the loader names.
var keyInError = pattern.Of(`\b((?:services|networks|volumes|secrets|configs)[.\[][^\s:']+)|service "([^"]+)"`)

// nextError matches the beginning of another error about a variable. Other errors have several lines themselves.
var nextError = pattern.Of(`\n(error while interpolating|invalid interpolation format)`)

// located adds the file and, if possible, the line to an error of the loader.
func (p *Project) located(err error) error {
	var all []error
	for message := range strings.SplitSeq(nextError().ReplaceAllString(p.Variables.MaskValues(err.Error()), "\x00$1"), "\x00") {
		all = append(all, p.locatedLine(strings.Join(strings.Fields(message), " ")))
	}
	return errors.Join(all...)
}

func (p *Project) locatedLine(message string) error {
	if rest, isInvalid := strings.CutPrefix(message, "validating "); isInvalid {
		path, reason, _ := strings.Cut(rest, ": ")
		if slices.ContainsFunc(p.documents, func(d document.Source) bool { return filepath.Base(d.Path) == filepath.Base(path) }) {
			message = reason
		}
	}
	place := p.documents[0].Path
	if match := keyInError().FindStringSubmatch(message); match != nil && match[1] != "" {
		place = p.place(strings.NewReplacer("[", ".", "]", "").Replace(match[1]))
	} else if match != nil {
		place = p.place("services." + match[2])
	}
	return fmt.Errorf("%s: %s", place, text.Printable(message))
}

// place returns the file and line of a key such as services.web.ports.0, or of the nearest key above it.
func (p *Project) place(key string) string {
	from, node := p.locate(key)
	return from.Place(node)
}

func (p *Project) locate(key string) (from document.Source, found *yaml.Node) {
	shortest := len(key) + 1
	for _, doc := range slices.Backward(p.documents) { // Later files override earlier ones.
		if node, rest := descend(doc.Node, key+"."); len(rest) < shortest || found == nil {
			from, found, shortest = doc, node, len(rest)
		}
	}
	if rest, isOfService := strings.CutPrefix(key, "services."); isOfService && shortest > len(rest) { // An included file has the service.
		for _, doc := range p.documents {
			if node, rest := descend(doc.Node, "include."); rest == "" {
				return doc, node
			}
		}
	}
	return from, found
}

// descend follows a path in which each name ends with a dot. Names can also contain dots. It returns the node with the
// line of the last name that exists, and the rest of the path.
func descend(node *yaml.Node, path string) (*yaml.Node, string) {
	below := func(name string, line, value *yaml.Node) (*yaml.Node, string, bool) {
		rest, hasName := strings.CutPrefix(path, name)
		rest, hasDot := strings.CutPrefix(rest, ".")
		if !hasName || !hasDot {
			return nil, "", false
		}
		if deeper, left := descend(document.Resolved(value), rest); left != rest {
			return deeper, left, true
		}
		return line, rest, true
	}
	for name, value := range document.Pairs(node) {
		if found, rest, matches := below(name.Value, name, value); matches {
			return found, rest
		}
	}
	for i := 0; node.Kind == yaml.SequenceNode && i < len(node.Content); i++ {
		if found, rest, matches := below(strconv.Itoa(i), node.Content[i], node.Content[i]); matches {
			return found, rest
		}
	}
	return node, path
}
