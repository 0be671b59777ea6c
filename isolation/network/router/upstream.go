package router

import (
	"context"
	"net"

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
}

// setClients notes the containers that have their own name servers. As with Docker, these are reached from the container.
func (s *nameServer) setClients(attachments []*local.Attachment) {
	own := map[string]upstream{}
	for _, a := range attachments {
		if len(a.NameServers) > 0 {
			own[a.Address] = upstream{a.NameServers, a.Namespace}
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
	return upstream{servers: resolvconf.Read(resolvconf.File).Nameservers}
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
