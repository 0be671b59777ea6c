package tasklogs

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"
	"time"
)

// An agent's response is a sequence of frames: a line of JSON, followed by Size bytes of output. The last frame has End,
// so that a client notices an incomplete response. Empty lines show that the agent is still searching.
type frame struct {
	// Task applies to this and the following frames.
	Task    *Task  `json:"task,omitempty"`
	Time    int64  `json:"time,omitempty"`
	Stream  string `json:"stream,omitempty"`
	Size    int    `json:"size,omitempty"`
	Problem string `json:"problem,omitempty"`
	End     bool   `json:"end,omitempty"`
}

// heartbeat is the interval of empty lines. Buffered frames are sent at the same time.
const heartbeat = time.Second

// Serve returns the body of an agent's response with these lines. The caller must close it.
func Serve(all iter.Seq[Lines]) io.ReadCloser {
	body, pipe := io.Pipe()
	go func() {
		var mu sync.Mutex
		out, done := bufio.NewWriterSize(pipe, 64<<10), make(chan struct{})
		write := func(f frame, text []byte) error {
			mu.Lock()
			defer mu.Unlock()
			json.NewEncoder(out).Encode(f) // The writer keeps its first error.
			_, err := out.Write(text)
			return err
		}
		flush := func() {
			mu.Lock()
			defer mu.Unlock()
			out.WriteByte('\n')
			out.Flush()
		}
		go func() {
			for ticks := time.Tick(heartbeat); ; flush() {
				select {
				case <-ticks:
				case <-done:
					return
				}
			}
		}()
		defer pipe.Close()
		defer close(done)
		defer func() { // The HTTP server only recovers its own goroutines.
			if cause := recover(); cause != nil {
				pipe.CloseWithError(fmt.Errorf("the search panicked: %v", cause))
			}
		}()
		var current *Task
		for lines := range all {
			f := frame{Time: lines.Time, Stream: lines.Stream, Size: len(lines.Text), Problem: lines.Problem}
			if lines.Task != current {
				f.Task, current = lines.Task, lines.Task
			}
			if write(f, lines.Text) != nil {
				return
			}
		}
		write(frame{End: true}, nil)
		flush()
	}()
	return body
}

// maxFrame limits the output in a frame, and maxHeader its line of JSON.
const (
	maxFrame  = 4 * maxLine
	maxHeader = 64 << 10
)

// read passes the lines in an agent's response to yield, until that returns false.
func read(body io.Reader, host *Host, yield func(Lines) bool) error {
	in := bufio.NewReaderSize(body, maxHeader)
	var task *Task
	for {
		header, err := in.ReadSlice('\n')
		if err == io.EOF {
			return errors.New("incomplete response")
		} else if err != nil {
			return err
		} else if len(header) == 1 {
			continue
		}
		var f frame
		if err := json.Unmarshal(header, &f); err != nil {
			return fmt.Errorf("invalid response: %w", err)
		}
		if f.Task != nil {
			task, f.Task.Host = f.Task, host
		}
		if f.End {
			return nil
		} else if task == nil || f.Size < 0 || f.Size > maxFrame {
			return errors.New("invalid response")
		}
		lines := Lines{f.Time, task, f.Stream, make([]byte, f.Size), f.Problem}
		if _, err := io.ReadFull(in, lines.Text); err != nil {
			return fmt.Errorf("incomplete response: %w", err)
		}
		if !yield(lines) {
			return nil
		}
	}
}
