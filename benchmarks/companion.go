package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
)

// A role is a function of this program that runs in its own process, so that its CPU time and garbage are separate from the
// measuring process. Arguments and results are sent as JSON.
type role[A any] string

var roles = map[string]func(ctx context.Context, arguments string) error{}

func newRole[A any](name string, play func(ctx context.Context, arguments A)) role[A] {
	roles[name] = func(ctx context.Context, text string) error {
		return catch(func() {
			var arguments A
			check(json.Unmarshal([]byte(text), &arguments))
			play(ctx, arguments)
		})
	}
	return role[A](name)
}

// tell sends a result to the process that started this one.
func tell(what any) { check(json.NewEncoder(os.Stdout).Encode(what)) }

// awaitEnd returns when companion.stop is called.
func awaitEnd() { must(io.Copy(io.Discard, os.Stdin)) }

func newPlayCommand() *cobra.Command {
	return &cobra.Command{
		Use: "play ROLE ARGUMENTS", Args: cobra.ExactArgs(2), Hidden: true,
		RunE: func(command *cobra.Command, args []string) error {
			play, known := roles[args[0]]
			if !known {
				return fmt.Errorf("unknown role %q", args[0])
			}
			return play(command.Context(), args[1])
		},
	}
}

// companion is a process that plays a role.
type companion struct {
	ctx     context.Context
	role    string
	command *exec.Cmd
	stdin   io.WriteCloser
	output  *json.Decoder
}

// line returns the command line that plays the role.
func (r role[A]) line(arguments A) []string {
	return []string{must(os.Executable()), "play", string(r), string(must(json.Marshal(arguments)))}
}

func (r role[A]) start(ctx context.Context, arguments A) *companion {
	line := r.line(arguments)
	return r.startAs(ctx, exec.CommandContext(ctx, line[0], line[1:]...))
}

// startAs starts a command that runs the role's line.
func (r role[A]) startAs(ctx context.Context, command *exec.Cmd) *companion {
	c := &companion{ctx: ctx, role: string(r), command: command}
	c.command.Stderr = os.Stderr
	c.stdin = must(c.command.StdinPipe())
	c.output = json.NewDecoder(must(c.command.StdoutPipe()))
	check(c.command.Start())
	return c
}

func (c *companion) pid() int { return c.command.Process.Pid }

// giveWay sets the lowest priority, for work that would normally run on other machines.
func (c *companion) giveWay() {
	const lowest = 19
	for _, thread := range must(os.ReadDir(fmt.Sprintf("/proc/%d/task", c.pid()))) { // later threads inherit the priority
		id := must(strconv.Atoi(thread.Name()))
		if err := syscall.Setpriority(syscall.PRIO_PROCESS, id, lowest); !errors.Is(err, syscall.ESRCH) {
			check(err)
		}
	}
}

// say sends a request to the standard input of the process.
func (c *companion) say(what any) error { return json.NewEncoder(c.stdin).Encode(what) }

// hear receives the next result. If there is none, the error is the reason why the process exited.
func (c *companion) hear(into any) error {
	if err := c.output.Decode(into); err != nil {
		return fmt.Errorf("%s: %w", c.role, cmp.Or(context.Cause(c.ctx), c.stop(), err))
	}
	return nil
}

// stop lets the process exit and waits for it.
func (c *companion) stop() error {
	c.stdin.Close()
	return c.command.Wait()
}
