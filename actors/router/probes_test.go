package router

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// fleet is a router among many hosts, each with an instance of one app.
type fleet struct {
	*scene
	traffic *local.TrafficSeen
	// dead hosts answer no probes, and narrow ones only small probes.
	dead, narrow []string
	lost         []string
}

func newFleet(hosts int) *fleet {
	f := &fleet{scene: newScene(), traffic: &local.TrafficSeen{}}
	for n := range hosts {
		change := app("/shop/web", 1, member(n, 2, ""))
		change.Hosts = []*routing.Host{{AgentId: fmt.Sprint("a", n), Block: fmt.Sprintf("10.212.%d.0/24", n), PublicKey: []byte{byte(n)}}}
		f.apply(change)
	}
	return f
}

// rounds returns the number of probes.
func (f *fleet) rounds(n int) (sent int) {
	for range n {
		f.Receive(kernelPID, f.traffic)
		effects := f.observe(f.Advance(time.Second))
		for _, change := range actortest.SentOf[*local.ChangeKernel](effects) {
			f.lost = append(f.lost, change.LostMembers...)
		}
		for _, request := range actortest.SentOf[*local.ProbeHosts](effects) {
			for n, address := range slices.Concat(request.Small, request.Addresses) {
				large := n >= len(request.Small)
				if sent++; !slices.Contains(f.dead, address) && (!large || !slices.Contains(f.narrow, address)) {
					f.observe(f.Receive(kernelPID, &local.ProbeAnswered{Address: address, Large: large}))
				}
			}
		}
	}
	return sent
}

func (f *fleet) expectFailed(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, failed := range f.report.GetFailedProbes() {
		got = append(got, failed.AgentId+map[bool]string{true: " large"}[failed.OnlyLarge])
	}
	if !slices.Equal(got, want) {
		t.Errorf("failed probes: %q, want %q", got, want)
	}
}

func TestIdleProbesAreConstant(t *testing.T) {
	for _, hosts := range []int{25, 100} {
		if sent := newFleet(hosts).rounds(100); sent != 10 {
			t.Errorf("%d probes in 100 seconds with %d hosts", sent, hosts)
		}
	}
}

func TestUsedHostFailsAfterThreeProbes(t *testing.T) {
	f := newFleet(100)
	f.traffic.Servers, f.dead = []string{"10.212.70.1"}, []string{"10.212.70.1"}
	f.rounds(1)
	f.traffic = &local.TrafficSeen{}
	if f.rounds(maxMisses); slices.Contains(f.targets["10.215.192.1"], "10.212.70.2") {
		t.Error("the host still gets connections")
	}
	f.dead = nil
	if f.rounds(1); len(f.targets["10.215.192.1"]) != 100 {
		t.Error("the host gets no connections after its return")
	}
}

func TestOnlyRepeatedTrafficKeepsHostInUse(t *testing.T) {
	f := newFleet(100)
	for _, want := range []int{1, useRounds} {
		f.traffic = &local.TrafficSeen{Servers: []string{"10.212.70.1", "10.212.70.1"}}
		sent := f.rounds(1)
		f.traffic = &local.TrafficSeen{}
		if sent += f.rounds(useRounds-1) - useRounds/rotationRounds; sent != want {
			t.Errorf("%d probes, want %d", sent, want)
		}
	}
}

func TestRotationFindsUnusedHosts(t *testing.T) {
	f := newFleet(25)
	f.dead, f.narrow = []string{"10.212.1.1"}, []string{"10.212.9.1"}
	f.rounds(25 * rotationRounds)
	f.expectFailed(t, "a1", "a9 large")
	f.dead, f.narrow = nil, nil
	f.rounds(2)
	f.expectFailed(t)
}

// Failed hosts share one probe per round, but return together.
func TestManyFailedHosts(t *testing.T) {
	f := newFleet(25)
	for n := range 20 {
		f.dead = append(f.dead, fmt.Sprintf("10.212.%d.1", n+1))
	}
	f.traffic = &local.TrafficSeen{Servers: f.dead}
	f.rounds(1)
	f.traffic = &local.TrafficSeen{}
	f.rounds(maxMisses)
	if sent := f.rounds(100); sent > 120 || len(f.report.FailedProbes) != 20 {
		t.Errorf("%d probes in 100 seconds, %d failed hosts", sent, len(f.report.FailedProbes))
	}
	f.dead = nil
	f.rounds(2)
	f.expectFailed(t)
}

// The choice of a primary and the names of members depend on probes, also without traffic.
func TestDatabasesAreAlwaysProbed(t *testing.T) {
	f := newFleet(100)
	primary, named, foreign := app("/shop/db", 2, member(70, 3, "")), app("/shop/etcd", 3, member(71, 3, "")), app("/blog/db", 4, member(72, 3, ""))
	primary.Services[0].Exclusive, foreign.Services[0].Exclusive, named.Members[0].Names = true, true, []string{"etcd-0"}
	named.Services = append(named.Services, &routing.Service{Id: "/shop/etcd-0", Number: 5, Groups: []string{"/shop"}, Hostname: "etcd-0", Instance: "10.212.71.3"})
	for _, change := range []*routing.Change{primary, named, foreign} {
		f.apply(change)
	}
	f.dead = []string{"10.212.70.1", "10.212.71.1", "10.212.72.1"}
	f.rounds(maxMisses + 1)
	f.expectFailed(t, "a70", "a71")
}

func TestIdleConnectionsOfLostMembersEnd(t *testing.T) {
	f := newFleet(100)
	f.traffic = &local.TrafficSeen{Servers: []string{"10.212.70.1"}, Contacts: []string{"10.212.71.1"}}
	f.rounds(1)
	f.traffic, f.dead = &local.TrafficSeen{}, []string{"10.212.70.1", "10.212.71.1", "10.212.72.1"}
	f.rounds(60)
	f.apply(&routing.Change{RemovedEndpoints: []string{"10.212.70.2", "10.212.71.2", "10.212.72.2"}})
	if f.rounds(unlistedRounds + maxMisses + 2); !slices.Equal(slices.Compact(f.lost), []string{"10.212.70.2", "10.212.71.2"}) {
		t.Errorf("lost members: %v", f.lost)
	}
}

// In a rollout, all hosts have a starting instance, and then one that waits for its kill.
func TestRolloutCostsAtMostOneProbePerRound(t *testing.T) {
	f := newFleet(100)
	starting, stopping := &routing.Change{}, &routing.Change{}
	for n := range 100 {
		f.traffic.Contacts = append(f.traffic.Contacts, fmt.Sprintf("10.212.%d.1", n))
		starting.Members = append(starting.Members, app("/shop/web", 1, member(n, 3, "")).Members...)
		stopping.RemovedEndpoints = append(stopping.RemovedEndpoints, fmt.Sprintf("10.212.%d.2", n))
	}
	f.apply(starting)
	if sent := f.rounds(rotationRounds); sent != 1 {
		t.Errorf("%d probes while instances start", sent)
	}
	f.apply(stopping)
	if sent := f.rounds(rotationRounds); sent > 1+rotationRounds-unlistedRounds {
		t.Errorf("%d probes while instances stop", sent)
	}
}

func TestRotationPausesWhileManyHostsAreSilent(t *testing.T) {
	f := newFleet(25)
	for n := range 25 {
		f.dead = append(f.dead, fmt.Sprintf("10.212.%d.1", n))
	}
	if f.rounds(25 * rotationRounds); len(f.report.GetFailedProbes()) != fewPeers+1 {
		t.Errorf("failed probes: %v, want %d", f.report.GetFailedProbes(), fewPeers+1)
	}
	f.dead = nil
	f.rounds(2)
	f.expectFailed(t)
}
