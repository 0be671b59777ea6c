package container

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/process"
)

// defaultRecoveryTimeout is the default of --recovery_timeout, as in Mesos.
const defaultRecoveryTimeout = 15 * time.Minute

// orders contains the last instructions for the shim, which apply if the agent exits.
type orders struct {
	mu   sync.Mutex
	last shim.Orders
}

// change stores the changed orders. Call it before any action that makes the shim read them.
func (r *running) change(change func(*shim.Orders)) error {
	r.orders.mu.Lock()
	defer r.orders.mu.Unlock()
	change(&r.orders.last)
	if err := shim.WriteOrders(string(r.directory), r.orders.last); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil // The container was already removed.
}

// setStage records the progress of stopping the container. It never goes back to an earlier stage.
func (r *running) setStage(stage shim.Stage) error {
	return r.change(func(o *shim.Orders) { o.Stage = max(o.Stage, stage) })
}

// kill kills all processes of the container.
func (r *running) kill() error {
	if r.FirstPID == 0 {
		return nil // The container terminated while no agent was running.
	}
	err := r.setStage(shim.Killed)
	if err == nil && r.firstIsAlive() {
		return signalProcess(r.FirstPID, r.FirstStart, syscall.SIGKILL) // The shim kills the other processes.
	}
	return errors.Join(err, r.signalAll(syscall.SIGKILL))
}

func (r *running) firstIsAlive() bool {
	first, err := process.ReadStat(r.FirstPID)
	return err == nil && first.StartTime == r.FirstStart && first.Alive()
}

// self returns the process ID and start time of this process.
var self = sync.OnceValues(func() (pid int, start uint64) {
	stat, _ := process.ReadStat(os.Getpid()) // Without the start time, the shim checks the agent's lock.
	return os.Getpid(), stat.StartTime
})

// attachShim makes the shim wait for this agent. If the previous agent was stopping the container, this agent
// continues. The remaining grace period is unknown, so it starts again.
func (ct *container) attachShim(r *running) {
	c := ct.containerizer
	var stage shim.Stage
	err := r.change(func(o *shim.Orders) {
		o.AgentPID, o.AgentStart = self()
		o.Grace, o.RecoveryTimeout, o.Lock = int64(ct.grace()), 0, c.lock.Name()
		if ct.order.GetCheckpoint() {
			o.RecoveryTimeout = int64(c.options.RecoveryTimeout)
		}
		stage = o.Stage
	})
	if c.options.Completed != nil && ct.order.GetCheckpoint() {
		link := os.Symlink(c.options.Completed(ct.order.GetSandbox()), r.directory.file(shim.CompletedFile))
		if !errors.Is(link, os.ErrExist) && !errors.Is(link, os.ErrNotExist) {
			err = errors.Join(err, link)
		}
	}
	if err != nil {
		c.options.Log.Error().Err(err).Str("container", ct.key).Msg("failed to write the orders for the container's shim")
	}
	if r.adopted && (stage == shim.FirstSignaled || stage == shim.AllSignaled) {
		ct.killAfterGrace()
	} else if stage == shim.Killed {
		ct.limitWait()
	}
}

// grace returns the time between SIGTERM and SIGKILL.
func (ct *container) grace() time.Duration {
	if grace := ct.order.GetGraceNanos(); grace > 0 {
		return time.Duration(grace)
	}
	return shim.DefaultGrace
}

func (ct *container) killAfterGrace() {
	go func() {
		select {
		case <-time.After(ct.grace()):
			ct.kill()
		case <-ct.gone:
		}
	}()
}

func (ct *container) kill() {
	ct.limitWait()
	if err := ct.running.kill(); err != nil {
		ct.containerizer.options.Log.Error().Err(err).Str("container", ct.key).Msg("failed to kill the container")
	}
}
