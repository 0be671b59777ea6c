package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/messages/text"
)

func parseJSON(path, plain string) ([]Source, error) {
	var all []Source
	offset, line := 0, 1
	var setLines func(*yaml.Node)
	setLines = func(node *yaml.Node) { // Nodes are in the order of the text, and their column is their offset.
		line += strings.Count(plain[offset:node.Column], "\n")
		offset, node.Line = node.Column, line
		for _, part := range node.Content {
			setLines(part)
		}
	}
	for decoder := NewJSONDecoder([]byte(plain)); ; {
		begin := decoder.InputOffset()
		node, err := JSONNode(decoder)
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
		all = append(all, Source{Path: path, Node: node})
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

// NewJSONDecoder returns a decoder for JSONNode.
func NewJSONDecoder(text []byte) *json.Decoder {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder
}

// JSONNode reads the next JSON value and preserves the order of its members. The column of a node is its offset.
// Values can be nested 1000 levels.
func JSONNode(decoder *json.Decoder) (*yaml.Node, error) { return jsonNode(decoder, 0) }

func jsonNode(decoder *json.Decoder, level int) (*yaml.Node, error) {
	if level > deepest {
		return nil, fmt.Errorf("values are nested more than %d levels", deepest)
	}
	token, err := decoder.Token()
	if err != nil {
		return nil, err
	}
	node := &yaml.Node{Kind: yaml.ScalarNode, Column: int(decoder.InputOffset())}
	switch token := token.(type) {
	case json.Delim:
		node.Kind = yaml.SequenceNode
		if token == '{' {
			node.Kind = yaml.MappingNode
		}
		for decoder.More() {
			child, err := jsonNode(decoder, level+1) // names of members are also values
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		if len(node.Content) == 0 {
			node.Style = yaml.FlowStyle
		}
		_, err = decoder.Token()
		return node, err
	case string:
		node.SetString(token)
		if needsEscapes(token) {
			node.Style = yaml.DoubleQuotedStyle // the only style that supports them
		}
	case json.Number:
		node.Value = token.String()
	default:
		offset := node.Column
		err = node.Encode(token)
		node.Column = offset
	}
	return node, err
}

// needsEscapes reports whether a text changes in other YAML styles: it has hidden characters or line ends other than \n, it
// begins with what looks like indentation, or it is the merge key.
func needsEscapes(value string) bool {
	isHidden := func(r rune) bool { return r != '\n' && text.IsControl(r) }
	return value == "<<" || strings.Contains(value, "\n") && (value[0] == '\n' || value[0] == ' ') ||
		strings.ContainsFunc(value, isHidden) || strings.ContainsAny(value, "\u2028\u2029")
}
