package configfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/messages/pattern"
)

// Setting is a flag with its value.
type Setting struct {
	Flag string
	// File and Line are empty for a setting that isn't stored yet.
	File  string
	Line  int
	value *yaml.Node
}

// Place returns FILE:LINE.
func (s Setting) Place() string { return fmt.Sprintf("%s:%d", s.File, s.Line) }

// Value converts the value to the command line format.
func (s Setting) Value(isJSON bool) (string, error) { return flagValue(s.value, isJSON) }

// Layer contains settings in the order of their file.
type Layer []Setting

// Has reports whether the layer sets a flag.
func (l Layer) Has(flag string) bool {
	return slices.ContainsFunc(l, func(s Setting) bool { return s.Flag == flag })
}

// Get returns the value of a flag in the command line format. It is empty if the flag isn't set, or has an invalid value.
func (l Layer) Get(flag string) (value string) {
	if at := slices.IndexFunc(l, func(s Setting) bool { return s.Flag == flag }); at >= 0 {
		value, _ = l[at].Value(l[at].value.Kind == yaml.MappingNode)
	}
	return value
}

// Over returns the settings of l, followed by those of lower for other flags.
func (l Layer) Over(lower Layer) Layer {
	return slices.Concat(l, slices.DeleteFunc(slices.Clone(lower), func(s Setting) bool { return l.Has(s.Flag) }))
}

// With returns a copy of the layer in which a flag has this value.
func (l Layer) With(flag, value string) Layer {
	node := &yaml.Node{Kind: yaml.ScalarNode, Value: value}
	if node.ShortTag() != "!!bool" && node.ShortTag() != "!!int" {
		node.SetString(value)
	}
	return Layer{{Flag: flag, value: node}}.Over(l)
}

// Encode returns the settings as YAML between a header and a footer. Without settings, the result is empty.
func (l Layer) Encode(header, footer string) (string, error) {
	if len(l) == 0 {
		return "", nil
	}
	root := &yaml.Node{Kind: yaml.MappingNode}
	for _, s := range l {
		root.Content = append(root.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: s.Flag}, s.value)
	}
	content, err := yaml.Marshal(root)
	return header + string(content) + footer, err
}

// parseLayer reads all YAML documents of a file, because a line that is appended to it can begin another one. After an error, it returns
// the settings of the earlier documents.
func parseLayer(path, content string) (layer Layer, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(content))
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return layer, nil
		} else if err != nil {
			return layer, notYAML(path, content, err)
		}
		root := document.Content[0]
		if root.Kind != yaml.MappingNode && root.Tag != "!!null" {
			return layer, fmt.Errorf("%s:%d: expected one flag and value per line, such as work_dir: /var/lib/troupe", path, root.Line)
		}
		for pair := range slices.Chunk(root.Content, 2) {
			layer = append(layer, Setting{Flag: strings.ReplaceAll(pair[0].Value, "-", "_"), File: path, Line: pair[0].Line, value: pair[1]})
		}
	}
}

func flagValue(node *yaml.Node, isJSON bool) (string, error) {
	switch {
	case node.Kind == yaml.AliasNode:
		return flagValue(node.Alias, isJSON)
	case node.Tag == "!!null":
		return "", errors.New(`missing value; write "" for an empty one`)
	case node.Kind == yaml.ScalarNode:
		return node.Value, nil
	case isJSON:
		var value any
		if err := node.Decode(&value); err != nil {
			return "", errors.New("value can't be converted to JSON")
		}
		encoded, err := json.Marshal(value)
		return string(encoded), err
	case node.Kind == yaml.SequenceNode:
		items := make([]string, len(node.Content))
		for i, item := range node.Content {
			if item.Kind != yaml.ScalarNode {
				return "", fmt.Errorf("line %d: expected a plain value in the list", item.Line)
			}
			items[i] = item.Value
		}
		return strings.Join(items, ","), nil
	}
	return "", errors.New("expected one value or a list")
}

var yamlLine = pattern.Of(`^yaml: line (\d+): (.*)`)

// countsFromZero matches errors of the YAML library's parser, which counts lines from 0, unlike its scanner.
var countsFromZero = pattern.Of(`^did not find expected (',' or|key|'-' indicator|node content|<)`)

// notYAML reports the position of a syntax error without quoting the file, which may contain secrets.
func notYAML(path, content string, err error) error {
	if strings.Contains(err.Error(), "anchor") {
		return fmt.Errorf("%s: invalid YAML: a value that begins with * or & needs quotes", path)
	}
	if found := yamlLine().FindStringSubmatch(err.Error()); found != nil {
		line, _ := strconv.Atoi(found[1])
		if countsFromZero().MatchString(found[2]) {
			line++
		}
		line = min(line, 1+strings.Count(strings.TrimSpace(content), "\n")) // The end of the file may count as a line.
		if strings.Contains(found[2], "<document start>") {
			found[2] = "the settings end before this line, with ..., } or less indentation; write one flag and value per line, without indentation"
		}
		return fmt.Errorf("%s:%d: invalid YAML: %s", path, line, found[2])
	}
	return fmt.Errorf("%s:1: invalid YAML: %s", path, strings.TrimPrefix(err.Error(), "yaml: "))
}
