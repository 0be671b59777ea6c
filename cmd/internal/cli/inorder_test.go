package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// Each step waits for the output of the next one, so they write in reverse order. The last one also exceeds maxHeld.
func TestInOrderKeepsOrderOfConcurrentSteps(t *testing.T) {
	written := []chan struct{}{make(chan struct{}), make(chan struct{}), make(chan struct{})}
	long := strings.Repeat("x", maxHeld)
	var out strings.Builder
	err := InOrder(3, 3, &out, &out, func(step int, stdout, stderr io.Writer) {
		if step < 2 {
			<-written[step+1]
		}
		fmt.Fprint(stdout, "out", step)
		fmt.Fprint(stderr, "err", step)
		if close(written[step]); step == 2 {
			io.WriteString(stdout, long)
		}
	})
	if err != nil || out.String() != "out0err0out1err1out2err2"+long {
		t.Errorf("got %.40q with %d bytes, error %v", out.String(), out.Len(), err)
	}
}

func TestInOrderReportsLostOutput(t *testing.T) {
	reader, closed := io.Pipe()
	reader.Close()
	written := make(chan struct{})
	err := InOrder(2, 2, closed, closed, func(step int, stdout, _ io.Writer) {
		if step == 1 {
			fmt.Fprint(stdout, "held back")
			close(written)
		}
		<-written
	})
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
}
