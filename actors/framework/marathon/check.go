package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func completeCheck(a *pb.App) {
	check := a.GetCheck()
	if check == nil {
		return
	}
	orDefault(&check.IntervalSeconds, 60)
	orDefault(&check.TimeoutSeconds, 20)
	orDefault(&check.DelaySeconds, 15)
	if check.Http != nil {
		orDefault(&check.Http.Path, "/")
		if check.Http.Port == nil {
			orDefault(&check.Http.PortIndex, 0)
		}
	}
	if check.Tcp != nil && check.Tcp.Port == nil {
		orDefault(&check.Tcp.PortIndex, 0)
	}
}

// mesosCheck returns the check that the task's executor performs; nil if there is none.
func mesosCheck(definition *pb.App, ports []int32) *mesos.CheckInfo {
	check := definition.GetCheck()
	if check == nil {
		return nil
	}
	info := &mesos.CheckInfo{DelaySeconds: check.DelaySeconds, IntervalSeconds: check.IntervalSeconds, TimeoutSeconds: check.TimeoutSeconds}
	port := func(number, index *int32, name string) *uint32 {
		return new(uint32(portInside(definition, ports, number, index, name)))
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

// checkedPlace returns the index of the port to check, which is given by index or by name.
func checkedPlace(definition *pb.App, index *int32, name string) int {
	if name != "" {
		return slices.IndexFunc(portsOf(definition), func(p port) bool { return p.name == name })
	}
	return int(*index)
}

// portInside returns the port for a check that runs inside the container.
func portInside(definition *pb.App, ports []int32, number, index *int32, name string) int32 {
	if number != nil {
		return *number
	}
	at := checkedPlace(definition, index, name)
	return portsOf(definition)[at].inside(ports[at])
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

func completeReadiness(a *pb.App) {
	for _, check := range a.ReadinessChecks {
		orDefault(&check.Name, "readinessCheck")
		orDefault(&check.Protocol, "HTTP")
		orDefault(&check.Path, "/")
		orDefault(&check.PortName, "http-api")
		orDefault(&check.IntervalSeconds, 30)
		orDefault(&check.TimeoutSeconds, 10)
		orDefault(&check.PreserveLastResponse, false)
		if len(check.HttpStatusCodesForReady) == 0 {
			check.HttpStatusCodesForReady = []int32{200}
		}
	}
}

// A task may be running and healthy long before it can serve requests. It is ready after its readiness check has
// succeeded once. These checks only run during deployments and moves, which wait for them.

// readinessOf returns the initial readiness state of a new task; nil if no deployment waits for it.
func (m *Marathon) readinessOf(definition *pb.App, taskID string) *pb.ReadinessCheckResult {
	if len(definition.GetReadinessChecks()) == 0 || !m.awaitsReadiness(definition.GetId()) {
		return nil
	}
	return &pb.ReadinessCheckResult{Name: definition.ReadinessChecks[0].Name, TaskId: &taskID, Ready: new(false)}
}

func (m *Marathon) readinessDue(s *framework.Session, taskID string) {
	i := m.instances[taskID]
	if i == nil || !i.runs() && !i.isUnreachable() || i.record.GetKilling() || i.record.GetReadiness() == nil || i.record.Readiness.GetReady() {
		return
	}
	if !m.awaitsReadiness(i.app.id()) {
		i.record.Readiness = nil
		m.keepInstance(i)
		return
	}
	definition := withPorts(i.app.at(i.made.version), i.taskID)
	check := definition.GetReadinessChecks()[0]
	if i.runs() {
		i.probe(s, definition, &pb.Probe{
			TaskId: taskID, Protocol: check.GetProtocol(), Path: check.GetPath(), TimeoutSeconds: check.GetTimeoutSeconds(),
			Address: i.address(definition, nil, nil, check.GetPortName()), ReadyStatuses: check.HttpStatusCodesForReady,
			KeepResponse: check.GetPreserveLastResponse(),
		})
	}
	s.After(seconds(check.GetIntervalSeconds()), &pb.ReadinessDue{TaskId: taskID})
}

func (m *Marathon) processReadiness(i *instance, msg *pb.Probed) {
	if i.record.GetReadiness() == nil || i.record.Readiness.GetReady() {
		return
	}
	result := &pb.ReadinessCheckResult{Name: i.record.Readiness.Name, TaskId: new(i.taskID), Ready: new(msg.Failure == "")}
	if response := msg.GetResponse(); response != nil {
		result.LastResponse = &pb.LastResponse{
			Status: new(response.GetStatus()), ContentType: new(response.GetContentType()), Body: new(response.GetBody()),
		}
	}
	i.record.Readiness = result
	m.keepInstance(i)
	m.markDirty(i.app.id())
}

// readiness returns the readiness of an app's tasks during a deployment, as clients see it.
func (a *app) readiness() []*pb.ReadinessCheckResult {
	var results []*pb.ReadinessCheckResult
	for _, i := range a.instances {
		if i.record.GetReadiness() != nil {
			results = append(results, i.record.Readiness)
		}
	}
	return results
}
