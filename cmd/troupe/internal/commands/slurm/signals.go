package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/text"
)

// signalNames are ordered by their numbers in Linux, beginning with 1.
var signalNames = strings.Fields(`HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU
	URG XCPU XFSZ VTALRM PROF WINCH`)

// signalName converts 10 and sigusr1 to USR1.
func signalName(value string) string {
	if number, _ := strconv.Atoi(value); number > 0 && number <= len(signalNames) {
		return signalNames[number-1]
	}
	return strings.TrimPrefix(strings.ToUpper(value), "SIG")
}

// mark returns the value of pb.StepVariable. For the empty step, it is the beginning that all steps have in common.
func (a attempt) mark(node int, step string) string {
	return path.Join(a.framework, a.taskID(node), step) + "/"
}

// signalSteps sends a signal to the processes of a step on a node, or to those of all steps.
func (a attempt) signalSteps(call invocation, node int, step, name string) error {
	const script = pb.MarkedFunction + `for pid in $(marked %s); do kill -s %s $pid || [ ! -e /proc/$pid ] || exit; done`
	return a.signal(call, node, fmt.Sprintf(script, text.Quote(pb.StepVariable+"="+a.mark(node, step)), text.Quote(name)))
}

// signalScript sends a signal to the job's script, or to its process group.
func (a attempt) signalScript(call invocation, withChildren bool, name string) error {
	target := "$pid"
	if withChildren {
		target = "-$pid"
	}
	return a.signal(call, 0, fmt.Sprintf(`read pid < "$MESOS_SANDBOX/script.pid" && kill -s %s -- %s`, text.Quote(name), target))
}

// signal runs a script that sends a signal. The signal can end the job, and the script with it.
func (a attempt) signal(call invocation, node int, script string) error {
	output, err := a.output(call, node, "echo began; ("+script+") || echo failed", nil)
	if output == "began\n" {
		return nil
	}
	return fmt.Errorf("send a signal to task %s: %w", a.taskID(node), cmp.Or(err, errors.New("kill has failed")))
}

// stepSignal returns the signal of sbatch --signal and the time until it is due; no name if there is none, or if it has passed.
func stepSignal() (name string, delay time.Duration) {
	var seconds int
	script, err := os.Stat(filepath.Join(os.Getenv("MESOS_SANDBOX"), "script")) // It was written at the start of the job.
	if n, _ := fmt.Sscan(os.Getenv(stepSignalVariable), &name, &seconds); err != nil || n < 2 {
		return "", 0
	}
	if delay = time.Until(script.ModTime().Add(time.Duration(seconds) * time.Second)); delay < 0 {
		return "", 0
	}
	return name, delay
}

// outliveOwnJob lets a command in a job report its result, although its request makes the queue stop that job. submitit fails
// unless `scontrol requeue` succeeds.
func outliveOwnJob() {
	if os.Getenv(nodeVariable) != "" {
		signal.Ignore(syscall.SIGTERM)
	}
}

// terminate sends SIGTERM to a step, unless the whole job is being stopped. Many programs abort their cleanup at a second signal.
// It ignores errors, because the tasks are killed after the grace period.
func terminate(interrupted invocation, l *layout) {
	const reportTime = 500 * time.Millisecond // for an agent to notify the queue
	call, a := invocation{Command: &cobra.Command{}}, currentAttempt()
	call.SetContext(context.WithoutCancel(interrupted.Context()))
	time.Sleep(reportTime)
	stopping, _ := (&filter{ids: []string{os.Getenv("SLURM_JOB_ID")}, states: []string{"CG"}}).find(call)
	for _, node := range l.nodes {
		if len(stopping) == 0 {
			go a.signalSteps(call, node, l.id, "TERM")
		}
	}
}
