package slurm

import (
	"io"
	"strings"
	"testing"
	"time"
)

// lateReader accepts nothing until it is released.
type lateReader struct {
	strings.Builder
	released <-chan time.Time
}

func (r *lateReader) Write(p []byte) (int, error) {
	if r.Len() == 0 {
		<-r.released
	}
	return r.Builder.Write(p)
}

// The output that a task has written before its exit reaches a reader that continues only after the delay.
func TestOutputWaitsForSlowReader(t *testing.T) {
	reader := &lateReader{released: time.After(100 * time.Millisecond)}
	piped, finish, err := pipeOutputs([2]io.Writer{&lineWriter{out: reader}, nil}, time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	output := strings.Repeat("a line\n", 9000) // It fits into a pipe, but takes two reads.
	if _, err := io.WriteString(piped[0], output); err != nil {
		t.Fatal(err)
	}
	if finish(); reader.String() != output {
		t.Errorf("got %d of %d bytes", reader.Len(), len(output))
	}
}
