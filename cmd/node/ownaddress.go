package node

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/natroute"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// ownAddressTimeout limits a connection of a node to itself.
	ownAddressTimeout = time.Second
	// ownAddressValidity is the time for which a successful one isn't repeated.
	ownAddressValidity = 5 * time.Minute
)

// unreachableAddress reports an advertised address that the host neither has nor reaches. Either the host has got another
// one, or it is behind NAT that doesn't return packets to their sender. With BehindNAT, the finder repairs the latter.
func (n *Node) unreachableAddress(place Place) finder {
	var reached time.Time
	return func(ctx context.Context) []*trouble.Trouble {
		advertised := net.ParseIP(place.IP)
		if advertised == nil || time.Since(reached) < ownAddressValidity || natroute.IsLocal(advertised) {
			return nil
		}
		if connection, err := (&net.Dialer{Timeout: ownAddressTimeout}).DialContext(ctx, "tcp", n.Address()); err == nil {
			connection.Close()
			reached = time.Now()
			return nil
		}
		problem := fmt.Sprintf("its host neither has nor reaches its advertised address %s, and has %s instead; "+
			"if the address has changed, run `troupe host add`, or `troupe join --again` there with a new invitation, or correct --advertise_ip; behind NAT, set --behind_nat", place.IP, hostAddresses())
		if place.BehindNAT {
			err := natroute.Add(advertised)
			if err == nil {
				return nil
			}
			problem = fmt.Sprintf("its host doesn't reach its own public address %s, and adding a route for it failed: %v", place.IP, err)
		}
		return []*trouble.Trouble{{Kind: "address_unreachable", Text: problem}}
	}
}

// hostAddresses returns the IPv4 addresses of the host, without those for containers.
func hostAddresses() string {
	var found []string
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		if strings.HasPrefix(i.Name, "troupe") {
			continue
		}
		addresses, _ := i.Addrs()
		for _, address := range addresses {
			if own, ok := address.(*net.IPNet); ok && own.IP.To4() != nil && own.IP.IsGlobalUnicast() {
				found = append(found, own.IP.String())
			}
		}
	}
	if len(found) == 0 {
		return "none"
	}
	return strings.Join(found, ", ")
}
