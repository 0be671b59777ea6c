package task

import (
	"regexp"
	"strings"
	"testing"
)

// The original Marathon defines the names of variables by a regular expression.
func FuzzVariable(f *testing.F) {
	noWord := regexp.MustCompile(`\W+`)
	for _, text := range []string{"", "web-1.shop", "-a", "A_b/c", "é", "\xff\xfe", "my env--name!"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, want := variable(text), strings.ToUpper(noWord.ReplaceAllString(text, "_")); got != want {
			t.Errorf("the variable for %q is %q, want %q", text, got, want)
		}
	})
}
