package node

import (
	"testing"

	"github.com/troupe-project/troupe/messages/local"
)

// An agent counts as revoked only if no host with its name or address has access.
func TestHostOfAgentIsRevoked(t *testing.T) {
	hosts := &joinedHosts{}
	hosts.all.Store(&[]*local.JoinedHost{
		{Hostname: "a", Address: "192.0.2.1", Joined: 1, Revoked: 2, Agent: &local.JoinedHost_Agent{Hostname: "a.example"}},
		{Hostname: "b", Address: "192.0.2.2", Joined: 3, Revoked: 2},
		{Hostname: "c", Address: "192.0.2.3", Joined: 1, Revoked: 2}, {Hostname: "c", Address: "192.0.2.4", Joined: 3},
	})
	for hostname, want := range map[string]bool{"a": true, "a.example": true, "192.0.2.1": true, "192.0.2.3": true, "b": false, "c": false, "ab": false, "a.other": false} {
		if got := hosts.isRevoked(hostname); got != want {
			t.Errorf("%s: got %v", hostname, got)
		}
	}
}

// A scheduler at a former address keeps the name of its host.
func TestNamesOfServices(t *testing.T) {
	hosts := &joinedHosts{}
	hosts.all.Store(&[]*local.JoinedHost{
		{Hostname: "moved", Address: "192.0.2.11", Joined: 2, Services: &local.JoinedHost_Services{Addresses: []string{"192.0.2.1:8443"}}},
		{Hostname: "former", Address: "192.0.2.1", Joined: 1}, {Hostname: "unseen", Address: "192.0.2.2", Joined: 1},
	})
	for hostname, want := range map[string]string{"192.0.2.1": "moved", "192.0.2.2": "unseen", "192.0.2.3": "", "": ""} {
		if got := hosts.nameAt(hostname); got != want {
			t.Errorf("%s: got %q, want %q", hostname, got, want)
		}
	}
}
