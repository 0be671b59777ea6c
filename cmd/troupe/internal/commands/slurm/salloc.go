package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// The job of salloc, or of srun outside a job, only keeps resources. Its script reads its exit status from a named pipe, which
// the command keeps open through a session. So the job also ends if the command is killed or disconnected.
const (
	// The first pause ends a job whose command never arrives. The second one gives an interrupted command the time to cancel it.
	holdingScript = `#!/bin/sh
trap '' USR1 USR2
` + pb.StepTrap + `
cd "$MESOS_SANDBOX" && command -p mkfifo -m 600 status || exit
(command -p sleep 60; : > status) &
read status < status || { command -p sleep 5; exit 1; }
exit "$status"
`
	sessionScript = `cd "$MESOS_SANDBOX" || exit; until [ -p status ]; do command -p sleep 0.02; done; exec 3> status; echo; read status && echo "$status" >&3`
)

func defineSalloc(set *pflag.FlagSet) func(invocation) error {
	r := defineRequest(set)
	return func(call invocation) error {
		if err := r.apply(set, call.settings); err != nil {
			return err
		}
		r.job.Name = cmp.Or(r.job.Name, "interactive")
		if len(call.args) == 0 {
			call.args = []string{cmp.Or(os.Getenv("SHELL"), "/bin/sh")}
		}
		return r.hold(call, func() (int, error) {
			r.inform(call, "Granted job allocation %d", currentAttempt().job)
			defer r.inform(call, "Relinquishing job allocation %d", currentAttempt().job)
			process := exec.CommandContext(call.Context(), call.args[0], call.args[1:]...)
			process.Cancel = func() error { return process.Process.Signal(syscall.SIGTERM) }
			process.Dir, process.Stdin, process.Stdout, process.Stderr = r.job.Directory, call.InOrStdin(), call.OutOrStdout(), call.ErrOrStderr()
			if err := process.Run(); process.ProcessState == nil {
				return 1, err
			}
			return shellStatus(process.ProcessState), nil
		})
	}
}

func (r *request) inform(call invocation, format string, job uint32) {
	if !r.quiet {
		fmt.Fprintf(call.ErrOrStderr(), call.Name()+": "+format+"\n", job)
	}
}

// hold submits a job, calls work as a part of it, and ends it with the resulting exit status.
func (r *request) hold(call invocation, work func() (int, error)) error {
	r.job.Name, r.job.Script, r.job.NoRequeue = cmp.Or(r.job.Name, filepath.Base(call.args[0])), holdingScript, true
	c, status, err := r.submit(call)
	if err != nil {
		return err
	}
	ctx, id, exit := call.Context(), status.Id, 0
	a, release, err := r.awaitStart(call, c, id)
	if err == nil {
		exit, err = a.visit(call, work)
	}
	if err != nil || ctx.Err() != nil {
		if _, cancelErr := c.Change(context.WithoutCancel(ctx), batchjobs.Selection{ID: id}, pb.ChangeJob_CANCEL); cancelErr != nil || ctx.Err() == nil {
			return errors.Join(err, cancelErr)
		}
		r.inform(call, "Job allocation %d has been revoked", id)
		return exitWith(cmp.Or(exit, 130))
	}
	release(exit)
	// The result of the work counts, even if the queue doesn't confirm the end.
	ctx, cancel := context.WithTimeout(ctx, batchjobs.DefaultGrace)
	defer cancel()
	if status, err = c.Wait(ctx, id); err == nil {
		if ended := onlyRow(status); ended.state() != "COMPLETED" && ended.state() != "FAILED" {
			fmt.Fprintf(call.ErrOrStderr(), "%s: error: %v\n", call.Name(), ended.asError())
			exit = cmp.Or(exit, 1)
		}
	}
	return exitWith(exit)
}

// visit calls work with the variables of the attempt, and with a folder for its steps.
func (a attempt) visit(call invocation, work func() (int, error)) (int, error) {
	folder, err := os.MkdirTemp("", "troupe-steps-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(folder)
	if err := cmp.Or(a.join(call), os.Setenv(stepFolderVariable, folder)); err != nil {
		return 0, err
	}
	return work()
}

// onlyRow returns the row of a job that isn't an array.
func onlyRow(status *pb.Status) row {
	return row{Status: status, item: slices.Collect(status.AllItems())[0]}
}

func (r row) asError() error {
	return fmt.Errorf("job %s has ended as %s: %s", r.id(), r.state(), cli.Printable(cmp.Or(r.item.Message, r.Reason)))
}

// awaitStart returns when the script of a job runs. release ends it.
func (r *request) awaitStart(call invocation, c batchjobs.Client, id uint32) (a attempt, release func(status int), err error) {
	const quietTime, settleTime = 3 * time.Second, 5 * time.Second
	announce := sync.OnceFunc(func() { r.inform(call, "job %d queued and waiting for resources", id) })
	// The failure to enter an attempt is final only if the attempt lasts. On a host without the directory, it doesn't.
	var failure error
	var failed time.Time
	for began := time.Now(); sleep.For(call.Context(), min(max(time.Since(began)/10, 20*time.Millisecond), 2*time.Second)); {
		status, err := c.Job(call.Context(), id, true)
		if err != nil {
			return a, nil, err
		}
		switch current := onlyRow(status); {
		case status.State.Ended():
			return a, nil, current.asError()
		case current.waits() && time.Since(began) > quietTime:
			announce()
		case current.state() != "RUNNING" || current.item.Started == 0:
		case current.item.Attempts != a.item.GetAttempts():
			a = attemptOf(status, current.item)
			if release, failure = a.openSession(call); failure == nil {
				return a, release, nil
			}
			failed = time.Now()
		case time.Since(failed) > settleTime:
			return a, nil, failure
		}
	}
	return a, nil, call.Context().Err()
}

func (a attempt) openSession(call invocation) (release func(status int), err error) {
	session, err := a.shell(call.Context(), call, 0, false, sessionScript)
	if err != nil {
		return nil, err
	}
	var problem strings.Builder
	session.Stderr = &problem
	input, inputErr := session.StdinPipe()
	output, outputErr := session.StdoutPipe()
	if err := cmp.Or(inputErr, outputErr, session.Start()); err != nil {
		return nil, err
	}
	if _, err := output.Read(make([]byte, 1)); err != nil {
		err = cmp.Or(session.Wait(), err)
		return nil, fmt.Errorf("enter job %d: %s", a.job, cmp.Or(strings.TrimSpace(problem.String()), err.Error()))
	}
	return func(status int) {
		fmt.Fprintln(input, status)
		_ = session.Wait() // The end of the job can kill the session.
	}, nil
}
