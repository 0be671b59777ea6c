package ingress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/text"
)

// This file contains the status of TCP ports.

// tcpURL returns the address of a TCP port, or of the port for which a domain provides the certificate.
func (g *Ingress) tcpURL(now time.Time, r *route, spec Domain) string {
	scheme, host := "tls://", spec.Name
	if spec.IsTCP() {
		host = cmp.Or(g.serving(now).GetHost(), "HOST")
		if at := slices.IndexFunc(r.specs, func(c claim) bool { return !c.IsTCP() && !c.Redirect && !c.IsWildcard() }); at >= 0 {
			host = r.specs[at].Name
		}
		if !spec.TLS {
			scheme = "tcp://"
		}
	}
	return scheme + routing.JoinHostPort(host, spec.publicPort())
}

// portProblems reports the built-in balancers that have a route, and haven't opened its TCP port.
func (g *Ingress) portProblems(now time.Time, r *route, port int32) (found []*pb.DomainProblem) {
	for b := range g.balancers.Values() {
		switch at := b.last.Balancer; {
		case !b.isServing(now), at.Haproxy, !g.confirms(b, r.number), slices.Contains(at.TcpPorts, port):
		case slices.Contains(at.OccupiedPorts, port):
			found = append(found, &pb.DomainProblem{
				Cause: "port_occupied", Text: fmt.Sprintf("another program on %s has port %d", at.Host, port),
				Advice: fmt.Sprintf("Stop it, or choose another port. Find it with: %s sudo ss -ltnp sport = %d", text.ShellLine("ssh", at.Host), port),
			})
		default:
			found = append(found, &pb.DomainProblem{
				Cause: "port_unopened", Text: fmt.Sprintf("the load balancer on %s hasn't opened port %d", at.Host, port),
				Advice: "Upgrade the host if it has version 0.4.0. Otherwise, show its log: " + balancerLog(at.Host),
			})
		}
	}
	return found
}

// blocks reports whether the firewall of a balancer's host closes a TCP port; 0 stands for those of HTTP and HTTPS.
func blocks(b *pb.BalancerRecord, port int32) bool {
	if port != 0 {
		return slices.Contains(b.BlockedPorts, port)
	}
	return slices.Contains(b.BlockedPorts, b.HttpPort) || slices.Contains(b.BlockedPorts, b.HttpsPort)
}
