package router

import (
	"context"
	"net"
	"slices"

	"github.com/miekg/dns"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/resolvconf"
	"github.com/troupe-project/troupe/messages/local"
)

// upstream contains the name servers that get a client's queries for other names.
type upstream struct {
	servers []string
	// namespace is the file of the network from which they are reached; empty: the host's.
	namespace string
	// search contains the host's search domains, for names with fewer than ndots dots.
	search []string
	ndots  int
}

// setClients notes the containers that have their own name servers. As with Docker, these are reached from the container.
func (s *nameServer) setClients(attachments []*local.Attachment) {
	own := map[string]upstream{}
	for _, a := range attachments {
		if len(a.NameServers) > 0 {
			own[a.Address] = upstream{servers: a.NameServers, namespace: a.Namespace}
		}
	}
	s.ofClients.Store(&own)
}

func (s *nameServer) upstreamOf(client string) upstream {
	if own, found := (*s.ofClients.Load())[client]; found {
		return own
	}
	if len(s.servers) > 0 {
		return upstream{servers: s.servers}
	}
	ofHost := resolvconf.Read(resolvconf.File)
	return upstream{servers: ofHost.Nameservers, search: ofHost.Search, ndots: resolvconf.Ndots(ofHost)}
}

// candidates returns the names that a query can mean, in the order in which they are tried. Clients that use no search domains,
// such as musl with ndots:0 and nginx, thus find the same names as the host. A name with a dot is first tried as it is,
// because it may be a complete one.
func (u upstream) candidates(question dns.Question) []string {
	dots := dns.CountLabel(question.Name) - 1
	if dots < 0 || dots >= max(u.ndots, 1) || !slices.Contains([]uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV}, question.Qtype) {
		return []string{question.Name}
	}
	var names []string
	for _, domain := range u.search {
		if dns.IsSubDomain(dns.Fqdn(domain), question.Name) && domain != "." { // The client has searched itself.
			return []string{question.Name}
		}
		if name := question.Name + dns.Fqdn(domain); domain != "." {
			if _, isValid := dns.IsDomainName(name); isValid {
				names = append(names, name)
			}
		}
	}
	if dots == 0 {
		return append(names, question.Name)
	}
	return append([]string{question.Name}, names...)
}

// ask returns the response of a server, or nil.
func (u upstream) ask(ctx context.Context, server, transport string, query *dns.Msg) *dns.Msg {
	client := dns.Client{Net: transport, Timeout: forwardTimeout, UDPSize: dns.DefaultMsgSize}
	var conn *dns.Conn
	dial := func() (err error) {
		conn, err = client.DialContext(ctx, net.JoinHostPort(server, "53"))
		return err
	}
	if u.namespace == "" {
		dial()
	} else {
		host.RunInNetwork(u.namespace, dial)
	}
	if conn == nil {
		return nil
	}
	defer conn.Close()
	response, _, _ := client.ExchangeWithConnContext(ctx, query, conn)
	return response
}
