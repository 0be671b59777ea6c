package secret

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Only a single line of text loses its line end. OpenSSH rejects a key without it.
func TestValueFromInput(t *testing.T) {
	for _, test := range []struct{ input, want, warning string }{
		{"word\n", "word", ""},
		{"word\r\n", "word", ""},
		{"-----BEGIN\nkey\n-----END\n", "-----BEGIN\nkey\n-----END\n", ""},
		{"\x80\x01\n", "\x80\x01\n", ""},
		{"\xef\xbb\xbfword\r\n", "\xef\xbb\xbfword", "byte order mark, and"},
		{"\xfe\xff\x00a\x00\n", "\xfe\xff\x00a\x00\n", "UTF-16"},
	} {
		var command cobra.Command
		var warnings strings.Builder
		command.SetIn(strings.NewReader(test.input))
		command.SetErr(&warnings)
		got, err := source{new(""), new(""), new("")}.read(&command, "a")
		if err != nil || string(got) != test.want || !strings.Contains(warnings.String(), test.warning) || (warnings.Len() == 0) != (test.warning == "") {
			t.Errorf("%q: got %q, %v and the warnings %q", test.input, got, err, &warnings)
		}
	}
}
