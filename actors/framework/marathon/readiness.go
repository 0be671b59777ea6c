package marathon

import (
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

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
	def := definition.WithPorts(i.app.at(i.made.version), i.taskID)
	check := def.GetReadinessChecks()[0]
	if i.runs() {
		i.probe(s, def, &pb.Probe{
			TaskId: taskID, Protocol: check.GetProtocol(), Path: check.GetPath(), TimeoutSeconds: check.GetTimeoutSeconds(),
			Address: i.address(def, nil, nil, check.GetPortName()), ReadyStatuses: check.HttpStatusCodesForReady,
			KeepResponse: check.GetPreserveLastResponse(), Origin: m.checkOrigin(i, def, nil, nil, check.GetPortName()),
		})
	}
	s.After(values.Seconds(check.GetIntervalSeconds()), &pb.ReadinessDue{TaskId: taskID})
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
