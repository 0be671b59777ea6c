package definition

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

func completeHealthCheck(check *pb.HealthCheck, hasPorts bool) {
	values.OrDefault(&check.Protocol, "HTTP")
	if check.IsOfImage() {
		values.OrDefault(&check.GracePeriodSeconds, 0)
		values.OrDefault(&check.DelaySeconds, 0)
		values.OrDefault(&check.MaxConsecutiveFailures, 0)
	}
	values.OrDefault(&check.GracePeriodSeconds, 300)
	values.OrDefault(&check.IntervalSeconds, DefaultCheckInterval)
	values.OrDefault(&check.TimeoutSeconds, DefaultCheckTimeout)
	values.OrDefault(&check.MaxConsecutiveFailures, 3)
	if OverHTTP(check) {
		values.OrDefault(&check.Path, "/")
	}
	if runsCommand(check) {
		values.OrDefault(&check.DelaySeconds, 15)
		return
	}
	values.OrDefault(&check.IpProtocol, "IPv4")
	if IsPerformedByExecutor(check) {
		values.OrDefault(&check.DelaySeconds, 15)
	} else {
		values.OrDefault(&check.IgnoreHttp1Xx, false)
	}
	if check.Port == nil && check.PortName == nil && hasPorts {
		values.OrDefault(&check.PortIndex, 0)
	}
}

// Defaults of health checks, in seconds.
const DefaultCheckInterval, DefaultCheckTimeout = 60, 20

func completeCheck(a *pb.App) {
	check := a.GetCheck()
	if check == nil {
		return
	}
	values.OrDefault(&check.IntervalSeconds, 60)
	values.OrDefault(&check.TimeoutSeconds, 20)
	values.OrDefault(&check.DelaySeconds, 15)
	if check.Http != nil {
		values.OrDefault(&check.Http.Path, "/")
		if check.Http.Port == nil {
			values.OrDefault(&check.Http.PortIndex, 0)
		}
	}
	if check.Tcp != nil && check.Tcp.Port == nil {
		values.OrDefault(&check.Tcp.PortIndex, 0)
	}
}

func completeReadiness(a *pb.App) {
	for _, check := range a.ReadinessChecks {
		values.OrDefault(&check.Name, "readinessCheck")
		values.OrDefault(&check.Protocol, "HTTP")
		values.OrDefault(&check.Path, "/")
		values.OrDefault(&check.PortName, "http-api")
		values.OrDefault(&check.IntervalSeconds, 30)
		values.OrDefault(&check.TimeoutSeconds, 10)
		values.OrDefault(&check.PreserveLastResponse, false)
		if len(check.HttpStatusCodesForReady) == 0 {
			check.HttpStatusCodesForReady = []int32{200}
		}
	}
}

// OverHTTP reports whether a check uses HTTP or HTTPS.
func OverHTTP(check *pb.HealthCheck) bool { return strings.Contains(check.GetProtocol(), "HTTP") }

// IsPerformedByExecutor reports whether the executor performs the check. Other checks run in this framework's process.
func IsPerformedByExecutor(check *pb.HealthCheck) bool {
	return strings.HasPrefix(check.GetProtocol(), "MESOS_") || runsCommand(check)
}

// runsCommand reports whether the check runs a command in the task's container, and therefore has no port.
func runsCommand(check *pb.HealthCheck) bool {
	return check.GetProtocol() == "COMMAND" || check.IsOfImage()
}

// EffectiveChecks returns the number of health checks that are performed: an executor performs only one per task.
func EffectiveChecks(definition *pb.App) int32 {
	n, byExecutor := int32(0), false
	for _, check := range definition.GetHealthChecks() {
		if IsPod(definition) || !IsPerformedByExecutor(check) || !byExecutor {
			n++
		}
		byExecutor = byExecutor || IsPerformedByExecutor(check)
	}
	return n
}

// indexPorts replaces port names in the health checks of an app by indices, as in Marathon.
func indexPorts(a *pb.App) {
	if IsPod(a) {
		return
	}
	for _, check := range a.HealthChecks {
		name := check.GetPortName()
		if at := slices.IndexFunc(PortsOf(a), func(p Port) bool { return p.Name == name }); name != "" && at >= 0 {
			check.PortIndex, check.PortName = new(int32(at)), nil
		}
	}
}

// CheckedPlace returns the index of the port to check, which is given by index or by name.
func CheckedPlace(definition *pb.App, index *int32, name string) int {
	if name != "" {
		return slices.IndexFunc(PortsOf(definition), func(p Port) bool { return p.Name == name })
	}
	return int(*index)
}

// PortInside returns the port for a check that runs inside the container.
func PortInside(definition *pb.App, ports []int32, number, index *int32, name string) int32 {
	if number != nil {
		return *number
	}
	at := CheckedPlace(definition, index, name)
	return PortsOf(definition)[at].Inside(ports[at])
}
