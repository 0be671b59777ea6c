package definition

import (
	"regexp"
	"testing"
)

// The original Marathon defines valid names by regular expressions.
func FuzzNames(f *testing.F) {
	var (
		exact     = regexp.MustCompile(`^[a-zA-Z0-9_/.-]*$`)
		number    = regexp.MustCompile(`^[0-9]+(\.[0-9]+)?$`)
		segment   = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$`)
		container = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?$`)
	)
	for _, text := range []string{"", "a", "web-1.shop", "-a", "a-", "a.", ".", "--", "a\n", "A_b/c", "é", "\xff\xfe", "1", "1.5", ".5", "1.", "1.2.3", "1..2", "my env--name!"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, c := range []struct {
			name      string
			got, want bool
		}{
			{"exact", isExact(text), exact.MatchString(text)},
			{"a number", isNumber(text), number.MatchString(text)},
			{"a part of an id", isName(text, ".-"), segment.MatchString(text)},
			{"a container's name", isName(text, "-"), container.MatchString(text)},
		} {
			if c.got != c.want {
				t.Errorf("%q is %s: %t, not %t", text, c.name, c.want, c.got)
			}
		}
	})
}
