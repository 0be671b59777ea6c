package routing

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"

	"google.golang.org/protobuf/proto"
)

var testRange = netip.MustParsePrefix(AutoRanges[0])

func testMember(host, index, service int) *Member {
	return &Member{
		Address: MemberAddress(Block(testRange, host), index).String(), AgentId: fmt.Sprint(host),
		Instance: fmt.Sprint(host, ".", index), Service: fmt.Sprint("/app", service),
	}
}

// A receiver of combined changes has the same table as their source.
func TestPendingCombinesChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var source, receiver Table
	var pending Pending
	for step := range 5000 {
		host := random.IntN(3)
		member, change := testMember(host, random.IntN(3), random.IntN(3)), &Change{}
		switch random.IntN(9) {
		case 0:
			change.RemovedHosts = []string{member.AgentId}
		case 1:
			change.RemovedMembers = []string{member.Address}
		case 2:
			change.AllMembersOf = []string{member.AgentId}
		case 3:
			change.RemovedServices, change.RemovedEndpoints = []string{member.Service}, []string{member.Instance}
		case 4, 5:
			change.AllServices = random.IntN(5) == 0
			change.Services = []*Service{{Id: member.Service, Number: random.Uint32N(2)}}
			change.Endpoints = []*Endpoint{{Instance: member.Instance, Service: member.Service}}
		default:
			change.Hosts, change.Members = []*Host{{AgentId: member.AgentId, Block: Block(testRange, host).String()}}, []*Member{member}
		}
		if pending.Add(change, source.Apply(change)); random.IntN(4) > 0 {
			continue
		}
		if receiver.Apply(pending.Take(&source)); !proto.Equal(receiver.Snapshot(), source.Snapshot()) {
			t.Fatalf("step %d: %v, expected %v", step, receiver.Snapshot(), source.Snapshot())
		}
	}
}

func TestWriterDisplacesThoseOfEarlierCopies(t *testing.T) {
	writer := func(host, index int, volume string, decision uint64) *Member {
		member := testMember(host, index, 0)
		member.Volumes = []*WrittenVolume{{Name: volume, Decision: decision}}
		return member
	}
	former, successor := writer(0, 0, "/db-1", 1), writer(1, 0, "/db-1", 2)
	for name, row := range map[string]struct {
		changes [][]*Member
		want    string
	}{
		"later copy":        {[][]*Member{{former}, {successor}}, "[1.0]"},
		"returning agent":   {[][]*Member{{successor}, {former}}, "[1.0]"},
		"one change":        {[][]*Member{{successor, former}}, "[1.0]"},
		"another volume":    {[][]*Member{{former}, {writer(1, 0, "/db-2", 2)}}, "[0.0 1.0]"},
		"the same decision": {[][]*Member{{former}, {writer(1, 0, "/db-1", 1)}}, "[0.0 1.0]"},
		"the same host":     {[][]*Member{{former}, {writer(0, 1, "/db-1", 2)}}, "[0.0 0.1]"},
	} {
		var table Table
		for _, members := range row.changes {
			table.Apply(&Change{Members: members})
		}
		var instances []string
		for _, member := range table.Snapshot().Members {
			instances = append(instances, member.Instance)
		}
		if got := fmt.Sprint(instances); got != row.want {
			t.Errorf("%s: got %s, expected %s", name, got, row.want)
		}
	}
}

func TestBlockSetReplacesMembers(t *testing.T) {
	var table Table
	var blocks BlockSet
	for _, host := range []int{0, 7, 8, 900} {
		table.Apply(&Change{Range: testRange.String(), Members: []*Member{testMember(host, 0, 0), testMember(host, 1, 0)}})
		blocks = blocks.With(testRange, Block(testRange, host).String())
	}
	for _, host := range []int{7, 900} {
		blocks = blocks.Without(testRange, Block(testRange, host).String())
	}
	touched := table.Apply(&Change{AllMembersIn: blocks, Members: []*Member{testMember(8, 1, 0)}})
	if got := fmt.Sprint(touched.Members, len(table.Members)); got != "[10.108.0.2 10.108.0.3 10.108.8.2] 5" {
		t.Errorf("removed and remaining members: %s", got)
	}
}

func TestAddressesOfRange(t *testing.T) {
	for text, want := range map[string]string{
		AutoRanges[0]:   "10.111.191.0/24 10.111.191.254 959 10.111.192.1 10.111.255.254",
		"10.128.0.0/10": "10.191.191.0/24 10.191.191.254 16319 10.191.192.1 10.191.255.254",
	} {
		network, err := ParseRange(text)
		if err != nil {
			t.Fatal(err)
		}
		last := Block(network, MaxHosts(network)-1)
		got := fmt.Sprint(last, MemberAddress(last, MaxMembers-1), BlockIndex(network, last.Addr()),
			VirtualAddress(network, 1), VirtualAddress(network, MaxServices))
		if got != want {
			t.Errorf("got %s, expected %s", got, want)
		}
	}
	for _, text := range []string{"10.108.0.0/16", "10.128.0.0/9", "10.109.0.0/14", "fd00::/14", "127.0.0.0/14", "yes"} {
		if _, err := ParseRange(text); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}

// BenchmarkOneChange measures the work of the master and of one router for an instance that becomes ready. It doesn't
// grow with the table.
func BenchmarkOneChange(b *testing.B) {
	for _, apps := range []int{10, 1000} {
		b.Run(fmt.Sprintf("apps=%d", apps), func(b *testing.B) {
			all := &Change{}
			for i := range 10 * apps {
				member := testMember(i/100, i%100, i/10)
				all.Members, all.Services = append(all.Members, member), append(all.Services, &Service{Id: member.Service})
				all.Endpoints = append(all.Endpoints, &Endpoint{Instance: member.Instance, Service: member.Service})
			}
			var master, router Table
			master.Apply(all)
			router.Apply(all)
			var pending Pending
			for ready := true; b.Loop(); ready = !ready {
				change := &Change{Endpoints: []*Endpoint{{Instance: "0.0", Service: "/app0", Ready: ready}}}
				pending.Add(change, master.Apply(change))
				router.Targets(router.Apply(pending.Take(&master)).Targets[0], nil)
			}
		})
	}
}
