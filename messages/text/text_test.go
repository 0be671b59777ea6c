package text_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/text"
)

// saved contains the lines "a" and "é" as saved by different editors.
var saved = map[string]string{
	"plainly":               "a\né\n",
	"with a mark":           "\ufeffa\né\n",
	"on Windows":            "a\r\né\r\n",
	"on Windows, marked":    "\ufeffa\r\né\r\n",
	"on an old Mac":         "a\ré\r",
	"in UTF-16":             "\xff\xfea\x00\n\x00\xe9\x00\n\x00",
	"in UTF-16, big-endian": "\xfe\xff\x00a\x00\r\x00\n\x00\xe9\x00\r\x00\n",
}

func TestDecode(t *testing.T) {
	for how, content := range saved {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := text.ReadFile(path); err != nil || got != "a\né\n" {
			t.Errorf("saved %s: %q, %v", how, got, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	for content, want := range map[string]string{
		"a\r\ncaf\xe9 secret":            "line 2 is in an older encoding, such as Windows-1252; save it as UTF-8",
		"\xff\xfe\x00\x00a\x00\x00\x00":  "UTF-32",
		"\x00\x00\xfe\xff\x00\x00\x00a":  "UTF-32",
		"s\x00e\x00c\x00r\x00e\x00t\x00": "UTF-16 without a byte-order mark",
	} {
		_, err := text.Decode([]byte(content))
		if !errors.Is(err, text.ErrEncoding) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
	if _, err := text.ReadFile("/nowhere"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
}

func TestDecodeJSON(t *testing.T) {
	for how, content := range map[string]string{"plainly": "{\"a\": 1}\n", "with a mark": "\ufeff{\"a\": 1}\r\n", "in UTF-16": "\xff\xfe{\x00}\x00"} {
		if _, err := text.DecodeJSON([]byte(content)); err != nil {
			t.Errorf("saved %s: %v", how, err)
		}
	}
	for content, want := range map[string]string{
		" \r\n":                          "it is empty",
		"{\r\n  \"secret\": 1,\r\n}\r\n": "invalid JSON from line 3",
		"{}\n{\"secret\": 1}":            "invalid JSON from line 2",
		"{\"a\": \"caf\xe9 secret\"}":    "save it as UTF-8",
		"{\"secret\": {\"half\": \"a fi": "invalid JSON from line 1",
	} {
		if _, err := text.DecodeJSON([]byte(content)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}

// The reader only removes the mark, since the stream may not be text.
func TestReader(t *testing.T) {
	for content, want := range map[string]string{
		"":                       "",
		"a":                      "a",
		"\ufeffa\r\n":            "a\r\n",
		"\xff\xfea\x00\xe9\x00":  "aé",
		"\xe9\x00\xff\r\n\ufeff": "\xe9\x00\xff\r\n\ufeff",
	} {
		got, err := io.ReadAll(text.NewReader(strings.NewReader(content)))
		if err != nil || string(got) != want {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
}

func TestTrim(t *testing.T) {
	for _, around := range []string{"", " ", "\r\n", "\t", "\u00a0", "\ufeff", "\u200b\u200e", "\u202a \u202c"} {
		if got := text.Trim(around + "a b" + around); got != "a b" {
			t.Errorf("with %q around: %q", around, got)
		}
	}
}

func TestLargeFileIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "archive")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 64<<20+1)); err != nil {
		t.Fatal(err)
	}
	if _, err := text.ReadFile(path); err == nil || !strings.Contains(err.Error(), "archive is larger than 64 MB") {
		t.Errorf("got %v", err)
	}
	if _, err := text.ReadMarked(path); err == nil || !strings.Contains(err.Error(), "archive is larger than 64 MB") {
		t.Errorf("got %v", err)
	}
}
