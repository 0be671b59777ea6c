package taskoutput

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path"
	"strconv"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/execution"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// TaskOutput copies the output of running tasks to standard output and standard error.
type TaskOutput struct {
	// Reader returns a function that copies a file in the task's sandbox: each call writes the data added since the last
	// one.
	Reader func(s *framework.Session, offer *mesos.Offer, status *mesos.TaskStatus, name string) func(out io.Writer) error
	// Interval is the time between checks of an unchanged file.
	Interval time.Duration
	// Labeled adds the task's ID to every line.
	Labeled bool

	tasks map[string]*copiedTask
}

type copiedTask struct {
	ended   chan struct{}
	copying sync.WaitGroup
	// notBegun: the task failed before it could write anything, so its files may not exist.
	notBegun bool
}

// Watch must be called for every update of a task. Its files exist from the first update from its agent on. After the
// terminal update, Watch returns when everything is copied.
func (o *TaskOutput) Watch(s *framework.Session, offer *mesos.Offer, status *mesos.TaskStatus) {
	id := status.GetTaskId().GetValue()
	task := o.tasks[id]
	if task == nil {
		if status.GetContainerStatus().GetContainerId() == nil {
			return
		}
		task = &copiedTask{ended: make(chan struct{})}
		if o.tasks == nil {
			o.tasks = map[string]*copiedTask{}
		}
		o.tasks[id] = task
		for name, out := range map[string]io.Writer{"stdout": os.Stdout, "stderr": os.Stderr} {
			read := o.Reader(s, offer, status, name)
			task.copying.Go(func() {
				lines := &LabeledLines{Out: out, Label: id + " | "}
				if o.Labeled {
					out = lines
				}
				if err := o.Follow(read, out, task.ended); err != nil && !task.notBegun {
					fmt.Fprintf(os.Stderr, "failed to read %s of task '%s': %v\n", name, id, err)
				}
				lines.End()
			})
		}
	}
	if status.GetState().IsTerminal() {
		task.notBegun = status.GetReason() == mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED
		o.finish(id)
	}
}

// Follow copies a file until the task has ended and everything is copied. The file may not exist at the beginning.
func (o *TaskOutput) Follow(read func(io.Writer) error, out io.Writer, ended <-chan struct{}) error {
	for {
		select {
		case <-ended:
			return read(out)
		case <-time.After(o.Interval):
			read(out)
		}
	}
}

func (o *TaskOutput) finish(id string) {
	if task := o.tasks[id]; task != nil {
		delete(o.tasks, id)
		close(task.ended)
		task.copying.Wait()
	}
}

// FinishAll is for tasks whose end can't be determined any more.
func (o *TaskOutput) FinishAll() {
	for id := range o.tasks {
		o.finish(id)
	}
}

// maxLine is the maximum length of a labeled line in bytes. Longer lines are split.
const maxLine = 1 << 20

// LabeledLines writes complete lines, so that the lines of several tasks don't mix.
type LabeledLines struct {
	Out   io.Writer
	Label string
	begun []byte // an incomplete line
}

func (l *LabeledLines) Write(p []byte) (int, error) {
	l.begun = append(l.begun, p...)
	whole := bytes.LastIndexByte(l.begun, '\n') + 1
	var text []byte
	for line := range bytes.Lines(l.begun[:whole]) {
		text = append(append(text, l.Label...), line...)
	}
	l.begun = append(l.begun[:0], l.begun[whole:]...)
	if _, err := l.Out.Write(text); err != nil {
		return 0, err
	}
	if len(l.begun) >= maxLine {
		l.End()
	}
	return len(p), nil
}

// End writes the last line if it is incomplete.
func (l *LabeledLines) End() {
	if len(l.begun) > 0 {
		l.Write([]byte{'\n'})
	}
}

// RemoteInterval is the interval between requests to an agent.
const RemoteInterval = 200 * time.Millisecond

// OutputOverHTTP copies the output from the agents, which serve the sandboxes over HTTP.
func OutputOverHTTP(ctx context.Context, way cli.Access, isGroup bool) *TaskOutput {
	return &TaskOutput{Interval: RemoteInterval, Reader: func(s *framework.Session, offer *mesos.Offer, status *mesos.TaskStatus,
		name string) func(io.Writer) error {
		address := offer.GetUrl().GetAddress()
		agent, err := way.Endpoint(net.JoinHostPort(address.GetIp(), strconv.Itoa(int(address.GetPort()))))
		executor, inside := status.GetTaskId().GetValue(), ""
		if isGroup {
			executor, inside = execution.GroupExecutorID, path.Join("tasks", executor)
		} else if status.GetExecutorId() != nil {
			executor = status.GetExecutorId().GetValue()
		}
		file := "/" + path.Join("frameworks", s.FrameworkID().GetValue(), "executors", executor, "runs/latest", inside, name)
		log := sandbox.Output{Agent: agent, File: file, Lines: -1}
		return func(out io.Writer) error {
			if err == nil && ctx.Err() == nil {
				return log.CopyTo(ctx, out)
			}
			return err
		}
	}}
}
