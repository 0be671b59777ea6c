package task

import (
	"math"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// mesosHealthCheck returns the health check that the task's executor performs; nil if there is none.
func mesosHealthCheck(def *pb.App, ports []int32) *mesos.HealthCheck {
	for _, check := range def.GetHealthChecks() {
		if definition.IsPerformedByExecutor(check) {
			return executorsCheck(def, check, ports)
		}
	}
	return nil
}

// setCheckOrigin uses a label, because the health checks of Mesos have no headers.
func (l Launch) setCheckOrigin(task *mesos.TaskInfo) {
	if l.CheckOrigin != "" {
		task.Labels = &mesos.Labels{Labels: append(task.GetLabels().GetLabels(), &mesos.Label{Key: new(local.CheckOriginLabel), Value: new(l.CheckOrigin)})}
	}
}

// awaitedCheckPause is the longest pause between the checks of an awaited task, until it is healthy.
const awaitedCheckPause = "25ms"

// hastenCheck makes the executor check an awaited task at once. A failure doesn't count earlier than it would otherwise.
func (l Launch) hastenCheck(task *mesos.TaskInfo) {
	check := task.HealthCheck
	if !l.Awaited || check == nil {
		return
	}
	if check.GetDelaySeconds() > check.GetGracePeriodSeconds() {
		check.GracePeriodSeconds = new(check.GetDelaySeconds())
	}
	check.DelaySeconds = new(0.0)
	isInterval := func(label *mesos.Label) bool { return label.GetKey() == local.CheckStartIntervalLabel }
	labels := slices.DeleteFunc(slices.Clone(task.GetLabels().GetLabels()), isInterval)
	interval := &mesos.Label{Key: new(local.CheckStartIntervalLabel), Value: new(awaitedCheckPause)}
	task.Labels = &mesos.Labels{Labels: append(labels, interval)}
}

// setDefaultRetries gives the test of a Compose service the default of Docker. It isn't in the definition, whose change would replace the
// instances of earlier versions.
func setDefaultRetries(def *pb.App, task *mesos.TaskInfo) {
	check := ordered.First(def.GetHealthChecks(), definition.IsPerformedByExecutor)
	isTest := def.IsComposeService() && check.GetProtocol() == "COMMAND" && check.GetMaxConsecutiveFailures() == 0
	if isTest && def.Labels[local.CheckRetriesLabel] == "" {
		label := &mesos.Label{Key: new(local.CheckRetriesLabel), Value: new("3")}
		task.Labels = &mesos.Labels{Labels: append(task.GetLabels().GetLabels(), label)}
	}
}

// executorsCheck converts a health check for the executor.
func executorsCheck(def *pb.App, check *pb.HealthCheck, ports []int32) *mesos.HealthCheck {
	info := &mesos.HealthCheck{
		DelaySeconds: check.DelaySeconds, IntervalSeconds: check.IntervalSeconds, TimeoutSeconds: check.TimeoutSeconds,
		ConsecutiveFailures: new(uint32(check.GetMaxConsecutiveFailures())), GracePeriodSeconds: check.GracePeriodSeconds,
	}
	if check.GetMaxConsecutiveFailures() == 0 {
		info.ConsecutiveFailures = new(uint32(math.MaxUint32)) // Failures never kill the task.
	}
	if check.IsOfImage() { // The agent replaces these times, because only it knows the image.
		info.Type, info.Command = mesos.HealthCheck_COMMAND.Enum(), imageCheck(check)
		info.IntervalSeconds, info.TimeoutSeconds = new(min(check.GetIntervalSeconds(), 1)), new(0.0)
		return info
	}
	if check.GetProtocol() == "COMMAND" {
		info.Type, info.Command = mesos.HealthCheck_COMMAND.Enum(), shellOrArguments(&pb.ShellOrArguments{Shell: check.Command.Value, Argv: check.Command.Argv})
		return info
	}
	// The executor runs inside the container, so it uses the container port.
	port := new(uint32(definition.PortInside(def, ports, check.Port, check.PortIndex, check.GetPortName())))
	if definition.OverHTTP(check) {
		scheme := strings.ToLower(strings.TrimPrefix(check.GetProtocol(), "MESOS_"))
		info.Type = mesos.HealthCheck_HTTP.Enum()
		info.Http = &mesos.HealthCheck_HTTPCheckInfo{Scheme: &scheme, Port: port, Path: check.Path, Protocol: ipProtocol(check)}
	} else {
		info.Type, info.Tcp = mesos.HealthCheck_TCP.Enum(), &mesos.HealthCheck_TCPCheckInfo{Port: port, Protocol: ipProtocol(check)}
	}
	return info
}

// imageCheck returns the command for the check of an image. Times other than the defaults replace those of the image.
func imageCheck(check *pb.HealthCheck) *mesos.CommandInfo {
	command := &mesos.CommandInfo{Shell: new(false), Value: new(local.ImageCheck)}
	if interval := check.GetIntervalSeconds(); interval != definition.DefaultCheckInterval {
		command.Arguments = append(command.Arguments, "interval="+values.Seconds(interval).String())
	}
	if timeout := check.GetTimeoutSeconds(); timeout != definition.DefaultCheckTimeout {
		command.Arguments = append(command.Arguments, "timeout="+values.Seconds(timeout).String())
	}
	return command
}

// ipProtocol returns nil for the default protocol.
func ipProtocol(check *pb.HealthCheck) *mesos.NetworkInfo_Protocol {
	if check.GetIpProtocol() == "IPv6" {
		return mesos.NetworkInfo_IPv6.Enum()
	}
	return nil
}

// mesosCheck returns the check that the task's executor performs; nil if there is none.
func mesosCheck(def *pb.App, ports []int32) *mesos.CheckInfo {
	check := definition.CheckOf(def)
	if check == nil {
		return nil
	}
	info := &mesos.CheckInfo{DelaySeconds: check.DelaySeconds, IntervalSeconds: check.IntervalSeconds, TimeoutSeconds: check.TimeoutSeconds}
	port := func(number, index *int32, name string) *uint32 {
		return new(uint32(definition.PortInside(def, ports, number, index, name)))
	}
	switch {
	case check.Exec != nil:
		info.Type = mesos.CheckInfo_COMMAND.Enum()
		info.Command = &mesos.CheckInfo_Command{Command: shellOrArguments(check.Exec.GetCommand())}
	case check.Http != nil:
		info.Type = mesos.CheckInfo_HTTP.Enum()
		info.Http = &mesos.CheckInfo_Http{Path: check.Http.Path, Port: port(check.Http.Port, check.Http.PortIndex, check.Http.GetEndpoint())}
	default:
		info.Type = mesos.CheckInfo_TCP.Enum()
		info.Tcp = &mesos.CheckInfo_Tcp{Port: port(check.Tcp.Port, check.Tcp.PortIndex, check.Tcp.GetEndpoint())}
	}
	return info
}

func shellOrArguments(of *pb.ShellOrArguments) *mesos.CommandInfo {
	if len(of.GetArgv()) > 0 {
		return &mesos.CommandInfo{Shell: new(false), Value: &of.Argv[0], Arguments: of.Argv}
	}
	return &mesos.CommandInfo{Value: of.Shell}
}
