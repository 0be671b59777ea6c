package taskoutput

import (
	"strings"
	"testing"
)

// Output without newlines, such as that of a progress bar, must not fill the memory.
func TestLongLabeledLine(t *testing.T) {
	output := &strings.Builder{}
	lines := &LabeledLines{Out: output, Label: "a | "}
	for range 3 {
		if _, err := lines.Write(make([]byte, maxLine/2)); err != nil {
			t.Fatal(err)
		}
	}
	if got := output.Len(); got != len("a | ")+maxLine+len("\n") || len(lines.begun) != maxLine/2 {
		t.Errorf("%d bytes were written, %d remain", got, len(lines.begun))
	}
}
