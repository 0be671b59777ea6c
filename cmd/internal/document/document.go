// Package document reads files in YAML or JSON that contain definitions, and keeps the line of each value for error messages.
//
//	sources, err := document.Read("shop.yaml", os.Stdin)
//	...
//	if id := document.Member(sources[0].Node, "id"); id == nil {
//		return sources[0].Errorf(sources[0].Node, "app without id")
//	}
//
// The size of a file, its nesting and the expansion of its aliases are limited, so no input exhausts the memory.
package document

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/internal/interrupt"
	"github.com/troupe-project/troupe/messages/text"
)

// Source is a document in a file.
type Source struct {
	Path string // as in messages
	Node *yaml.Node
	// Folder is the directory to which the paths in the document are relative. If it is empty, the folder of the file is used.
	Folder string
}

// Errorf returns an error with the position of a node.
func (s Source) Errorf(at *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("%s: %w", s.Place(at), fmt.Errorf(format, args...))
}

// Place returns the file and line of a node.
func (s Source) Place(at *yaml.Node) string { return fmt.Sprintf("%s:%d", s.Path, at.Line) }

// Resolve returns the path of a file that a document names.
func (s Source) Resolve(file string) string {
	if file = filepath.FromSlash(file); filepath.IsAbs(file) {
		return filepath.Clean(file)
	}
	return filepath.Join(cmp.Or(s.Folder, filepath.Dir(s.Path)), file)
}

// Read returns the documents in a file, or in the input if the path is "-".
func Read(path string, input io.Reader) ([]Source, error) {
	content, err := ReadInput(path, input)
	if err != nil {
		return nil, err
	}
	return Parse(NameOf(path), content)
}

// largestInput is twice the size of the largest request that Marathon and Chronos accept.
const largestInput = 32 << 20

// ReadInput reads a file of up to 32 MB, or the input if the path is "-".
func ReadInput(path string, input io.Reader) ([]byte, error) {
	return interrupt.Abandon(func() ([]byte, error) { return readInput(path, input) })
}

func readInput(path string, input io.Reader) ([]byte, error) {
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		input = file
	}
	content, err := io.ReadAll(io.LimitReader(input, largestInput+1))
	if len(content) > largestInput {
		return nil, fmt.Errorf("%s is larger than %d MB; check the path, or split the file", NameOf(path), largestInput>>20)
	}
	return content, err
}

// NameOf returns the name of a file for messages.
func NameOf(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}

// Parse splits a file into its documents, and resolves their merge keys. JSON has a separate parser, because YAML doesn't support all
// escapes of JSON.
func Parse(path string, content []byte) ([]Source, error) {
	plain, err := text.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	kind, first := strings.ToLower(filepath.Ext(path)), text.Trim(plain)
	if kind == ".json" || strings.HasPrefix(first, "{") || strings.HasPrefix(first, "[") {
		found, err := parseJSON(path, plain)
		// Without a known extension, as on standard input, a quoted first key indicates JSON. YAML's flow style has {id: /shop}.
		isQuoted := strings.HasPrefix(strings.TrimLeft(first, "{[ \t\r\n"), `"`)
		if err == nil || kind == ".json" || isQuoted && !strings.HasPrefix(kind, ".y") {
			return found, err
		}
	}
	var all []Source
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
		if _, err := limits.resolve(Source{Path: path}, document.Content[0], 0); err != nil {
			return nil, err
		}
		if root := document.Content[0]; root.Tag != "!!null" { // A null is an empty document or one with only comments.
			all = append(all, Source{Path: path, Node: root})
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
