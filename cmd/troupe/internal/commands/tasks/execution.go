package tasks

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/execution"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/taskoutput"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// terminalSession connects the local terminal to a task started by this program. The output is read from the task's
// sandbox, where it is complete from the beginning, even after the task has ended.
type terminalSession struct {
	ctx    context.Context
	way    cli.Access
	output *taskoutput.TaskOutput
	screen *terminal.Raw
	stop   context.CancelFunc
}

// echoInterval is the time between reads of a terminal's output. Users wait for the echo of each character.
const echoInterval = 30 * time.Millisecond

// newDialogue connects the terminal to the only task of a job.
func newDialogue(ctx context.Context, way cli.Access, e *execution.Execution) (*terminalSession, error) {
	switch {
	case len(e.Tasks) != 1 || e.Group:
		return nil, errors.New("flag --interactive requires a single task")
	case e.Tasks[0].GetContainer().GetTtyInfo() == nil:
		return nil, errors.New("flag --interactive requires --tty")
	case !isatty.IsTerminal(os.Stdin.Fd()) || !isatty.IsTerminal(os.Stdout.Fd()):
		return nil, errors.New("flag --interactive requires a terminal for input and output")
	}
	c := &terminalSession{way: way, output: taskoutput.OutputOverHTTP(ctx, way, false)}
	c.ctx, c.stop = context.WithCancel(ctx)
	c.output.Interval = echoInterval
	e.Quiet, e.Watch = true, c.watch
	return c, nil
}

func (c *terminalSession) watch(s *framework.Session, offer *mesos.Offer, status *mesos.TaskStatus) {
	container := status.GetContainerStatus().GetContainerId()
	if c.screen == nil && status.GetState() == mesos.TaskState_TASK_RUNNING && container != nil {
		// Until now, Ctrl-C ended this program.
		if screen, err := takeScreen(); err == nil {
			c.screen = screen
			address := offer.GetUrl().GetAddress()
			if agent, err := c.way.Endpoint(net.JoinHostPort(address.GetIp(), strconv.Itoa(int(address.GetPort())))); err == nil {
				go execSession{agent: agent, id: container, input: os.Stdin}.talkOn(c.ctx, screen)
			}
		}
	}
	if c.screen != nil || status.GetState().IsTerminal() { // The task's terminal has already formatted its output.
		c.output.Watch(s, offer, status)
	}
}

func (c *terminalSession) end() {
	c.stop()
	c.output.FinishAll()
	if c.screen != nil {
		c.screen.Restore()
	}
}
