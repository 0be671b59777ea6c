package cli

import (
	"fmt"
	"strings"
	"testing"
)

// Definitions can have the encodings that editors use. Data after the first object is not silently ignored.
func TestDefinitionFileFormats(t *testing.T) {
	for _, content := range []string{"{\"id\": \"a\"}", "\ufeff{\"id\": \"a\"}\r\n", "\xff\xfe" + strings.Join(strings.Split(`{"id":"a"}`, ""), "\x00") + "\x00"} {
		if app, err := ReadDefinition("-", strings.NewReader(content), "app"); err != nil || fmt.Sprint(app) != "map[id:a]" {
			t.Errorf("%q: %v, %v", content, app, err)
		}
	}
	for content, want := range map[string]string{
		"\r\n":                   "it is empty",
		"{\"id\": \"a\",\n}":     "invalid JSON from line 2",
		"{\"id\": \"a\"}\n{}":    "invalid JSON from line 2",
		"{\"id\": \"caf\xe9\"}":  "save it as UTF-8",
		"[{\"id\": \"a\"}]":      "expected one app",
		"```json\n{\"id\": 1}\n": "invalid JSON from line 1",
	} {
		if _, err := ReadDefinition("-", strings.NewReader(content), "app"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}
