package compose

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// This project has more than 10^20 paths, so a check that follows each of them doesn't end.
func TestLoadsDeepDependencies(t *testing.T) {
	file := "services:\n  s0: {image: a}\n  s1: {image: a}\n  s2: {image: a}\n"
	for n := 3; n < 100; n++ {
		file += fmt.Sprintf("  s%d: {image: a, depends_on: [s%d, s%d], links: [s%d]}\n", n, n-1, n-2, n-3)
	}
	documents, err := ReadFiles([]string{"-"}, strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	p, err := Load(t.Context(), documents, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got := sortedKeys(p.model.Services["s99"].DependsOn); !slices.Equal(got, []string{"s96", "s97", "s98"}) {
		t.Errorf("s99 depends on %v", got)
	}
}
