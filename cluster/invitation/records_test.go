package invitation

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

func (s site) certificateOf(member *Membership) tls.Certificate {
	pair, err := tls.X509KeyPair(member.Certificate, member.Key)
	if err != nil {
		s.t.Fatal(err)
	}
	return pair
}

// restarted returns a Server that reads the files again.
func (s site) restarted() *Server {
	hosts, err := s.directory.Hosts(zerolog.Nop())
	if err != nil {
		s.t.Fatal(err)
	}
	return &Server{Directory: s.directory, Hosts: hosts}
}

func TestOnlyTheKeyProvesARecord(t *testing.T) {
	s := newSite(t, t.TempDir())
	own, revoked := s.certificateOf(s.join("a", "")), s.certificateOf(s.join("b", ""))
	elsewhere := s.certificateOf(newSite(t, t.TempDir()).join("a", ""))
	if _, err := s.Revoke(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	s.join("b", "")
	token, _ := s.directory.Invite(time.Now(), false)
	for _, test := range []struct {
		applicant Applicant
		want      string
	}{
		{Applicant{Hostname: "a", Certificate: own}, "a"},
		{Applicant{Hostname: "copy", Certificate: own}, "copy"},
		{Applicant{Hostname: "renamed", Certificate: own, Update: true}, "a"},
		{Applicant{Hostname: "renamed", Update: true}, "renamed_2"},
		{Applicant{Hostname: "a", Certificate: elsewhere, Update: true}, "a_2"},
		{Applicant{Hostname: "b", Certificate: revoked, Update: true}, "b_2"},
	} {
		if member, err := test.applicant.Join(t.Context(), s.Address, token); err != nil || member.Name != test.want {
			t.Errorf("%s didn't join as %s: %v", test.applicant.Hostname, test.want, err)
		}
	}
	for _, test := range []struct {
		certificate    tls.Certificate
		hostname, want string
	}{{own, "db", "db"}, {own, "a b", ""}, {own, "10.0.0.1", "10.0.0.1_2"}, {revoked, "web", ""}, {tls.Certificate{}, "web", ""}} {
		transport := s.Client.Transport.(*http.Transport).Clone()
		if test.certificate.Leaf != nil {
			transport.TLSClientConfig.Certificates = []tls.Certificate{test.certificate}
		}
		if got, err := Rename(t.Context(), &http.Client{Transport: transport}, s.Address, test.hostname); got != test.want || (err == nil) != (got != "") {
			t.Errorf("the name %q becomes %q, %v; want %q", test.hostname, got, err, test.want)
		}
	}
}

func TestDisplayedNamesDiffer(t *testing.T) {
	all := list{
		"a": {Name: "a", Hostname: "db", DisplayName: "db", Address: "10.0.0.1", Joined: 1},
		"b": {Name: "b", Hostname: "b", Address: "10.0.0.2", Joined: 1, Revoked: 2},
	}
	for hostname, want := range map[string]string{"db": "db_2", "DB": "DB_2", "a": "a_2", "b": "b"} {
		if got := all.displayName(&local.JoinedHost{Name: "c", Hostname: hostname, Address: "10.0.0.3"}); got != want {
			t.Errorf("%s is shown as %s, want %s", hostname, got, want)
		}
	}
}

func TestRemovalAndAgentsBelongToCertificates(t *testing.T) {
	s := newSite(t, t.TempDir())
	removed, revoked := s.certificateOf(s.join("a", "")).Leaf, s.certificateOf(s.join("b", "")).Leaf
	if _, err := s.Remove(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Revoke(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	successor := s.certificateOf(s.join("a", "")).Leaf
	server := s.restarted()
	if got := [3]bool{server.IsRemoved(removed), server.IsRemoved(revoked), server.IsRemoved(successor)}; got != [3]bool{true} {
		t.Errorf("the removed host, the revoked one and the successor count as removed: %v", got)
	}
	if err := server.BindAgents([]Agent{{"S2", "other", successor}, {"S1", "a", removed}}); err != nil {
		t.Fatal(err)
	}
	if records, err := s.restarted().Records(); err != nil || len(records) != 2 || records[0].Agent.GetId() != "S2" {
		t.Errorf("got %v, %v", records, err)
	}
}

// All hosts of this test have the same address.
func TestServicesBelongToCertificates(t *testing.T) {
	s := newSite(t, t.TempDir())
	a, b := s.certificateOf(s.join("a", "")).Leaf, s.certificateOf(s.join("b", "")).Leaf
	bind := func(certificate *x509.Certificate, want ...string) {
		t.Helper()
		const address = "127.0.0.1:5050"
		failure := s.restarted().BindService(address, certificate)
		records, err := s.restarted().Records()
		var owners []string
		for _, record := range records {
			if slices.Contains(record.Services.GetAddresses(), address) {
				owners = append(owners, record.Name)
			}
		}
		if failure != nil || err != nil || !slices.Equal(owners, want) {
			t.Errorf("the master belongs to %q, want %q: %v, %v", owners, want, failure, err)
		}
	}
	bind(a, "a")
	bind(b, "b")
	if _, err := s.Revoke(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	s.join("b", "") // Another server gets the name, but not the services.
	bind(b)
}

// The stored entries of earlier releases lack some fields.
func TestEarlierEntriesEraseNothing(t *testing.T) {
	earlier := &local.JoinedHost{Name: "a", Joined: 3, Revoked: 2}
	whole := &local.JoinedHost{Name: "a", Joined: 3, Revoked: 2, Removed: 2, DisplayName: "db", Agent: &local.JoinedHost_Agent{Id: "S1", Revision: 1}}
	whole = withServices(whole, []string{"10.0.0.1:5050"})
	for _, order := range [][]*local.JoinedHost{{earlier, whole}, {whole, earlier}} {
		all := list{"a": order[0]}
		if all.merge(order[1]); !proto.Equal(all["a"], whole) {
			t.Errorf("got %v", all["a"])
		}
	}
}

// The master at the address of a lost host belongs to its successor.
func TestOnlyItsOwnMasterKeepsAHost(t *testing.T) {
	masters := []string{"10.0.0.2:5050"}
	all := list{
		"a": {Name: "a", Hostname: "a", Address: "10.0.0.2", Kind: local.JoinedHost_MASTER, Joined: 1},
		"b": withServices(&local.JoinedHost{Name: "b", Hostname: "b", Address: "10.0.0.2", Kind: local.JoinedHost_MASTER, Joined: 2}, masters),
	}
	if lost, successor := all.checkRevocable(all["a"], masters), all.checkRevocable(all["b"], masters); lost != nil || successor == nil {
		t.Errorf("got %v and %v", lost, successor)
	}
}
