package router

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

const (
	ttl = 10 // seconds
	// forwardTimeout limits a query to the host's name servers. The next one is also asked after nextServerDelay.
	forwardTimeout  = 5 * time.Second
	nextServerDelay = time.Second
	// maxForwarded and maxConnections protect the memory and files of the process from a container.
	maxForwarded   = 512
	maxConnections = 512
)

// nameServer answers the queries of members in the router's namespace. It forwards those for other names from the
// namespace of the host, so the host's name server can have a loopback address.
type nameServer struct {
	servers    []string                            // empty: those of the host
	ofClients  atomic.Pointer[map[string]upstream] // by their addresses
	resolve    func(*local.ResolveName) *local.NameResolved
	network    atomic.Pointer[netip.Prefix]
	forwarding chan struct{} // has an element for each forwarded query
}

func newNameServer(servers []string, resolve func(*local.ResolveName) *local.NameResolved) *nameServer {
	s := &nameServer{servers: servers, resolve: resolve, forwarding: make(chan struct{}, maxForwarded)}
	s.network.Store(&netip.Prefix{})
	s.setClients(nil)
	return s
}

func (s *nameServer) start(space namespace) error {
	return space.do(func() error {
		packets, err := net.ListenPacket("udp4", ":53")
		if err != nil {
			return err
		}
		listener, err := net.Listen("tcp4", ":53")
		if err != nil {
			return err
		}
		go (&dns.Server{PacketConn: packets, Handler: s, UDPSize: dns.DefaultMsgSize}).ActivateAndServe()
		go (&dns.Server{Listener: netutil.LimitListener(listener, maxConnections), Handler: s}).ActivateAndServe()
		return nil
	})
}

// ServeDNS implements dns.Handler.
func (s *nameServer) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	if len(query.Question) != 1 { // The server only checks the number in the header.
		w.WriteMsg(new(dns.Msg).SetRcode(query, dns.RcodeFormatError))
		return
	}
	client, _, _ := net.SplitHostPort(w.RemoteAddr().String())
	transport := w.RemoteAddr().Network()
	response := s.answer(client, query)
	if response == nil {
		response = s.search(s.upstreamOf(client), transport, query)
		if s.revealsInstances(response) {
			response = new(dns.Msg).SetRcode(query, dns.RcodeNameError)
		}
	}
	if response.Compress = true; transport == "udp" {
		size := dns.MinMsgSize
		if option := query.IsEdns0(); option != nil {
			size = int(option.UDPSize())
		}
		response.Truncate(size)
	}
	w.WriteMsg(response)
}

// answer returns nil for the names of other networks.
func (s *nameServer) answer(client string, query *dns.Msg) *dns.Msg {
	question := query.Question[0]
	request := &local.ResolveName{Client: client, Name: question.Name}
	// Servers such as MySQL look up the address of each client, and would wait for a name server that can't know it.
	if address := reversedAddress(question.Name); s.network.Load().Contains(address) {
		request.Address = address.String()
	}
	resolved := s.resolve(request)
	if resolved.Foreign {
		return nil
	}
	response := new(dns.Msg).SetReply(query)
	response.Authoritative, response.RecursionAvailable = true, true
	if len(resolved.Addresses) == 0 && resolved.Name == "" {
		response.Rcode = dns.RcodeNameError
	}
	if resolved.Name != "" && (question.Qtype == dns.TypePTR || question.Qtype == dns.TypeANY) {
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypePTR, Class: dns.ClassINET, Ttl: ttl}
		response.Answer = append(response.Answer, &dns.PTR{Hdr: header, Ptr: dns.Fqdn(resolved.Name)})
	}
	for _, text := range resolved.Addresses {
		if address, ok := parseAddress(text); ok && (question.Qtype == dns.TypeA || question.Qtype == dns.TypeANY) {
			header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: ttl}
			response.Answer = append(response.Answer, &dns.A{Hdr: header, A: address.AsSlice()})
		}
	}
	return response
}

// revealsInstances reports whether Mesos-DNS lists instances on the network. The router itself answers for those that the client may reach.
func (s *nameServer) revealsInstances(response *dns.Msg) bool {
	return slices.ContainsFunc(response.Answer, func(record dns.RR) bool {
		found, isAddress := record.(*dns.A)
		if !isAddress || !dns.IsSubDomain(routing.InstanceDomain+".", found.Hdr.Name) {
			return false
		}
		address, _ := netip.AddrFromSlice(found.A.To4())
		return s.network.Load().Contains(address)
	})
}

// reversedAddress returns the address in a name like 2.0.212.10.in-addr.arpa.; an invalid one for other names.
func reversedAddress(name string) netip.Addr {
	reversed, found := strings.CutSuffix(strings.ToLower(name), ".in-addr.arpa.")
	if !found {
		return netip.Addr{}
	}
	parts := strings.Split(reversed, ".")
	slices.Reverse(parts)
	address, _ := netip.ParseAddr(strings.Join(parts, "."))
	return address
}

// search forwards a query for each of its candidates, until one exists. The response has an alias for a longer name.
func (s *nameServer) search(to upstream, transport string, query *dns.Msg) (plain *dns.Msg) {
	asked := query.Question[0].Name
	for _, name := range to.candidates(query.Question[0]) {
		if name == asked {
			if plain = s.forward(to, transport, query); plain.Rcode != dns.RcodeNameError {
				return plain
			}
			continue
		}
		longer := query.Copy()
		longer.Question[0].Name = name
		response := s.forward(to, transport, longer)
		if response.Rcode == dns.RcodeNameError {
			continue
		}
		if response.Question = query.Question; response.Rcode == dns.RcodeSuccess {
			alias := &dns.CNAME{Hdr: dns.RR_Header{Name: asked, Rrtype: dns.TypeCNAME, Class: dns.ClassINET, Ttl: ttl}, Target: name}
			response.Answer = append([]dns.RR{alias}, response.Answer...)
		}
		return response
	}
	return plain
}

// forward returns the first usable response of a name server, or a failure.
func (s *nameServer) forward(to upstream, transport string, query *dns.Msg) *dns.Msg {
	failure := new(dns.Msg).SetRcode(query, dns.RcodeServerFailure)
	select {
	case s.forwarding <- struct{}{}:
		defer func() { <-s.forwarding }()
	default:
		return failure
	}
	servers := to.servers
	ctx, cancel := context.WithTimeout(context.Background(), forwardTimeout)
	defer cancel()
	responses := make(chan *dns.Msg, len(servers))
	for asked, failed := 0, 0; failed < len(servers); {
		if asked < len(servers) {
			go func(server string, query *dns.Msg) { responses <- to.ask(ctx, server, transport, query) }(servers[asked], query.Copy())
			asked++
		}
		select {
		case response := <-responses:
			if response != nil && response.Response && response.Rcode != dns.RcodeServerFailure && response.Rcode != dns.RcodeRefused {
				return response
			}
			failed++
		case <-time.After(nextServerDelay):
		}
	}
	return failure
}
