package invitation

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// The entry of a host is its identity. A server proves it with the key of its certificate, and keeps it when its name or address changes.

// isSameServer reports whether two entries are installations on one server. That gives neither of them the other's access.
func isSameServer(a, b *local.JoinedHost) bool {
	return a.Address == b.Address && a.Hostname == b.Hostname
}

// displayName returns the name under which users see a host. It is never the key of another server, because `troupe revoke` accepts both.
func (l list) displayName(host *local.JoinedHost) string {
	if former := l[host.Name]; hasAccess(former) && former.Hostname == host.Hostname && former.DisplayName != "" {
		return former.DisplayName
	}
	others := l.where(func(other *local.JoinedHost) bool {
		return hasAccess(other) && other.Name != host.Name && !isSameServer(other, host)
	})
	return firstFree(host.Hostname, func(name string) bool {
		return name != host.Name && (net.ParseIP(name) != nil || slices.ContainsFunc(others, func(other *local.JoinedHost) bool {
			return strings.EqualFold(other.Name, name) || strings.EqualFold(other.Label(), name)
		}))
	})
}

// keyOf returns the key of the host whose valid certificate a client has presented, or an empty string.
func (s *Server) keyOf(r *http.Request) string {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 || s.IsRevoked(r.TLS.VerifiedChains[0][0]) {
		return ""
	}
	return HolderOf(r.TLS.VerifiedChains[0][0])
}

// renamePath requires the certificate of a host.
const renamePath = Path + "/rename"

// Rename stores the hostname of the host whose certificate the client has, and returns the name that users see from now on.
func Rename(ctx context.Context, client *http.Client, master, hostname string) (displayed string, err error) {
	err = Master{Client: client, Address: master}.send(ctx, renamePath, "", hostname, &displayed)
	return displayed, err
}

func (s *Server) serveRename(w http.ResponseWriter, r *http.Request) {
	key := s.keyOf(r)
	if key == "" {
		http.Error(w, "expected the valid certificate of a host; join again with a token of `sudo troupe invite`", http.StatusForbidden)
		return
	}
	serve(w, r, func(ctx context.Context, hostname string) (string, error) { return s.rename(ctx, key, hostname) })
}

func (s *Server) rename(ctx context.Context, key, hostname string) (string, error) {
	if err := checkName(hostname); err != nil {
		return "", err
	}
	if !s.leads() {
		return "", errLeaderChanged
	}
	s.naming.Lock()
	defer s.naming.Unlock()
	all, err := s.merge()
	if err != nil {
		return "", err
	}
	if !hasAccess(all[key]) {
		return "", refuse(http.StatusGone, "the cluster has no host %s; join again with a token of `sudo troupe invite`", key)
	}
	host := proto.CloneOf(all[key])
	host.Hostname = hostname
	if host.DisplayName = all.displayName(host); proto.Equal(host, all[key]) {
		return host.DisplayName, nil
	}
	host.Joined++ // The later entry applies.
	if _, err := s.cluster().Store(ctx, []*local.JoinedHost{host}, true); err != nil {
		return "", err
	}
	_, err = s.mergeCopy(ctx, exchange{Hosts: []*local.JoinedHost{host}})
	return host.DisplayName, err
}

// Agent is a registered agent, with the verified certificate of its connection.
type Agent struct {
	ID, Hostname string
	Certificate  *x509.Certificate
}

// BindAgents stores each agent in the entry of its certificate, so that its host is also known while the agent is away.
func (s *Server) BindAgents(agents []Agent) error {
	all, err := s.current()
	if err != nil {
		return err
	}
	changed, isBound := list{}, map[string]bool{}
	for _, agent := range agents {
		switch key := HolderOf(agent.Certificate); {
		case !hasAccess(all[key]) || isBound[key] || s.IsRevoked(agent.Certificate):
		case all[key].Agent.GetId() == agent.ID && all[key].Agent.GetHostname() == agent.Hostname:
			isBound[key] = true // Further agents with this certificate don't replace it.
			delete(changed, key)
		default:
			changed[key] = proto.CloneOf(all[key])
			changed[key].Agent = &local.JoinedHost_Agent{Id: agent.ID, Hostname: agent.Hostname, Revision: all[key].Agent.GetRevision() + 1}
		}
	}
	if len(changed) > 0 {
		_, err = s.merge(changed.sorted()...)
	}
	return err
}

// maxServices leaves room for the services at a host's former addresses, which the cluster may still miss.
const maxServices = 16

// BindService stores the address of a master or scheduler in the entry of its verified certificate, and removes it from other entries.
func (s *Server) BindService(address string, certificate *x509.Certificate) error {
	s.naming.Lock()
	defer s.naming.Unlock()
	all, err := s.current()
	key := HolderOf(certificate)
	if err != nil || !hasAccess(all[key]) || s.IsRevoked(certificate) {
		return err
	}
	var changed []*local.JoinedHost
	for _, host := range all {
		addresses := host.Services.GetAddresses()
		if at := slices.Index(addresses, address); at >= 0 && host.Name != key {
			changed = append(changed, withServices(host, slices.Concat(addresses[:at], addresses[at+1:])))
		} else if at < 0 && host.Name == key {
			changed = append(changed, withServices(host, append(slices.Clone(addresses), address)))
		}
	}
	if len(changed) > 0 {
		_, err = s.merge(changed...)
	}
	return err
}

func withServices(host *local.JoinedHost, addresses []string) *local.JoinedHost {
	host = proto.CloneOf(host)
	host.Services = &local.JoinedHost_Services{Addresses: addresses[max(0, len(addresses)-maxServices):], Revision: host.Services.GetRevision() + 1}
	return host
}

// Records returns the entries of the hosts that have access.
func (s *Server) Records() ([]*local.JoinedHost, error) {
	all, err := s.current()
	return all.where(func(host *local.JoinedHost) bool { return hasAccess(host) && !isClient(host) }), err
}

// IsRemoved reports whether a certificate belongs to a host that an operator has removed from the cluster.
func (s *Server) IsRemoved(certificate *x509.Certificate) bool {
	all, _ := s.current() // Without the list, no host is known to be removed.
	at := all[HolderOf(certificate)].GetRemoved()
	return at > 0 && Issued(certificate).Unix() <= at
}
