package definition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

var protocols = []string{"HTTP", "HTTPS", "TCP", "MESOS_HTTP", "MESOS_HTTPS", "MESOS_TCP", "COMMAND", "IMAGE"}

func validateHealthChecks(p *refusal.Problems, a *pb.App) {
	byExecutor := 0
	for i, check := range a.GetHealthChecks() {
		at := fmt.Sprintf("/healthChecks(%d)", i)
		validateHealthCheck(p, at, a, check)
		if check.IsOfImage() && slices.ContainsFunc(a.GetHealthChecks(), func(other *pb.HealthCheck) bool { return other != check && IsPerformedByExecutor(other) }) {
			p.Add(at, "a check of the type IMAGE can only be combined with checks of the types %s", strings.Join(protocols[:3], ", "))
		}
		// The executor runs only the first of several command checks.
		if !IsPerformedByExecutor(check) || runsCommand(check) {
			continue
		}
		if byExecutor++; byExecutor > 1 {
			p.Add(at, "an app can have at most one health check of the types %s", strings.Join(protocols[3:6], ", "))
		}
	}
}

func validateHealthCheck(p *refusal.Problems, at string, a *pb.App, check *pb.HealthCheck) {
	if !slices.Contains(protocols, check.GetProtocol()) {
		p.Add(at+"/protocol", "expected one of %s", strings.Join(protocols, ", "))
		return
	}
	switch {
	case check.IsOfImage() && a.GetContainer().GetType() != TypeDocker:
		p.Add(at+"/protocol", "IMAGE requires a container of type %s", TypeDocker)
	case check.IsOfImage() && check.Command != nil:
		p.Add(at+"/command", "IMAGE runs the command of the image; use the protocol COMMAND for another one")
	case check.GetProtocol() == "COMMAND" && (check.GetCommand().GetValue() == "") == (len(check.GetCommand().GetArgv()) == 0):
		p.Add(at+"/command", "expected {\"value\": \"…\"} with the command to run")
	case !runsCommand(check):
		validateCheckedPort(p, at, a, check.Port, check.PortIndex, check.GetPortName())
	}
	if OverHTTP(check) && !strings.HasPrefix(check.GetPath(), "/") {
		p.Add(at+"/path", "expected a path that begins with '/', not '%s'", check.GetPath())
	}
	validateTimes(p, at, check.GetIntervalSeconds(), check.GetTimeoutSeconds())
	if check.GetGracePeriodSeconds() < 0 || check.GetDelaySeconds() < 0 || check.GetMaxConsecutiveFailures() < 0 {
		p.Add(at, "gracePeriodSeconds, delaySeconds and maxConsecutiveFailures must not be negative")
	}
	if version := check.GetIpProtocol(); !runsCommand(check) && version != "IPv4" && version != "IPv6" {
		p.Add(at+"/ipProtocol", "expected IPv4 or IPv6, not '%s'", version)
	} else if version == "IPv6" && !IsPerformedByExecutor(check) {
		p.Add(at+"/ipProtocol", "only checks of the types MESOS_HTTP, MESOS_HTTPS and MESOS_TCP support IPv6")
	}
}

// validateCheckedPort checks that the port of a check exists. The port is given by number, index or name.
func validateCheckedPort(p *refusal.Problems, at string, a *pb.App, number, index *int32, name string) {
	ports := PortsOf(a)
	switch {
	case number != nil && (*number < 1 || *number > 65535):
		p.Add(at+"/port", "expected a port, 1 to 65535, not %d", *number)
	case number != nil:
	case name != "":
		if !slices.ContainsFunc(ports, func(port Port) bool { return port.Name == name }) {
			p.Add(at+"/portName", "the app has no port '%s'", name)
		}
	case index == nil || int(*index) >= len(ports) || *index < 0:
		p.Add(at+"/portIndex", "the app has %d ports; expected an index starting at 0, or 'port' with the port number", len(ports))
	}
}

func validateTimes(p *refusal.Problems, at string, interval, timeout float64) {
	if !(interval > 0 && timeout > 0) {
		p.Add(at, "intervalSeconds and timeoutSeconds must be above 0")
	}
}

func validateReadinessChecks(p *refusal.Problems, a *pb.App) {
	if len(a.ReadinessChecks) > 1 {
		p.Add("/readinessChecks", "an app can have at most one readiness check")
	}
	for i, check := range a.ReadinessChecks {
		at := fmt.Sprintf("/readinessChecks(%d)", i)
		if check.GetProtocol() != "HTTP" && check.GetProtocol() != "HTTPS" {
			p.Add(at+"/protocol", "expected HTTP or HTTPS, not '%s'", check.GetProtocol())
		}
		if !strings.HasPrefix(check.GetPath(), "/") {
			p.Add(at+"/path", "expected a path that begins with '/', not '%s'", check.GetPath())
		}
		if !slices.ContainsFunc(PortsOf(a), func(port Port) bool { return port.Name == check.GetPortName() }) {
			p.Add(at+"/portName", "the app has no port '%s'", check.GetPortName())
		}
		validateTimes(p, at, check.GetIntervalSeconds(), check.GetTimeoutSeconds())
		if check.GetTimeoutSeconds() >= check.GetIntervalSeconds() {
			p.Add(at+"/timeoutSeconds", "must be below intervalSeconds, %v", check.GetIntervalSeconds())
		}
	}
}

func validateCheck(p *refusal.Problems, a *pb.App) {
	check := a.GetCheck()
	if check == nil {
		return
	}
	if command := check.Exec.GetCommand(); check.Exec != nil && (command.GetShell() == "") == (len(command.GetArgv()) == 0) {
		p.Add("/check/exec/command", "expected either 'shell' with a string, or 'argv' with a list")
	}
	if check.Http != nil {
		validateCheckedPort(p, "/check/http", a, check.Http.Port, check.Http.PortIndex, check.Http.GetEndpoint())
	}
	if check.Tcp != nil {
		validateCheckedPort(p, "/check/tcp", a, check.Tcp.Port, check.Tcp.PortIndex, check.Tcp.GetEndpoint())
	}
	if values.CountTrue(check.Exec != nil, check.Http != nil, check.Tcp != nil) != 1 {
		p.Add("/check", "expected one of exec, http and tcp")
	}
	if a.GetContainer().GetType() == TypeDocker {
		p.Add("/check", "not supported for containers of type %s", TypeDocker)
	}
	validateTimes(p, "/check", check.GetIntervalSeconds(), check.GetTimeoutSeconds())
}
