package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/text"
)

// Output is the flag --output.
type Output struct{ format *string }

// Values of the flag --output.
const (
	formatTable = "table"
	formatWide  = "wide"
	formatJSON  = "json"
	formatYAML  = "yaml"
	formatName  = "name"
)

// DefineOutput defines --output, or -o.
func DefineOutput(set *flags.Set) Output {
	format := set.StringP("output", "o", formatTable, "output format: table, wide (more columns), name, json or yaml (v1 API messages)")
	return Output{format}
}

var formats = []string{formatTable, formatWide, formatJSON, formatYAML, formatName}

// forPrograms reports whether the format is JSON or YAML.
func (o Output) forPrograms() bool { return *o.format == formatJSON || *o.format == formatYAML }

// write writes a list of messages. JSON output has one line per message, for use with both jq and grep.
func (o Output) write(out io.Writer, messages iter.Seq[proto.Message]) error {
	buffered := bufio.NewWriterSize(out, 64<<10)
	begin, between, end := "[\n", ",\n", "\n]\n"
	if *o.format == formatYAML {
		begin, between, end = "", "", ""
	}
	var space []byte
	count := 0
	for message := range messages {
		if count++; count == 1 {
			buffered.WriteString(begin)
		} else {
			buffered.WriteString(between)
		}
		space = codec.AppendJSON(space[:0], message)
		if *o.format == formatYAML {
			text, err := asYAML(space)
			if err != nil {
				return err
			}
			space = text
		}
		buffered.Write(EscapeControls(space))
	}
	if count == 0 {
		buffered.WriteString("[]\n")
	} else {
		buffered.WriteString(end)
	}
	return buffered.Flush()
}

// EscapeControls escapes characters in JSON or YAML that a terminal could interpret as commands.
func EscapeControls(text []byte) []byte {
	if !bytes.ContainsFunc(text, isHidden) {
		return text
	}
	out := make([]byte, 0, len(text)+len(text)/8)
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if isHidden(r) {
			out = fmt.Appendf(out, `\u%04X`, r)
		} else {
			out = append(out, text[i:i+size]...)
		}
		i += size
	}
	return out
}

// isHidden reports whether a character must be escaped. It excludes line ends, which structure YAML and don't occur in
// strings.
func isHidden(r rune) bool { return r != '\n' && text.IsControl(r) }

// asYAML writes one item of a list.
func asYAML(text []byte) ([]byte, error) {
	node, err := JSONNode(NewJSONDecoder(text))
	if err != nil {
		return nil, err
	}
	return YAML(&yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{node}})
}

// YAML encodes a value in the format of all commands.
func YAML(value any) ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(value), encoder.Close())
	return out.Bytes(), err
}

// NewJSONDecoder returns a decoder for JSONNode.
func NewJSONDecoder(text []byte) *json.Decoder { return document.NewJSONDecoder(text) }

// JSONNode reads the next JSON value and preserves the order of its members. The column of a node is its offset.
// Values can be nested 1000 levels.
func JSONNode(decoder *json.Decoder) (*yaml.Node, error) { return document.JSONNode(decoder) }

// SplitList splits a list at commas and line ends. It ignores surrounding spaces and empty items.
func SplitList(list string) []string { return text.SplitList(list) }

// Printable escapes characters in foreign names that could break the line or control the terminal.
func Printable(name string) string { return text.Printable(name) }

// DidYouMean returns " (did you mean …?)" if one of the words is similar to the typed one, otherwise an empty string.
func DidYouMean(typed string, words []string) string { return text.DidYouMean(typed, words) }
