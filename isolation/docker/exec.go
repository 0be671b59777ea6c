package docker

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/command"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// RunCommand runs the command of a check in a container and returns its wait status. The output is appended to the
// task's file checks.log.
func (c *Containerizer) RunCommand(ctx context.Context, order *local.RunCheck) *local.CheckCompleted {
	failed := func(err error) *local.CheckCompleted { return &local.CheckCompleted{Error: err.Error()} }
	ct := c.find(order.GetContainerId())
	if ct == nil || !ct.isRunning() {
		return failed(errors.New("the container is not running"))
	}
	options, err := execOptions(order.GetCommand())
	if err != nil {
		return failed(err)
	}
	id, stream, err := c.exec(ctx, ct, options)
	if err != nil {
		return failed(err)
	}
	defer ct.forgetExec(id)
	defer stream.Close()
	defer context.AfterFunc(ctx, stream.Close)()
	if err := ct.keepOutput(stream.Reader); err != nil && ctx.Err() == nil {
		return failed(err)
	}
	if ctx.Err() != nil {
		c.signalExec(id, syscall.SIGKILL)
		return &local.CheckCompleted{Message: ctx.Err().Error()}
	}
	result, err := c.inspectExec(ctx, id)
	if err != nil {
		return failed(err)
	}
	return &local.CheckCompleted{ExitStatus: int32(result.ExitCode&0xff) << 8}
}

// ImageCheck returns the HEALTHCHECK of a container's image with its command, or nil if there is none.
func (c *Containerizer) ImageCheck(ctx context.Context, id *mesos.ContainerID) (*dockerrun.Check, *mesos.CommandInfo, error) {
	ct := c.find(id)
	if ct == nil || !ct.isRunning() {
		return nil, nil, errors.New("the container is not running")
	}
	var check *dockerrun.Check
	err := c.call(ctx, "inspect a container", func(ctx context.Context, api *client.Client) error {
		found, err := api.ContainerInspect(ctx, ct.name(), client.ContainerInspectOptions{})
		if config := found.Container.Config; err == nil && config != nil && config.Healthcheck != nil {
			of := config.Healthcheck
			check = dockerrun.CheckOf(&v1.HealthConfig{Test: of.Test, Interval: of.Interval, Timeout: of.Timeout, StartPeriod: of.StartPeriod, Retries: of.Retries}, config.Shell)
		}
		return err
	})
	if check == nil {
		return nil, nil, err
	}
	return check, &mesos.CommandInfo{Shell: new(false), Value: &check.Program[0], Arguments: check.Program[1:]}, nil
}

// exec starts a command in a container. The caller must call forgetExec after the command has exited. If the agent exits
// earlier, the next one kills the command.
func (c *Containerizer) exec(ctx context.Context, ct *dockerContainer, options client.ExecCreateOptions) (id string, stream client.HijackedResponse, err error) {
	err = c.engine.do(ctx, func(ctx context.Context, api *client.Client) error {
		made, err := api.ExecCreate(ctx, ct.name(), options)
		if err != nil {
			return err
		}
		os.WriteFile(ct.directory.file(execPrefix+made.ID), nil, 0o600) // On a full disk, commands must still run.
		attached, err := api.ExecAttach(ctx, made.ID, client.ExecAttachOptions{TTY: options.TTY})
		if err != nil {
			ct.forgetExec(made.ID)
		}
		id, stream = made.ID, attached.HijackedResponse
		return err
	})
	return id, stream, err
}

// execPrefix is the beginning of the names of files in the runtime directory that mark running commands.
const execPrefix = "exec-"

func (ct *dockerContainer) forgetExec(id string) { os.Remove(ct.directory.file(execPrefix + id)) }

// killFormerExecs kills the commands that the previous agent has left in the container.
func (ct *dockerContainer) killFormerExecs() {
	for _, path := range host.Glob(string(ct.directory), execPrefix+"*") {
		id := strings.TrimPrefix(filepath.Base(path), execPrefix)
		go func() {
			ct.containerizer.signalExec(id, syscall.SIGKILL)
			ct.forgetExec(id)
		}()
	}
}

func (c *Containerizer) inspectExec(ctx context.Context, id string) (found client.ExecInspectResult, err error) {
	err = c.call(ctx, "inspect a command", func(ctx context.Context, api *client.Client) error {
		found, err = api.ExecInspect(ctx, id, client.ExecInspectOptions{})
		return err
	})
	return found, err
}

// awaitExec inspects a command until done returns true.
func (c *Containerizer) awaitExec(ctx context.Context, id string, done func(client.ExecInspectResult) bool) (client.ExecInspectResult, error) {
	for attempt := 0; ; attempt++ {
		wait := backoff.Nth(attempt, time.Millisecond, retryInterval)
		found, err := c.inspectExec(ctx, id)
		if err != nil || done(found) {
			return found, err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return found, ctx.Err()
		}
	}
}

// execOptions returns the engine's options for a command whose output is read.
func execOptions(info *mesos.CommandInfo) (client.ExecCreateOptions, error) {
	environment, err := command.Variables(info.GetEnvironment())
	options := client.ExecCreateOptions{AttachStdout: true, AttachStderr: true, Env: environment}
	if info.GetShell() {
		options.Cmd = []string{"/bin/sh", "-c", info.GetValue()}
	} else {
		options.Cmd = append([]string{info.GetValue()}, info.GetArguments()...)
	}
	return options, err
}

// keepOutput appends the output of a command to the task's file checks.log.
func (ct *dockerContainer) keepOutput(from io.Reader) error {
	account, err := host.LookUp(ct.order.GetUser())
	if err != nil {
		return err
	}
	file, err := account.OpenCheckOutput(ct.order.GetSandbox())
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = stdcopy.StdCopy(file, file, from)
	return err
}

// signalExec sends a signal to a command in a container, because the engine's API doesn't support this. If the engine is
// still starting the command, signalExec waits for its process. The second inspection ensures that the process ID wasn't
// reused.
func (c *Containerizer) signalExec(id string, signal syscall.Signal) {
	ctx, cancel := context.WithTimeout(c.life, requestTimeout)
	defer cancel()
	found, err := c.awaitExec(ctx, id, func(found client.ExecInspectResult) bool {
		return found.PID != 0 || !found.Running && found.ExitCode != 0 // The start can fail.
	})
	if err != nil || !found.Running {
		return
	}
	process, err := unix.PidfdOpen(found.PID, 0)
	if err != nil {
		return
	}
	defer unix.Close(process)
	if found, err := c.inspectExec(ctx, id); err == nil && found.Running {
		unix.PidfdSendSignal(process, signal, nil, 0)
	}
}
