package flags

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/messages/codec"
)

// checkSyntax detects invalid JSON before it is decoded, since the decoder's errors might quote it.
func checkSyntax(text string) error {
	if text != "" && !strings.HasPrefix(text, "{") && !strings.HasPrefix(text, "[") {
		if strings.Contains(text, "\n") { // probably the contents of a file, not a mistyped name
			return errors.New("line 1: invalid JSON: expected { or [")
		}
		return errors.New("expected JSON, beginning with { or [, or the path of an existing file")
	}
	if text == "" {
		return nil
	}
	return syntaxError(codec.UnmarshalJSON([]byte(text), &emptypb.Empty{})) // ignores all members
}

// syntaxError returns nil for other errors.
func syntaxError(err error) error {
	var syntax *codec.SyntaxError
	if !errors.As(err, &syntax) {
		return nil
	}
	return fmt.Errorf("line %d: invalid JSON (byte %d): %s", syntax.Line, syntax.Offset, syntax.Reason)
}

// Message decodes a JSON flag. Members whose path ends in one of the names in `later` may be missing. Errors contain
// the line and the member, but don't quote the text, since it may contain credentials.
func Message(text string, into proto.Message, later ...string) error {
	err := codec.UnmarshalJSON([]byte(text), into)
	if syntax := syntaxError(err); syntax != nil {
		return syntax
	}
	if missing, ok := errors.AsType[*codec.MissingFieldsError](err); ok {
		paths := slices.DeleteFunc(slices.Clone(missing.Paths), func(path string) bool {
			return slices.ContainsFunc(later, func(name string) bool { return path == name || strings.HasSuffix(path, "."+name) })
		})
		if len(paths) == 0 {
			return nil
		}
		return fmt.Errorf("missing members: %s", strings.Join(paths, ", "))
	}
	return err
}

// MessageVar defines a flag for a message in JSON. p is nil if the flag is not set. The members in `later` may be missing.
func MessageVar[M any, P interface {
	*M
	proto.Message
}](s *Set, p *P, name, usage string, later ...string) {
	s.JSONFunc(name, usage, Into(p, func(text string) (P, error) {
		if text == "" {
			return nil, nil
		}
		message := P(new(M))
		return message, Message(text, message, later...)
	}))
}

// Variables decodes a JSON flag with environment variables. An empty text means none. Its errors don't quote the text.
func Variables(text string) (map[string]string, error) {
	if text == "" {
		return nil, nil
	}
	variables := map[string]string{}
	if err := json.Unmarshal([]byte(text), &variables); err != nil {
		return nil, fmt.Errorf("expected a JSON object with string values, such as {\"NAME\":\"value\"}: %w", err)
	}
	return variables, nil
}
