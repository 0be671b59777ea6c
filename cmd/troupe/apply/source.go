package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/messages/text"
)

// source is a document in a file.
type source struct {
	path string // as in messages
	node *yaml.Node
	// folder is the base of the paths in the document; empty: that of the file.
	folder string
}

// errorf returns an error with the position of a node.
func (s source) errorf(at *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("%s: %w", s.place(at), fmt.Errorf(format, args...))
}

// place returns the file and line of a node.
func (s source) place(at *yaml.Node) string { return fmt.Sprintf("%s:%d", s.path, at.Line) }

// extensions are those of the files that are read in folders.
var extensions = []string{".json", ".yaml", ".yml"}

// readSources reads files, folders with their subfolders, and the input if a path is "-". It returns all documents. A
// file that several paths contain is read once. Configuration files that definitions name are not documents, even in
// YAML or JSON.
func readSources(paths []string, input io.Reader) ([]source, error) {
	search := fileSearch{seen: map[string]bool{}}
	for _, path := range paths {
		if err := search.add(path, true); err != nil {
			return nil, err
		}
	}
	documents, failed := make([][]source, len(search.files)), make([]error, len(search.files))
	for i, file := range search.files {
		var content []byte
		if content, failed[i] = cli.ReadInput(file, input); failed[i] == nil {
			documents[i], failed[i] = parse(nameOf(file), content)
		}
	}
	named := configurationFiles(slices.Concat(documents...))
	var all []source
	for i, file := range search.files {
		isNamed := slices.ContainsFunc(named, func(pattern string) bool { return contains(pattern, file) })
		if isNamed && !slices.Contains(paths, file) && !slices.ContainsFunc(documents[i], source.isDefinition) {
			continue
		}
		if failed[i] != nil {
			return nil, failed[i]
		}
		all = append(all, documents[i]...)
	}
	return all, nil
}

// nameOf returns the name of a file for messages.
func nameOf(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}

// fileSearch collects the files with definitions.
type fileSearch struct {
	files []string
	seen  map[string]bool // files and folders, by their paths without links
}

// add adds a file, or the definition files in a folder. It follows links, and skips hidden files and folders. given means
// that the user has named the path, whose extension is irrelevant then.
func (s *fileSearch) add(path string, given bool) error {
	isFolder := false
	if path != "-" {
		info, err := os.Stat(path)
		if target, noLink := os.Readlink(path); errors.Is(err, fs.ErrNotExist) && noLink == nil {
			// It may stand for definitions, which --prune would remove.
			return fmt.Errorf("%s is a link to %s, which doesn't exist; correct or remove it", path, target)
		}
		if err != nil {
			return err
		}
		isFolder = info.IsDir()
	}
	if !given && !isFolder && !slices.Contains(extensions, strings.ToLower(filepath.Ext(path))) {
		return nil
	}
	identity, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	if real, err := filepath.EvalSymlinks(identity); err == nil { // Pipes and the input have no such path.
		identity = real
	}
	if s.seen[identity] {
		return nil
	}
	s.seen[identity] = true
	if !isFolder {
		s.files = append(s.files, path)
		return nil
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if err == nil && !strings.HasPrefix(entry.Name(), ".") {
			err = s.add(filepath.Join(path, entry.Name()), false)
		}
	}
	return err
}

// parse splits a file into its documents, in which merge keys are resolved. JSON is parsed separately, because YAML doesn't support all of its escapes.
func parse(path string, content []byte) ([]source, error) {
	plain, err := text.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	kind, first := strings.ToLower(filepath.Ext(path)), text.Trim(plain)
	if kind == ".json" || strings.HasPrefix(first, "{") || strings.HasPrefix(first, "[") {
		found, err := parseJSON(path, plain)
		if err == nil || !strings.HasPrefix(kind, ".y") {
			return found, err
		}
	}
	var all []source
	limits := aliases{anchors: map[*yaml.Node]extent{}}
	for decoder := yaml.NewDecoder(strings.NewReader(plain)); ; {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, yamlError(path, err)
		}
		if _, err := limits.resolve(source{path: path}, document.Content[0], 0); err != nil {
			return nil, err
		}
		if root := document.Content[0]; root.Tag != "!!null" { // A null is an empty document or one with only comments.
			all = append(all, source{path: path, node: root})
		}
	}
}

// yamlError returns an error of the YAML parser with the position in the same format as others.
func yamlError(path string, err error) error {
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	if position, rest, found := strings.Cut(message, ": "); found && strings.HasPrefix(position, "line ") {
		path, message = path+":"+strings.TrimPrefix(position, "line "), rest
	} else if strings.HasPrefix(message, "did not find expected") { // The parser omits the number of the first line.
		path += ":1"
	}
	if strings.Contains(message, "cannot start any token") {
		message += "; if the line begins with a tab, indent it with spaces"
	}
	return fmt.Errorf("%s: invalid YAML: %s", path, message)
}

func parseJSON(path, plain string) ([]source, error) {
	var all []source
	offset, line := 0, 1
	var setLines func(*yaml.Node)
	setLines = func(node *yaml.Node) { // Nodes are in the order of the text, and their column is their offset.
		line += strings.Count(plain[offset:node.Column], "\n")
		offset, node.Line = node.Column, line
		for _, part := range node.Content {
			setLines(part)
		}
	}
	for decoder := cli.NewJSONDecoder([]byte(plain)); ; {
		begin := decoder.InputOffset()
		node, err := cli.JSONNode(decoder)
		if errors.Is(err, io.EOF) && strings.TrimSpace(plain[begin:]) == "" {
			return all, nil
		}
		if _, isSyntax := errors.AsType[*json.SyntaxError](err); isSyntax || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, syntaxError(path, plain, int(begin))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		setLines(node)
		all = append(all, source{path: path, node: node})
	}
}

// syntaxError returns the error in the JSON document that begins at an offset. The positions of a decoder's errors are
// not exact.
func syntaxError(path, plain string, begin int) error {
	err := json.Unmarshal([]byte(plain[begin:]), new(json.RawMessage))
	before := plain
	if wrong, is := errors.AsType[*json.SyntaxError](err); is {
		before = plain[:min(begin+int(wrong.Offset), len(plain))]
	}
	return fmt.Errorf("%s:%d:%d: %w", path, 1+strings.Count(before, "\n"), len(before)-strings.LastIndexByte(before, '\n')-1, err)
}
