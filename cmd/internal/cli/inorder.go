package cli

import (
	"bytes"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Parallel is the number of requests that a command sends to a node at the same time.
const Parallel = 64

// Ahead starts a request in the background. The returned function waits for its result.
func Ahead[T any](request func() (T, error)) func() (T, error) {
	result := sync.OnceValues(request)
	go result()
	return result
}

// InOrder runs a number of steps, up to limit at a time. Their output appears as if they had run one after another. It returns
// an error if output that was held back can't be written.
func InOrder(steps, limit int, stdout, stderr io.Writer, run func(step int, stdout, stderr io.Writer)) error {
	var running errgroup.Group
	running.SetLimit(limit)
	next := make(chan struct{})
	close(next)
	for step := range steps {
		own, ended := &turn{begins: next}, make(chan struct{})
		next = ended
		running.Go(func() error {
			defer close(ended)
			run(step, turnWriter{own, stdout}, turnWriter{own, stderr})
			return own.await()
		})
	}
	return running.Wait()
}

// maxHeld limits the bytes that a step holds back. A step with more output waits for its turn.
const maxHeld = 256 << 10

// turn holds back the output of a step until the previous one has ended.
type turn struct {
	begins <-chan struct{}
	mu     sync.Mutex
	held   []heldOutput
	size   int
}

type heldOutput struct {
	out  io.Writer
	data []byte
}

// await waits for the turn, and writes the output that was held back.
func (t *turn) await() error {
	<-t.begins
	for ; len(t.held) > 0; t.held = t.held[1:] {
		if _, err := t.held[0].out.Write(t.held[0].data); err != nil {
			return err
		}
	}
	return nil
}

type turnWriter struct {
	*turn
	out io.Writer
}

func (w turnWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-w.begins:
	default:
		if w.size += len(p); w.size <= maxHeld {
			w.held = append(w.held, heldOutput{w.out, bytes.Clone(p)})
			return len(p), nil
		}
	}
	if err := w.await(); err != nil {
		return 0, err
	}
	return w.out.Write(p)
}
