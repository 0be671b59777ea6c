package marathon

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An app with a domain works only if it serves visitors. Its checks therefore send the headers that a load balancer sends, and its
// instances are ready only when the ports of its domains accept connections.

const routedPortInterval, routedPortTimeout = time.Second, 5 * time.Second

// visitedDomains returns the domains whose requests reach the instances of a definition; none if it has earlier rules.
func visitedDomains(def *pb.App) []ingress.Domain {
	if def.GetRules() < 3 {
		return nil
	}
	return slices.DeleteFunc(ingress.DomainsOf(def), func(d ingress.Domain) bool { return d.Redirect })
}

// checkOrigin returns Probe.origin for the check of a port; empty if no domain leads to that port.
func (m *Marathon) checkOrigin(i *instance, def *pb.App, number, index *int32, name string) (origin string) {
	for _, domain := range visitedDomains(def) {
		ports := i.hostPorts(def)
		routedIndex, routedNumber, found := portOfDomain(domain, def)
		if !found || !domain.IsHTTP() {
			continue
		}
		if definition.PortInside(def, ports, routedNumber, routedIndex, "") != definition.PortInside(def, ports, number, index, name) {
			continue
		}
		if origin = m.ingress.Scheme(def, domain) + "://"; !domain.IsWildcard() {
			return origin + domain.Name
		}
	}
	return origin
}

// executorCheckOrigin is checkOrigin for the health check that the executor of an app's instance performs.
func (m *Marathon) executorCheckOrigin(i *instance, def *pb.App) string {
	at := slices.IndexFunc(def.HealthChecks, definition.IsPerformedByExecutor)
	if at < 0 || definition.IsPod(def) || !definition.OverHTTP(def.HealthChecks[at]) {
		return ""
	}
	check := def.HealthChecks[at]
	return m.checkOrigin(i, definition.WithPorts(def, i.taskID), check.Port, check.PortIndex, check.GetPortName())
}

func (i *instance) awaitsRoutedPorts() bool { return i.record != nil && i.record.ClosedPort != nil }

// routedPort returns the first domain of an instance from this index on that leads to another port than the earlier ones, and its address.
// The address is empty if there is none. Finding an address reads all domains, so doing it for each of them at each check is too slow.
func (i *instance) routedPort(from int32) (index int32, address string) {
	domains := visitedDomains(i.routedAs())
	for n := int(from); n < len(domains); n++ {
		if slices.ContainsFunc(domains[:n], func(earlier ingress.Domain) bool { return earlier.Port == domains[n].Port }) {
			continue
		}
		if address = i.backend(domains[n]); address != "" {
			return int32(n), address
		}
	}
	return 0, ""
}

func (m *Marathon) routedPortsDue(s *framework.Session, taskID string) {
	i := m.instances[taskID]
	if i == nil || !i.awaitsRoutedPorts() || !i.runs() && !i.isUnreachable() || i.record.GetKilling() {
		return
	}
	if i.runs() {
		m.probeRoutedPort(s, i, 0)
	}
	s.After(actors.StartPause(s.Now().Sub(i.started.time()), routedPortInterval), &pb.RoutedPortsDue{TaskId: taskID})
}

// probeRoutedPort checks the next port from the domain with this index on, or ends the wait after the last one.
func (m *Marathon) probeRoutedPort(s *framework.Session, i *instance, n int32) {
	if n, address := i.routedPort(n); address != "" {
		i.probe(s, i.routedAs(), &pb.Probe{
			TaskId: i.taskID, RoutedPort: true, Check: n, Protocol: "TCP", Address: address, TimeoutSeconds: routedPortTimeout.Seconds(),
		})
		return
	}
	i.record.ClosedPort = nil
	m.keepInstance(i)
	m.markDirty(i.app.id())
}

// processRoutedPort holds an instance back from its first refused connection until it accepts one. Other failures say nothing about the
// app, because a Marathon on a host without an agent has no route to containers.
func (m *Marathon) processRoutedPort(s *framework.Session, i *instance, msg *pb.Probed) {
	switch {
	case !i.awaitsRoutedPorts():
	case msg.Refused:
		if _, address := i.routedPort(msg.Check); address != i.record.GetClosedPort() {
			i.record.ClosedPort = &address
			m.keepInstance(i)
		}
	case msg.Failure == "" || i.record.GetClosedPort() == "":
		m.probeRoutedPort(s, i, msg.Check+1)
	}
}

// closedPort returns the first address of an app's instances that refuses visitors; empty if there is none.
func (a *app) closedPort() string {
	for _, i := range a.instances {
		if address := i.record.GetClosedPort(); address != "" && i.runs() && !i.record.GetKilling() {
			return address
		}
	}
	return ""
}

// finishedTrouble reports an app with a domain whose instances have exited with 0 and aren't replaced.
func finishedTrouble(a *app) *trouble.Trouble {
	current := a.current()
	if a.record.GetFinished() == 0 || len(ingress.DomainsOf(current)) == 0 {
		return nil
	}
	severity, remedy := trouble.Severity_CRITICAL, "remove the label "+pb.RestartLabel
	if a.isUsable() {
		severity = trouble.Severity_WARNING
	}
	if current.IsComposeService() {
		remedy = "add `restart: always` to the service"
	}
	return &trouble.Trouble{
		Kind: "app_finished", Severity: severity, Step: reason.Do(reason.Explain, a.id()),
		Text: fmt.Sprintf("app %s has lost %d of %d instances, which exited with status 0; %s", a.id(), a.record.GetFinished(), current.GetInstances(), remedy),
	}
}

// canaryTrouble reports canaries that pass their checks, but fail the requests of visitors.
func (m *Marathon) canaryTrouble(s *framework.Session, id string) *trouble.Trouble {
	for _, traffic := range m.ingress.Traffic(s.Now(), id) {
		if traffic.Failing {
			return &trouble.Trouble{
				Kind: "canary_failing", Severity: trouble.Severity_WARNING, Step: reason.Do(reason.Cancel, id), Reason: traffic.Version,
				Text: fmt.Sprintf("the canaries of app %s have failed %.0f of %.0f requests", id, traffic.Errors, traffic.Requests),
			}
		}
	}
	return nil
}
