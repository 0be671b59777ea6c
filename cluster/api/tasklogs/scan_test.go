package tasklogs

import (
	"strings"
	"testing"
)

// Indented lines belong to the match before them, wherever a buffer ends, and no line is matched twice.
func TestIndentedLinesFollowMatch(t *testing.T) {
	lines := []string{"  first\n", "ERROR one\n", "\tat ERROR\n", "  at main\n", "INFO\n", "  other\n", "ERROR two\n", " last"}
	const want = "ERROR one\n\tat ERROR\n  at main\nERROR two\n last"
	for split := range len(lines) + 1 {
		filter, err := NewFilter("ERROR")
		if err != nil {
			t.Fatal(err)
		}
		each, got := withIndented(filter), ""
		for _, part := range [][]string{lines[:split], lines[split:]} {
			if text := strings.Join(part, ""); text != "" {
				each([]byte(text), func(begin, end int) { got += text[begin:end] })
			}
		}
		if got != want {
			t.Errorf("with a buffer of %d lines: %q", split, got)
		}
	}
}
