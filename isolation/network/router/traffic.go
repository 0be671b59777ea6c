package router

import (
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// The filter notes the members of other hosts with which it exchanges packets, so that the others cost neither probes nor searches for
// stale flows.

// trafficMemory is how long trafficSet keeps an address after a packet.
const trafficMemory = 10 * time.Second

// The roles of an address; see local.TrafficSeen.
const asServer, asContact = 1, 2

// defaultCapacity is the kernel's default for a set that rules fill. With an explicit size, it would allocate all buckets at once, and walk
// them every second.
const defaultCapacity = 1<<16 - 1

// trafficSet contains addresses with their roles.
var trafficSet = &nftables.Set{
	Table: table, ID: 22, Name: "traffic", KeyType: types(nftables.TypeIPAddr, nftables.TypeMark),
	Dynamic: true, HasTimeout: true, Timeout: trafficMemory,
}

// ofClient matches the packets of the side that has opened a connection.
var ofClient = part{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: first}, equals(0)}

// note adds an address of the packet to trafficSet.
func note(field, role uint32) part {
	value := number(role)
	return append(load(field, first), &expr.Immediate{Register: second, Data: value[:]},
		&expr.Dynset{SrcRegKey: first, SetID: trafficSet.ID, SetName: trafficSet.Name, Operation: unix.NFT_DYNSET_OP_UPDATE})
}

// sentChain returns the chain for the packets that clients send through the tunnel. A load balancer or health check on the host chooses an
// instance itself, and notices its failure. Probes wouldn't help it, and it connects to all hosts.
func sentChain() chain {
	const destinationNAT = 1 << 5 // IPS_DST_NAT
	untranslated := part{&expr.Ct{Key: expr.CtKeySTATUS, Register: first}, mask(binaryutil.NativeEndian.PutUint32(destinationNAT)), equals(0, 0, 0, 0)}
	return chain{&nftables.Chain{Table: table, Name: "sent"}, []rule{
		newRule("from this host to an instance", from(uplinkName), untranslated, note(destinationField, asContact), part{&expr.Verdict{Kind: expr.VerdictReturn}}),
		newRule("servers in use", note(destinationField, asServer)),
	}}
}

// routerOf returns the address of the router of a member.
func routerOf(member netip.Addr) netip.Addr {
	return routing.RouterAddress(netip.PrefixFrom(member, 24).Masked())
}

// readTraffic returns the elements of trafficSet, and adds them and this host to the contacts of flows.
func (k *kernel) readTraffic() []nftables.SetElement {
	f, began := k.filter, time.Now()
	if f.conn == nil {
		return nil
	}
	elements, err := f.conn.GetSetElements(trafficSet)
	if err != nil {
		k.log.Warn().Err(err).Msg("failed to read the hosts in use; the nftables table will be replaced")
		f.close()
	}
	members := addressSet{k.layout().gateway: true}
	for _, element := range elements {
		if address := netip.AddrFrom4([4]byte(element.Key)); address != routerOf(address) {
			members[address] = true
		}
	}
	hasRoom := len(elements) < defaultCapacity/2 // Expired elements also take room.
	k.flows.addContacts(members, err == nil && hasRoom && time.Since(f.trafficRead) < trafficMemory)
	f.trafficRead = began
	return elements
}

// reportTraffic returns the hosts with traffic since its previous call.
func (k *kernel) reportTraffic() *local.TrafficSeen {
	const tick = 10 * time.Millisecond // the longest one of the kernel's clock
	seen, previous := &local.TrafficSeen{}, k.trafficReported
	k.trafficReported = time.Now()
	for _, element := range k.readTraffic() {
		if trafficMemory-element.Expires-tick > time.Since(previous) {
			continue
		}
		if router := routerOf(netip.AddrFrom4([4]byte(element.Key))).String(); [4]byte(element.Key[4:]) == number(asServer) {
			seen.Servers = append(seen.Servers, router)
		} else {
			seen.Contacts = append(seen.Contacts, router)
		}
	}
	return seen
}
