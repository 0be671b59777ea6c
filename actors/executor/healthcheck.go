package executor

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// healthCheck determines the health of a task and kills it after too many consecutive failures (Mesos:
// checks/health_checker.cpp).
//
// A check with retries follows the rules of Docker: the task is unhealthy only after that many consecutive failures. An earlier failure
// is reported with local.RetryingLabel, so the task can keep its requests, but no other task is stopped in reliance on it.
type healthCheck struct {
	// Until this time, failures don't count if the task was never healthy.
	graceEnd time.Time
	grace    time.Duration
	limit    uint32
	retries  uint32 // 0 under the rules of Mesos

	// initializing: there is no result yet.
	initializing bool
	// streak counts all consecutive failures, and failures only those since the task is unhealthy.
	streak, failures uint32
	// confirmed means that this run of the executor has reported a success. The stored status can't replace this field. An agent with a
	// full disk forwards updates without storing them, so the framework may have received a later failure.
	confirmed bool
	// explained: the reason of a failure has been reported, although it doesn't count yet.
	explained bool
}

// usualStart is the time that most tasks need before they answer. A slower task may never answer, so the reason is
// reported to operators.
const usualStart = 5 * time.Second

// usualStartInterval is Docker's default.
const usualStartInterval = 5 * time.Second

// newHealthCheck continues with the result in the task's last status, which may come from the previous run of the
// executor.
func newHealthCheck(ctx actors.Context, t *task, info *mesos.HealthCheck) *checker {
	grace := seconds(info.GetGracePeriodSeconds())
	h := &healthCheck{
		graceEnd: ctx.Now().Add(grace), grace: grace, limit: info.GetConsecutiveFailures(),
		initializing: t.last == nil || t.last.Healthy == nil,
	}
	if !h.initializing && !t.last.GetHealthy() {
		if h.streak = 1; demands.Label(t.last.GetLabels(), local.RetryingLabel) == "" {
			h.failures = 1
		}
	}
	c := &checker{
		task: t, judge: h, probe: healthProbe(info, demands.Label(t.info.GetLabels(), local.CheckOriginLabel)),
		delay: seconds(info.GetDelaySeconds()), interval: seconds(info.GetIntervalSeconds()), timeout: seconds(info.GetTimeoutSeconds()),
	}
	h.useRetries(c, &local.ImageCheckSettings{})
	return c
}

// useRetries applies the settings of the task, or else those of its image, which arrive with each result.
func (h *healthCheck) useRetries(c *checker, image *local.ImageCheckSettings) {
	labels := c.task.info.GetLabels()
	retries, _ := strconv.ParseUint(demands.Label(labels, local.CheckRetriesLabel), 10, 32)
	startInterval, _ := time.ParseDuration(demands.Label(labels, local.CheckStartIntervalLabel))
	if h.retries, c.startInterval = cmp.Or(uint32(retries), image.Retries), max(startInterval, 0); h.retries > 0 {
		c.startInterval = cmp.Or(c.startInterval, usualStartInterval)
	}
	c.interval = cmp.Or(time.Duration(image.IntervalNanos), c.interval)
	// A starting task is checked more often than Docker does, which must not shorten its time.
	period := cmp.Or(c.task.info.GetHealthCheck().GetGracePeriodSeconds(), time.Duration(image.StartPeriodNanos).Seconds())
	grace := seconds(period + float64(h.retries)*c.interval.Seconds())
	h.graceEnd, h.grace = h.graceEnd.Add(grace-h.grace), grace
}

func (h *healthCheck) result(ctx actors.Context, e *Executor, t *task, result *mesos.CheckStatusInfo, completed *local.CheckCompleted) {
	if isHealthy(result) {
		h.success(ctx, e, t)
	} else {
		h.failure(ctx, e, t, failureOf(completed))
	}
}

// failureOf describes the failure of a health check.
func failureOf(completed *local.CheckCompleted) string {
	if completed.GetExitStatus() != 0 {
		return "the command " + waitStatus(completed.GetExitStatus()).String()
	}
	return cmp.Or(completed.GetError(), completed.GetMessage(), "no answer")
}

// success reports the first success, and the first one after failures.
func (h *healthCheck) success(ctx actors.Context, e *Executor, t *task) {
	hasChanged := !h.confirmed || h.streak > 0
	h.initializing, h.confirmed, h.streak, h.failures = false, true, 0, 0
	if hasChanged {
		h.report(ctx, e, t, new(true), "")
	}
}

// failure reports each failure after the grace period, but only the first of those that leave retries.
func (h *healthCheck) failure(ctx actors.Context, e *Executor, t *task, why string) {
	h.streak++
	if began := h.starts(ctx.Now()); !began.IsZero() {
		ctx.Log().Info().Str("task", t.id()).Str("reason", why).Msg("ignoring a failed health check during the grace period")
		if !h.explained && ctx.Now().Sub(began) >= usualStart {
			h.explained = true
			h.report(ctx, e, t, nil, why)
		}
		return
	}
	if h.isRetrying() {
		if h.streak == 1 {
			h.report(ctx, e, t, new(false), why)
		}
		return
	}
	h.failures++
	h.report(ctx, e, t, new(false), why)
	if h.failures >= h.limit {
		ctx.Log().Warn().Str("task", t.id()).Uint32("failures", h.failures).Msg("killing an unhealthy task")
		t.group.unhealthy, t.group.failedCheck = true, why
		e.kill(ctx, t, t.grace())
	}
}

// isRetrying reports whether the latest check has failed, but not yet made the task unhealthy.
func (h *healthCheck) isRetrying() bool {
	return h.failures == 0 && h.streak > 0 && h.streak < h.retries
}

func (h *healthCheck) starts(now time.Time) time.Time {
	if h.initializing && (h.inGrace(now) || h.isRetrying()) {
		return h.graceEnd.Add(-h.grace)
	}
	return time.Time{}
}

func (h *healthCheck) inGrace(now time.Time) bool {
	if h.graceEnd.Sub(now) > h.grace {
		h.graceEnd = now.Add(h.grace) // The clock was set back.
	}
	return h.grace > 0 && !now.After(h.graceEnd)
}

// report sends the health of the task; nil means unknown.
func (h *healthCheck) report(ctx actors.Context, e *Executor, t *task, healthy *bool, why string) {
	e.update(ctx, nextStatus(ctx, t, mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED, func(status *mesos.TaskStatus) {
		status.Healthy = healthy
		status.Message = nil
		if why != "" {
			status.Message = &why
		}
		markRetrying(status, healthy != nil && h.isRetrying())
	}))
}

func markRetrying(status *mesos.TaskStatus, isRetrying bool) {
	isMark := func(label *mesos.Label) bool { return label.GetKey() == local.RetryingLabel }
	labels := slices.DeleteFunc(status.GetLabels().GetLabels(), isMark)
	if isRetrying {
		labels = append(labels, &mesos.Label{Key: new(local.RetryingLabel), Value: new("true")})
	}
	if status.Labels = nil; len(labels) > 0 {
		status.Labels = &mesos.Labels{Labels: labels}
	}
}

// isHealthy evaluates a result. A missing result counts as a failure.
func isHealthy(result *mesos.CheckStatusInfo) bool {
	switch result.GetType() {
	case mesos.CheckInfo_COMMAND:
		return result.GetCommand().GetExitCode() == 0
	case mesos.CheckInfo_HTTP:
		code := result.GetHttp().GetStatusCode()
		return code >= 200 && code < 400
	case mesos.CheckInfo_TCP:
		return result.GetTcp().GetSucceeded()
	}
	return false
}

// Addresses for HTTP and TCP checks, since tasks use the host's network.
const (
	loopback4 = "127.0.0.1"
	loopback6 = "::1"
)

// checkProbe returns nil for an unknown type of check. Checks and health checks define the same three methods in
// different messages.
func checkProbe(info *mesos.CheckInfo) *local.RunCheck {
	switch info.GetType() {
	case mesos.CheckInfo_COMMAND:
		return &local.RunCheck{Probe: &local.RunCheck_Command{Command: info.GetCommand().GetCommand()}}
	case mesos.CheckInfo_HTTP:
		return &local.RunCheck{Probe: &local.RunCheck_Http{Http: &local.HTTPProbe{
			Scheme: "http", Host: loopback4, Port: info.GetHttp().GetPort(), Path: info.GetHttp().GetPath()}}}
	case mesos.CheckInfo_TCP:
		return &local.RunCheck{Probe: &local.RunCheck_Tcp{Tcp: &local.TCPProbe{Host: loopback4, Port: info.GetTcp().GetPort()}}}
	}
	return nil
}

// healthProbe returns nil for an unknown type of health check.
func healthProbe(info *mesos.HealthCheck, origin string) *local.RunCheck {
	switch info.GetType() {
	case mesos.HealthCheck_COMMAND:
		return &local.RunCheck{Probe: &local.RunCheck_Command{Command: info.GetCommand()}}
	case mesos.HealthCheck_HTTP:
		http := info.GetHttp()
		return &local.RunCheck{Probe: &local.RunCheck_Http{Http: &local.HTTPProbe{
			Scheme: cmp.Or(http.GetScheme(), "http"), Host: loopback(http.GetProtocol()), Port: http.GetPort(), Path: http.GetPath(), Origin: origin}}}
	case mesos.HealthCheck_TCP:
		return &local.RunCheck{Probe: &local.RunCheck_Tcp{
			Tcp: &local.TCPProbe{Host: loopback(info.GetTcp().GetProtocol()), Port: info.GetTcp().GetPort()}}}
	}
	return nil
}

func loopback(protocol mesos.NetworkInfo_Protocol) string {
	if protocol == mesos.NetworkInfo_IPv6 {
		return loopback6
	}
	return loopback4
}

// resultOf converts the result of a check; nil if there is none.
func (c *checker) resultOf(completed *local.CheckCompleted) *mesos.CheckStatusInfo {
	switch c.probe.Probe.(type) {
	case *local.RunCheck_Command:
		if status := waitStatus(completed.GetExitStatus()); status.exited() {
			return &mesos.CheckStatusInfo{
				Type: mesos.CheckInfo_COMMAND.Enum(), Command: &mesos.CheckStatusInfo_Command{ExitCode: new(status.exitCode())}}
		}
	case *local.RunCheck_Http:
		if code := completed.GetHttpStatus(); code != 0 {
			return &mesos.CheckStatusInfo{Type: mesos.CheckInfo_HTTP.Enum(), Http: &mesos.CheckStatusInfo_Http{StatusCode: &code}}
		}
	case *local.RunCheck_Tcp:
		return &mesos.CheckStatusInfo{
			Type: mesos.CheckInfo_TCP.Enum(), Tcp: &mesos.CheckStatusInfo_Tcp{Succeeded: new(completed.GetTcpConnected())}}
	}
	return nil
}
