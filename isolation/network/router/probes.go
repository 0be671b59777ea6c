package router

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// prober sends ICMP echo requests through the tunnel. The kernel of the other host answers them, also while its router
// process restarts.
type prober struct{ socket *net.IPConn }

// echoHeader is the size of an echo message without data.
const echoHeader = 8

func startProber(space namespace, deliver func(actors.Message)) (*prober, error) {
	p := &prober{}
	err := space.do(func() (err error) {
		p.socket, err = net.ListenIP("ip4:icmp", nil)
		return err
	})
	if err != nil {
		return nil, err
	}
	p.socket.SetReadBuffer(4 << 20) // for the answers of all hosts, as far as the host allows
	go func() {
		for packet := make([]byte, ipv4.HeaderLen+maxMTU); ; {
			if n, sender, err := p.socket.ReadFrom(packet); err == nil && n >= echoHeader && packet[0] == byte(ipv4.ICMPTypeEchoReply) {
				deliver(&local.ProbeAnswered{Address: sender.String(), Large: n > echoHeader})
			}
		}
	}()
	return p, nil
}

func (p *prober) probe(request *local.ProbeHosts, mtu int) {
	sendAll := func(addresses []string, size int) {
		for _, text := range addresses {
			if address, ok := parseAddress(text); ok {
				p.send(address, size)
			}
		}
	}
	sendAll(request.Small, 0)
	sendAll(request.Addresses, mtu-ipv4.HeaderLen-echoHeader)
}

// greet makes WireGuard start a session, which a peer that still has one with the previous process would only do after
// 15 seconds. One side waits, because two simultaneous handshakes both fail.
func (p *prober) greet(own, other netip.Addr) {
	var delay time.Duration
	if other.Less(own) {
		delay = 300 * time.Millisecond
	}
	time.AfterFunc(delay, func() { p.send(other, 0) })
}

// send ignores errors, which count like lost packets.
func (p *prober) send(to netip.Addr, size int) {
	packet, _ := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: 1, Data: make([]byte, size)}}).Marshal(nil)
	p.socket.SetWriteDeadline(time.Now().Add(time.Second))
	p.socket.WriteTo(packet, &net.IPAddr{IP: to.AsSlice()})
}

// probePort connects from the router to a member.
func probePort(space namespace, request *wire.ProbePort) *wire.PortProbed {
	err := space.do(func() error {
		address, ok := parseAddress(request.Address)
		if !ok || request.Port == 0 || request.Port > 1<<16-1 {
			return errors.New("invalid address or port")
		}
		connection, err := net.DialTimeout("tcp4", netip.AddrPortFrom(address, uint16(request.Port)).String(), 1500*time.Millisecond)
		if err == nil {
			connection.Close()
		}
		return err
	})
	probed := &wire.PortProbed{Correlation: request.Correlation, Refused: errors.Is(err, syscall.ECONNREFUSED)}
	if err != nil {
		probed.Error = err.Error()
	}
	return probed
}
