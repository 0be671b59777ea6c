package node

import (
	"net"
	"os/exec"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cmd/internal/natroute"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// A node reports an advertised address that its host has lost. Behind NAT, it makes the address reachable instead.
func TestUnreachableAddress(t *testing.T) {
	if !networktest.Alone(t) {
		return
	}
	run := func(line string) {
		if output, err := exec.Command("sh", "-ec", line).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", line, err, output)
		}
	}
	run("ip link add eth0 type veth peer name peer; ip address add 192.0.2.2/24 dev eth0; ip link set eth0 up")
	place := Place{Bind: "0.0.0.0:0", IP: "192.0.2.2"}
	n, err := listen(place, kindAgent, agentRules, Recording{}, API{}, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer n.Stop()
	find := n.unreachableAddress(place)
	find.expect(t, "")
	run("ip address delete 192.0.2.2/24 dev eth0; ip address add 198.51.100.2/24 dev eth0")
	find.expect(t, "its advertised address 192.0.2.2, and has 198.51.100.2 instead")

	place.BehindNAT = true
	n.unreachableAddress(place).expect(t, "")
	connection, err := net.DialTimeout("tcp", n.Address(), ownAddressTimeout)
	if err != nil {
		t.Fatal(err)
	}
	connection.Close()
	if err := natroute.RemoveAll(); err != nil || natroute.IsLocal(net.ParseIP(place.IP)) || !natroute.IsLocal(net.ParseIP("198.51.100.2")) {
		t.Errorf("the removal of the route has failed, or has removed another one: %v", err)
	}
}
