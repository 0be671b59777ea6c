package marathon

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/termination"
)

// Prober is the name of the adapter that performs health checks on this node; see messages/marathon/health.proto.
// Without it, the health of tasks is unknown unless their executors check it.
const Prober = "health-checks"

// firstProbe is the maximum delay before the first check of a new task.
const firstProbe = 5 * time.Second

// healthy reports whether all checks of an instance have passed. Until each check has a result, the instance is neither
// healthy nor unhealthy.
func (i *instance) healthy() bool {
	return i.made.healthChecks > 0 && len(i.record.GetHealth()) == int(i.made.healthChecks) && !i.unhealthy()
}

func (i *instance) unhealthy() bool {
	for _, result := range i.record.GetHealth() { // any order: this checks whether one exists
		if !result.GetAlive() {
			return true
		}
	}
	return false
}

// isRetrying reports whether the latest check of an instance has failed, but retries are left. The instance still counts as healthy.
func (i *instance) isRetrying() bool {
	for _, result := range i.record.GetHealth() { // any order: this checks whether one exists
		if result.GetAlive() && result.GetConsecutiveFailures() > 0 {
			return true
		}
	}
	return false
}

// spareHealthy removes the stops of healthy instances from a plan while another instance may be about to become unhealthy.
func spareHealthy(plan *rolloutPlan, instances []*instance) {
	if !slices.ContainsFunc(instances, func(i *instance) bool { return i.isRetrying() && i.ready() }) {
		return
	}
	isHealthy := func(i *instance) bool { return i.ready() && !i.isRetrying() }
	plan.Stop, plan.Replace = slices.DeleteFunc(plan.Stop, isHealthy), slices.DeleteFunc(plan.Replace, isHealthy)
}

// passesChecks reports whether the health checks, the readiness check and the routed ports allow requests to an instance.
func (i *instance) passesChecks() bool {
	return (i.made.healthChecks == 0 || i.healthy()) && (i.record.GetReadiness() == nil || i.record.Readiness.GetReady()) && !i.awaitsRoutedPorts()
}

// shown returns the task as clients see it.
func (i *instance) shown() *pb.Task {
	task := i.task()
	if i.record.GetSuspended() { // Only the volumes exist.
		task.Ports, task.Version, task.StagedAt, task.StartedAt = nil, nil, nil, nil
	}
	if i.record.GetCanary() {
		task.Canary = new(true)
	}
	if i.record.GetLeaving() != nil {
		task.Leaving = new(true)
	}
	if number, isMember := i.member(); isMember {
		task.Member, task.MemberName = &number, new(definition.MemberName(i.app.id(), number))
	}
	if i.checksPrimary() {
		task.Primary = new(i.isPrimary())
	}
	if at := i.agent.Domain.GetFaultDomain(); at != nil {
		task.Region, task.Zone = new(at.GetRegion().GetName()), new(at.GetZone().GetName())
	}
	for _, check := range values.SortedKeys(i.record.GetHealth()) {
		task.HealthCheckResults = append(task.HealthCheckResults, proto.CloneOf(i.record.GetHealth()[check]))
	}
	return task
}

// checksOf returns the health checks in the instance's definition.
func (m *Marathon) checksOf(i *instance) (*pb.App, []*pb.HealthCheck) {
	def := definition.WithPorts(i.app.at(i.made.version), i.taskID)
	return def, def.GetHealthChecks()
}

// watchHealth starts the health checks that this node performs, and those of the routed ports.
func (m *Marathon) watchHealth(s *framework.Session, i *instance) {
	m.routedPortsDue(s, i.taskID)
	_, checks := m.checksOf(i)
	for n, check := range checks {
		if definition.IsPerformedByExecutor(check) {
			continue
		}
		m.probeAfter(s, i, check, &pb.ProbeDue{TaskId: i.taskID, Check: int32(n)}, 0, min(firstProbe, values.Seconds(check.GetIntervalSeconds())))
	}
}

// probeAfter schedules a check after the usual interval, or earlier if the task is still starting and has run only for
// the time `ran`.
func (m *Marathon) probeAfter(s *framework.Session, i *instance, check *pb.HealthCheck, due *pb.ProbeDue, ran, pause time.Duration) {
	if m.starts(s, i, due.Check, check) {
		pause = actors.StartPause(ran, pause)
	}
	s.After(pause, due)
}

// starts reports whether failures of a check are still ignored because the task is starting.
func (m *Marathon) starts(s *framework.Session, i *instance, n int32, check *pb.HealthCheck) bool {
	return i.record.GetHealth()[n].GetFirstSuccess() == "" && s.Now().Sub(i.started.time()) < values.Seconds(check.GetGracePeriodSeconds())
}

func (m *Marathon) probeDue(s *framework.Session, msg *pb.ProbeDue) {
	i := m.instances[msg.TaskId]
	if i == nil || i.record.GetKilling() || !i.runs() && !i.isUnreachable() {
		return
	}
	_, checks := m.checksOf(i)
	check := checks[msg.Check]
	m.probeAfter(s, i, check, msg, s.Now().Sub(i.started.time()), values.Seconds(check.GetIntervalSeconds()))
	if i.runs() {
		m.checkHealth(s, i, msg.Check)
	}
}

// checkHealth performs the health check with this index.
func (m *Marathon) checkHealth(s *framework.Session, i *instance, n int32) {
	definition, checks := m.checksOf(i)
	check := checks[n]
	i.probe(s, definition, &pb.Probe{
		TaskId: i.taskID, Check: n, Protocol: check.GetProtocol(), Path: check.GetPath(),
		Address:        i.address(definition, check.Port, check.PortIndex, check.GetPortName()),
		Origin:         m.checkOrigin(i, definition, check.Port, check.PortIndex, check.GetPortName()),
		TimeoutSeconds: check.GetTimeoutSeconds(), IgnoreHttp1Xx: check.GetIgnoreHttp1Xx(),
	})
}

// probe sends a check to the prober. On the agent's host, that of a confined app reaches only the instance's own ports:
// without an address of the container, a port of the container would be one of the host.
func (i *instance) probe(s *framework.Session, definition *pb.App, probe *pb.Probe) {
	end := strings.LastIndexByte(probe.Address, ':')
	port, _ := strconv.Atoi(probe.Address[end+1:])
	if definition.GetConfined() && strings.Trim(probe.Address[:end], "[]") == i.agent.Host && !slices.Contains(i.ports, int32(port)) {
		s.Send(s.Self(), &pb.Probed{
			TaskId: probe.TaskId, Check: probe.Check, Readiness: len(probe.ReadyStatuses) > 0, RoutedPort: probe.RoutedPort,
			Failure: "the container has no address of its own",
		})
		return
	}
	s.Send(actors.PID{Name: Prober, Address: s.Self().Address}, probe)
}

// address returns the address for checks from this node: on the agent, or in the task's own network if no host port is
// mapped.
func (i *instance) address(def *pb.App, number, index *int32, name string) string {
	host, port, within := i.agent.Host, int32(0), false
	if number != nil {
		port, within = *number, def.Networks[0].GetMode() == definition.ModeContainer
	} else {
		at := definition.CheckedPlace(def, index, name)
		if port = i.hostPorts(def)[at]; port == 0 {
			port, within = definition.PortsOf(def)[at].Container, true
		}
	}
	if within && len(i.addresses) > 0 {
		host = i.addresses[0].GetIpAddress()
	}
	return routing.JoinHostPort(host, port)
}

// hostPorts returns the host ports in the order of the definition; 0 for unpublished ports.
func (i *instance) hostPorts(def *pb.App) []int32 {
	left, ports := i.ports, []int32(nil)
	for _, p := range definition.PortsOf(def) {
		if !p.Published || len(left) == 0 {
			ports = append(ports, 0)
			continue
		}
		ports, left = append(ports, left[0]), left[1:]
	}
	return ports
}

func (m *Marathon) probed(s *framework.Session, msg *pb.Probed) {
	if msg.Balancer != "" {
		m.ingress.Probed(&m.journal, msg)
		return
	}
	i := m.instances[msg.TaskId]
	if i == nil || !i.runs() {
		return
	}
	defer m.recheckSoon(s, i)
	switch {
	case msg.RoutedPort:
		m.processRoutedPort(s, i, msg)
	case msg.Readiness:
		m.processReadiness(i, msg)
	default:
		if msg.Failure != "" {
			i.app.checkTimedOut = msg.TimedOut
		}
		m.processCheck(s, i, msg.Check, msg.Failure, false)
	}
}

// processExecutorCheck processes a result from the task's executor, which also kills the task after too many failures.
func (m *Marathon) processExecutorCheck(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	_, checks := m.checksOf(i)
	n := slices.IndexFunc(checks, definition.IsPerformedByExecutor)
	switch {
	case n < 0:
	case status.Healthy == nil:
		m.noteSlowStart(s, i, int32(n), status.GetMessage())
	default:
		m.processCheck(s, i, int32(n), failureOf(status), i.hasRetriesLeft(status))
	}
}

// hasRetriesLeft reports whether the failure in a status leaves an instance healthy. A reconciled status lacks the label, but the
// executor reports the end of the retries itself.
func (i *instance) hasRetriesLeft(status *mesos.TaskStatus) bool {
	isReconciled := status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION
	return demands.Label(status.GetLabels(), local.RetryingLabel) != "" || isReconciled && i.isRetrying()
}

// noteSlowStart records why a check of a starting task fails. This is only informational.
func (m *Marathon) noteSlowStart(s *framework.Session, i *instance, n int32, failure string) {
	result := i.record.GetHealth()[n]
	if result != nil && result.GetLastFailureCause() == failure {
		return
	}
	result = &pb.HealthCheckResult{InstanceId: new(i.id()), Alive: new(false), ConsecutiveFailures: new(int32(0))}
	if failure != "" {
		result.LastFailure, result.LastFailureCause = new(timestamp(s)), &failure
	}
	i.setHealth(n, result)
	m.keepInstance(i)
}

// whyNotHealthy returns the reason why an instance is unhealthy; empty if it is healthy or the reason is unknown.
func (i *instance) whyNotHealthy() string {
	for _, n := range values.SortedKeys(i.record.GetHealth()) {
		if result := i.record.GetHealth()[n]; !result.GetAlive() {
			return result.GetLastFailureCause()
		}
	}
	return ""
}

// failureOf returns why the executor reports a task as unhealthy; empty if it is healthy.
func failureOf(status *mesos.TaskStatus) string {
	switch {
	case status.GetHealthy():
		return ""
	case status.GetMessage() != "":
		return status.GetMessage()
	}
	return "reported by the executor"
}

func (i *instance) setHealth(n int32, result *pb.HealthCheckResult) {
	if i.change().Health == nil {
		i.record.Health = map[int32]*pb.HealthCheckResult{}
	}
	i.record.Health[n] = result
}

// processCheck processes the result of a check. Failures are ignored while the task starts. Later, too many consecutive
// failures kill it. isRetrying means that a failure doesn't make it unhealthy yet.
func (m *Marathon) processCheck(s *framework.Session, i *instance, n int32, failure string, isRetrying bool) {
	_, checks := m.checksOf(i)
	check, result := checks[n], i.record.GetHealth()[n]
	if failure != "" && !definition.IsPerformedByExecutor(check) && m.starts(s, i, n, check) {
		m.noteSlowStart(s, i, n, failure)
		return
	}
	before := result
	result = proto.CloneOf(before)
	if result == nil {
		result = &pb.HealthCheckResult{InstanceId: new(i.id())}
	}
	if result.Alive = new(failure == "" || isRetrying); failure == "" {
		result.ConsecutiveFailures, result.LastSuccess = new(int32(0)), new(timestamp(s))
		values.OrDefault(&result.FirstSuccess, timestamp(s))
	} else {
		result.ConsecutiveFailures = new(result.GetConsecutiveFailures() + 1)
		result.LastFailure, result.LastFailureCause = new(timestamp(s)), &failure
	}
	i.setHealth(n, result)
	if before.GetAlive() && !result.GetAlive() {
		i.noteUnhealthy()
	}
	if failure != "" {
		m.sendEvent(s, "failed_health_check_event", &pb.Event{AppId: new(i.app.id()), TaskId: new(i.taskID), InstanceId: new(i.id()), HealthCheck: check})
	}
	hasChanged := before == nil || before.GetAlive() != result.GetAlive()
	if hasChanged {
		m.sendHealthEvents(s, i, result.GetAlive())
	}
	if hasChanged || (before.GetConsecutiveFailures() > 0) != (failure != "") && result.GetAlive() {
		m.keepInstance(i)
		m.markDirty(i.app.id())
	}
	if limit := check.GetMaxConsecutiveFailures(); limit > 0 && result.GetConsecutiveFailures() >= limit && !definition.IsPerformedByExecutor(check) {
		m.killUnhealthy(s, i, failure)
	}
}

// killUnhealthy kills an instance, and counts that as a failure.
func (m *Marathon) killUnhealthy(s *framework.Session, i *instance, failure string) {
	s.Log().Warn().Str("task", i.taskID).Str("reason", failure).Msg("killing an unhealthy task")
	m.sendEvent(s, "unhealthy_instance_kill_event", &pb.Event{
		AppId: new(i.app.id()), TaskId: new(i.taskID), InstanceId: new(i.id()), Version: new(i.made.version),
		Reason: &failure, Host: new(i.agent.Host), SlaveId: i.agent.id.Value,
	})
	m.noteFailure(s, i, mesos.TaskState_TASK_KILLED, "Task was killed since health check failed. Reason: "+failure,
		&termination.Termination{Cause: termination.Unhealthy})
	m.countFailure(s, i)
	m.kill(s, i)
	m.markDirty(i.app.id())
}

// checkResult converts the result of an executor's check to the API format.
func checkResult(of *mesos.CheckStatusInfo) *pb.CheckResult {
	switch {
	case of.Http != nil && of.Http.StatusCode != nil:
		return &pb.CheckResult{Http: &pb.CheckStatus{StatusCode: new(int32(of.Http.GetStatusCode()))}}
	case of.Tcp != nil && of.Tcp.Succeeded != nil:
		return &pb.CheckResult{Tcp: &pb.CheckStatus{Succeeded: of.Tcp.Succeeded}}
	case of.Command != nil && of.Command.ExitCode != nil:
		return &pb.CheckResult{Command: &pb.CheckStatus{ExitCode: of.Command.ExitCode}}
	}
	return nil
}
