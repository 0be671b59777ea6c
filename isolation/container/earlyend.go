package container

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"
)

// limitWait is called when a container is killed. Even after SIGKILL, a process exits only when its file servers have its unwritten
// data. If a server hangs, limitWait reports the container's end early, so that the task can be replaced and the agent drained. The
// container is cleaned up when the server responds.
func (ct *container) limitWait() {
	ct.waitLimited.Do(func() {
		go func() {
			timeout := ct.containerizer.queries.timeout
			for wait := timeout; ; wait = timeout / 5 {
				select {
				case <-ct.gone:
					return
				case <-time.After(wait):
				}
				if ct.containerizer.isClosed() {
					return
				}
				if servers := ct.containerizer.hangingServers(); len(servers) > 0 && ct.stopPermanently() {
					ct.reportEarly(silence(slices.Min(slices.Collect(maps.Keys(servers)))))
					return
				}
			}
		}()
	})
}

// stopPermanently kills all processes of the container, and reports whether its programs can never run again. The shim can't be relied
// on for this, because it kills the other processes only after the first one has exited.
func (ct *container) stopPermanently() bool {
	c := ct.containerizer
	c.mu.Lock()
	target, nested := ct.running, c.nested(ct.key)
	mayStart := target == nil && !ct.isPod() && (ct.state == Running || !ct.destroyed)
	c.mu.Unlock()
	if mayStart || slices.ContainsFunc(nested, func(child *container) bool { child.destroy(nil); return !child.stopPermanently() }) {
		return false
	}
	ct.pauseLock.Lock()
	pause := ct.pause
	ct.pauseLock.Unlock()
	for _, r := range []*running{target, pause} {
		// Stopped processes can't fork while the others are listed.
		if r != nil && errors.Join(r.signalAll(syscall.SIGSTOP), r.signalAll(syscall.SIGKILL)) != nil {
			return false
		}
	}
	return true
}

// reportEarly reports the end of a container, or the failure of its launch, before its cleanup.
func (ct *container) reportEarly(why string) {
	c := ct.containerizer
	c.mu.Lock()
	if ct.outcome != nil {
		c.mu.Unlock()
		return
	}
	end := ct.result(int32(syscall.SIGKILL))
	end.Message = cmp.Or(end.Message, "its cleanup continues in the background, because "+why)
	waiter, launched := ct.waiter, ct.launched
	ct.earlyEnd, ct.abandoned, ct.waiter, ct.launched = end, true, nil, nil
	c.mu.Unlock()
	c.options.Log.Warn().Str("container", ct.key).Str("why", why).Msg("no longer waiting for a killed container")
	if launched != nil {
		launched(0, errors.New(end.Message))
	}
	if waiter != nil {
		waiter(end)
	}
	close(ct.reportedEarly)
}

// takeLaunched returns the function that receives the result of the launch. After reportEarly, the returned function does nothing.
func (ct *container) takeLaunched() func(pid uint32, err error) {
	ct.containerizer.mu.Lock()
	defer ct.containerizer.mu.Unlock()
	launched := ct.launched
	if ct.launched = nil; launched == nil {
		return func(uint32, error) {}
	}
	return launched
}
