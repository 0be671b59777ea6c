package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/text"
)

// ReadDefinition reads a JSON object from a file, or from the input if the path is "-". what is its type for error
// messages, such as "app". Numbers keep their format. Of several equal keys, the last one takes effect, with a warning.
func ReadDefinition(path string, input io.Reader, what string) (object map[string]any, err error) {
	content, err := ReadInput(path, input)
	if err != nil {
		return nil, err
	}
	plain, err := text.DecodeJSON(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	decoder := json.NewDecoder(strings.NewReader(plain))
	decoder.UseNumber()
	err = decoder.Decode(&object)
	if errors.As(err, new(*json.UnmarshalTypeError)) || err == nil && object == nil {
		return nil, fmt.Errorf("%s: expected one %s as a JSON object", path, what)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if repeated := text.RepeatedKeys(plain); len(repeated) > 0 {
		fmt.Fprintf(os.Stderr, "warning: %s: repeated keys, of which the last one counts: %s\n", path, Printable(strings.Join(repeated, ", ")))
	}
	return object, nil
}

// ReadInput reads a file of up to 32 MB, or the input if the path is "-".
func ReadInput(path string, input io.Reader) ([]byte, error) { return document.ReadInput(path, input) }
