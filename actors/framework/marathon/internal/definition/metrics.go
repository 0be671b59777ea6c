package definition

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
)

// metricsSyntax is [:PORT]/PATH. The path consists of printable ASCII characters other than #.
var metricsSyntax = pattern.Of(`^(?::([^/]+))?(/[!-"$-~]*)$`)

// MetricsTarget resolves pb.MetricsLabel for an instance with these host ports.
func MetricsTarget(a *pb.App, hostPorts []int32) (pb.MetricsTarget, error) {
	value := a.GetLabels()[pb.MetricsLabel]
	parts := metricsSyntax().FindStringSubmatch(value)
	if parts == nil {
		return pb.MetricsTarget{}, fmt.Errorf("expected a path with an optional port, such as /metrics or :9100/metrics, not '%s'", value)
	}
	target := pb.MetricsTarget{App: a.GetId(), Path: parts[2]}
	if _, err := url.ParseRequestURI(target.Path); err != nil {
		return target, fmt.Errorf("invalid escape sequence in the path '%s'", target.Path)
	}
	var err error
	target.Port, err = metricsPort(a, parts[1], hostPorts)
	return target, err
}

// metricsPort returns the port with a number or a name, or without these the first one.
func metricsPort(a *pb.App, name string, hostPorts []int32) (uint16, error) {
	ports := PortsOf(a)
	if number, err := strconv.ParseUint(name, 10, 16); err == nil && number > 0 {
		if SharesHost(a) && !slices.ContainsFunc(ports, func(p Port) bool { return p.Fixed == int32(number) }) {
			return 0, fmt.Errorf("on the host's network, port %d may belong to another program; use the name of one of the app's ports", number)
		}
		return uint16(number), nil
	}
	for i, p := range ports {
		if strings.Contains(p.Protocol, "tcp") && (name == "" || name == p.Name) {
			return uint16(p.Inside(hostPorts[i])), nil
		}
	}
	if name == "" {
		return 0, errors.New("the app has no TCP port; add one, or name it as in :9100/metrics")
	}
	return 0, fmt.Errorf("the app has no TCP port '%s'; expected the name of a port, or a number from 1 to 65535", name)
}

func validateMetrics(p *refusal.Problems, a *pb.App) {
	if _, given := a.GetLabels()[pb.MetricsLabel]; given {
		if _, err := MetricsTarget(a, make([]int32, len(PortsOf(a)))); err != nil {
			p.Add("/labels/"+pb.MetricsLabel, "%v", err)
		}
	}
}
