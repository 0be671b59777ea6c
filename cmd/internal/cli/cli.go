// Package cli contains code shared by the commands of troupe: finding and accessing a cluster, looking up tasks,
// checking arguments, and exit statuses.
package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// UsageError is an error in the command line. The program then refers to the command's help.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }
func (e UsageError) Unwrap() error { return e.Err }

// ExitStatus ends the program with that status and without a message.
type ExitStatus int

func (s ExitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// NoArguments accepts only flags.
func NoArguments(command *cobra.Command, args []string) error {
	return Arguments(0, 0, "")(command, args)
}

// Exit statuses for scripts. All other errors result in 1.
const (
	StatusNotFound    = 3 // The cluster has no such agent, framework, task or file.
	StatusUnreachable = 4 // There is no leading master, or it doesn't respond.
	StatusRefused     = 5 // The user isn't allowed to do this, or it is currently not possible.
	StatusNotRunning  = 6 // The change was made, but the tasks that it started fail.
)

// failure is an error with an exit status.
type failure struct {
	error
	status int
}

func (f failure) Unwrap() error { return f.error }

func withStatus(status int, err error) error { return failure{err, status} }

// NotFound marks an error about a missing object.
func NotFound(err error) error { return withStatus(StatusNotFound, err) }

// IsNotFound reports whether an error is about something that doesn't exist.
func IsNotFound(err error) bool { return StatusOf(ForScripts(err)) == StatusNotFound }

// Refused marks an error as a refusal.
func Refused(err error) error { return withStatus(StatusRefused, err) }

// NotRunning marks an error as one about a change whose tasks fail.
func NotRunning(err error) error { return withStatus(StatusNotRunning, err) }

// forScripts is an error that determines the exit status.
type forScripts struct{ error }

func (t forScripts) Unwrap() error { return t.error }

// ForScripts makes the program exit with a specific status for each type of error. The exceptions in docs/reference/cli.md, such
// as commands that return the status of another program, don't use it and exit with 1.
func ForScripts(err error) error {
	if err == nil {
		return nil
	}
	return forScripts{err}
}

// StatusOf returns the exit status for an error.
func StatusOf(err error) int {
	if exit, ok := errors.AsType[ExitStatus](err); ok {
		return int(exit)
	}
	if !errors.As(err, new(forScripts)) {
		return 1
	}
	if failed, ok := errors.AsType[failure](err); ok {
		return failed.status
	}
	var answer *HTTPError
	if !errors.As(err, &answer) {
		return 1
	}
	switch answer.Status {
	case http.StatusNotFound:
		return StatusNotFound
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusConflict:
		return StatusRefused
	case http.StatusServiceUnavailable:
		return StatusUnreachable
	}
	return 1
}

// AtLeader makes a command use the leading master. names returns completions for the arguments; nil if there are none.
// The returned cluster is for commands that also need its services.
func AtLeader(command *cobra.Command, set *flags.Set, names func(context.Context, Endpoint) ([]string, error),
	run func(command *cobra.Command, leader Endpoint, args []string) error) *Cluster {
	cluster := WithLeader(command, set, names, run)
	work := command.RunE
	command.RunE = func(command *cobra.Command, args []string) error { return ForScripts(work(command, args)) }
	return cluster
}

// WithLeader is like AtLeader for the commands that always exit with status 1 after an error.
func WithLeader(command *cobra.Command, set *flags.Set, names func(context.Context, Endpoint) ([]string, error),
	run func(command *cobra.Command, leader Endpoint, args []string) error) *Cluster {
	master, way := DefineMasterFlags(set), DefineAccessFlags(set)
	if names != nil {
		command.ValidArgsFunction = Complete(master, way, names)
	}
	command.RunE = func(command *cobra.Command, args []string) error {
		leader, err := master.Leader(command.Context(), way)
		if err != nil {
			return err
		}
		return run(command, leader, args)
	}
	return ClusterOf(set, master, way)
}

// Arguments checks the number of arguments; most can be Any. what describes the missing arguments, such as "a task ID".
func Arguments(least, most int, what string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return UsageError{errors.New("expected " + what)}
		case len(args) > most:
			return UsageError{fmt.Errorf("unexpected argument %q", args[most])}
		}
		return nil
	}
}

// Any number of arguments.
const Any = 1 << 30
