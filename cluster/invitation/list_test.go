package invitation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// site is a Server with a client that has the authority's key.
type site struct {
	Master
	t         *testing.T
	directory Directory
}

func newSite(t *testing.T, folder string) site {
	directory, address := clusterIn(t, folder)
	hosts, err := directory.Hosts(zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	authority, _ := os.ReadFile(filepath.Join(folder, "ca.crt"))
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}}
	return site{Master{hosts, client, address}, t, directory}
}

func (s site) join(name, secret string) *Membership {
	s.t.Helper()
	token, err := s.directory.Invite(time.Now(), false)
	if err != nil {
		s.t.Fatal(err)
	}
	member, err := Applicant{Hostname: name, Secret: secret}.Join(s.t.Context(), s.Address, token)
	if err != nil {
		s.t.Fatal(err)
	}
	return member
}

func secretIn(credential []byte) string { return strings.Fields(string(credential))[1] }

// accepts reports whether a master with this directory accepts a credential.
func (s site) accepts(credential []byte) bool {
	hosts, err := s.directory.Hosts(zerolog.Nop())
	if err != nil {
		s.t.Fatal(err)
	}
	secret, _ := hosts.Secret(strings.Fields(string(credential))[0])
	return secret == secretIn(credential)
}

// Only the holder of a host's credential gets that host's principal again.
func TestPrincipalsAreUnique(t *testing.T) {
	s := newSite(t, t.TempDir())
	first, other := s.join("host2", ""), s.join("host3", "")
	for _, test := range []struct{ why, name, secret, want string }{
		{"the same name", "host2", "", "host2_2"},
		{"the credential that all users of the host can read", "host2", secretIn(first.Reader), "host2_3"},
		{"the credential of another host", "host2", secretIn(other.Credential), "host2_4"},
		{"another case", "HOST3", "", "HOST3_2"},
		{"the name of a principal with a number", "host2_2", "", "host2_2_2"},
		{"the name of the first master's host", "host1", "", "host1_2"},
		{"the name in its certificate", "host", "", "host_2"},
		{"the address of another host", "10.0.0.1", "", "10.0.0.1_2"},
		{"a renewal", "host2", secretIn(first.Credential), "host2"},
		{"a renamed copy of a host", "copy", secretIn(first.Credential), "copy"},
		{"a renewal by the host of a master", "host3", "secret", "host3"},
	} {
		member := s.join(test.name, test.secret)
		pair, err := tls.X509KeyPair(member.Certificate, member.Key)
		if err != nil {
			t.Fatal(err)
		}
		if member.Name != test.want || !strings.HasPrefix(string(member.Credential), "root@"+test.want+".troupe ") || pair.Leaf.Subject.CommonName != test.want {
			t.Errorf("%s: joined as %s with the certificate of %s, want %s", test.why, member.Name, pair.Leaf.Subject.CommonName, test.want)
		}
	}
	if second := s.join("host4", ""); s.join("host4", secretIn(s.join("host4", "").Credential)).Name != "host4_2" || !s.accepts(second.Credential) {
		t.Error("a host with a number doesn't keep it")
	}
	token, _ := s.directory.Invite(time.Now(), false)
	for _, name := range []string{"", "a b", "a/b", "root@host2", "ca", strings.Repeat("a", 300)} {
		if _, err := (Applicant{Hostname: name}).Join(t.Context(), s.Address, token); err == nil || !strings.Contains(err.Error(), "not a valid name") {
			t.Errorf("the name %q: %v", name, err)
		}
	}
}

func TestConcurrentJoins(t *testing.T) {
	s := newSite(t, t.TempDir())
	token, err := s.directory.Invite(time.Now(), false)
	if err != nil {
		t.Fatal(err)
	}
	names := make([]string, 4)
	var joining sync.WaitGroup
	for i := range names {
		joining.Go(func() {
			if member, err := (Applicant{Hostname: "clone"}).Join(t.Context(), s.Address, token); err == nil {
				names[i] = member.Name
			}
		})
	}
	joining.Wait()
	if slices.Sort(names); !slices.Equal(names, []string{"clone", "clone_2", "clone_3", "clone_4"}) {
		t.Errorf("joined as %q", names)
	}
}

// A host can join again within the second of its revocation, and be revoked again.
func TestRevokeAndJoinAgain(t *testing.T) {
	s := newSite(t, t.TempDir())
	for range 3 {
		member := s.join("host2", "")
		pair, _ := tls.X509KeyPair(member.Certificate, member.Key)
		isValid := func() (credential, certificate bool) {
			hosts, _ := s.directory.Hosts(zerolog.Nop())
			return s.accepts(member.Credential), !hosts.IsRevoked(pair.Leaf)
		}
		if credential, certificate := isValid(); member.Name != "host2" || !credential || !certificate {
			t.Fatalf("%s has a valid credential: %t, a valid certificate: %t", member.Name, credential, certificate)
		}
		if _, err := s.Revoke(t.Context(), "host2"); err != nil {
			t.Fatal(err)
		}
		if credential, certificate := isValid(); credential || certificate {
			t.Fatalf("after the revocation, the credential is valid: %t, the certificate: %t", credential, certificate)
		}
	}
	if _, err := s.Revoke(t.Context(), "host9"); !errors.Is(err, ErrUnknownHost) {
		t.Errorf("an unknown host: %v", err)
	}
	if _, err := s.Revoke(t.Context(), "host1"); err == nil || !strings.Contains(err.Error(), "can't be revoked") {
		t.Errorf("the first master: %v", err)
	}
}

// The first host has issued its own certificate, whose common name isn't the name of the host.
func TestFirstHostCanBeRevokedWithoutItsMaster(t *testing.T) {
	s := newSite(t, t.TempDir())
	first := &local.JoinedHost{Name: "host1", Address: "10.0.0.1", Kind: local.JoinedHost_FIRST_MASTER}
	if err := list(nil).checkRevocable(first, []string{"10.0.0.1:5050", "10.0.0.2:5050"}); err == nil {
		t.Error("it can be revoked while it runs a master")
	}
	if err := list(nil).checkRevocable(first, []string{"10.0.0.2:5050"}); err != nil {
		t.Error(err)
	}
	certificate := s.directory.ownCertificate()
	if err := s.directory.AddRevoked(map[string]int64{first.Name: Issued(certificate).Unix()}); err != nil {
		t.Fatal(err)
	}
	if hosts, err := s.directory.Hosts(zerolog.Nop()); err != nil || !hosts.IsRevoked(certificate) {
		t.Errorf("its certificate is still valid: %v", err)
	}
}

func TestFind(t *testing.T) {
	all := list{}
	for _, host := range []*local.JoinedHost{
		{Name: "web", Hostname: "web", Address: "10.0.0.2", Joined: 1},
		{Name: "web_2", Hostname: "web", Address: "10.0.0.3", Joined: 1},
		{Name: "web_3", Hostname: "web", Address: "10.0.0.2", Joined: 1}, // the first one after a new installation
		{Name: "db", Hostname: "db", Address: "10.0.0.4", Joined: 1, Revoked: 1},
		{Name: "db_2", Hostname: "db", Address: "10.0.0.5", Joined: 1},
		{Name: "old", Hostname: "old", Address: "10.0.0.5", Joined: 1},
		{Name: "ann", Hostname: "ann", Kind: local.JoinedHost_CLIENT, Joined: 1},
	} {
		all.merge(host)
	}
	for text, want := range map[string]string{
		"web":      "web (10.0.0.2), web_3 (10.0.0.2)",
		"10.0.0.2": "web (10.0.0.2), web_3 (10.0.0.2)",
		"web_2":    "web_2 (10.0.0.3)",
		"db":       "db (10.0.0.4)", // A repeated command doesn't hit another host.
		"10.0.0.4": "db (10.0.0.4)",
		"10.0.0.5": "10.0.0.5 matches several hosts; give the name of one: db_2 (10.0.0.5), old (10.0.0.5)",
		"ann":      "ann",
		"":         "no host or client  has joined the cluster; hosts and clients: ann, db_2 (10.0.0.5), old (10.0.0.5), web (10.0.0.2), web_2 (10.0.0.3), web_3 (10.0.0.2)",
	} {
		found, err := all.find(text)
		got := describe(found)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

// Copies agree whatever the order of their merges, so an older one changes nothing.
func TestMergeInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var hosts []*local.JoinedHost
		var latest int64
		for range 5 {
			host := &local.JoinedHost{Name: "a", Address: string(rune('0' + random.IntN(2))), Joined: random.Int64N(4), Revoked: random.Int64N(4)}
			hosts, latest = append(hosts, host), max(latest, host.Revoked)
		}
		one, other := list{}, list{}
		for i, j := range random.Perm(len(hosts)) {
			one.merge(hosts[i])
			other.merge(hosts[j])
		}
		if one.digest() != other.digest() || one["a"].Revoked != latest {
			t.Fatalf("%v results in %v and in %v", hosts, one, other)
		}
	}
}

// A client loses its credential if it is invited again with fewer permissions, and keeps it otherwise.
func TestInviteClientAgain(t *testing.T) {
	kinds := []local.JoinedHost_Kind{local.JoinedHost_CLIENT, local.JoinedHost_READ_ONLY_CLIENT, local.JoinedHost_LIMITED_CLIENT}
	s := newSite(t, t.TempDir())
	for i, before := range kinds[:2] {
		for j, after := range kinds {
			name := before.String() + "-" + after.String()
			_, first := s.InviteClient(t.Context(), name, before, "")
			_, reader := s.Hosts.Credentials(name)
			outcome, second := s.InviteClient(t.Context(), name, after, "")
			if err := errors.Join(first, second); err != nil {
				t.Fatal(err)
			}
			if keeps := j <= i; s.accepts(reader) != keeps || (len(outcome.Warnings) == 0) != keeps {
				t.Errorf("%s: the credential is valid: %t, warnings %q", name, !keeps, outcome.Warnings)
			}
		}
	}
	s.join("host2", "")
	for _, name := range []string{"host2", "host1", "host"} {
		if _, err := s.InviteClient(t.Context(), name, local.JoinedHost_CLIENT, ""); err == nil || !strings.Contains(err.Error(), "is a host") {
			t.Errorf("a client with the name %s: %v", name, err)
		}
	}
}

func TestListRequiresTheAuthoritysKey(t *testing.T) {
	s, other := newSite(t, t.TempDir()), newSite(t, t.TempDir())
	s.Hosts = other.Hosts
	for _, path := range []string{mergePath, claimPath, clientPath, revokePath, listPath} {
		if err := s.post(t.Context(), path, struct{}{}, nil); statusOf(err) != http.StatusForbidden {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// The files of version 0.1.0 and the list in format 1 stay readable. Their hosts keep their names and credentials.
func TestStoredFormats(t *testing.T) {
	for _, sample := range []string{"0.1.0", "format-1", "format-1-records"} {
		t.Run(sample, func(t *testing.T) {
			folder := t.TempDir()
			if _, err := OpenAuthority(folder); err != nil {
				t.Fatal(err)
			}
			hosts, _ := Directory(folder).Hosts(zerolog.Nop())
			files, _ := filepath.Glob(filepath.Join("testdata", sample, "*"))
			for _, file := range files {
				content, err := os.ReadFile(file)
				content = []byte(strings.ReplaceAll(string(content), "AUTHORITY", hosts.authorityID()))
				if err := errors.Join(err, os.WriteFile(filepath.Join(folder, filepath.Base(file)), content, 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			s := newSite(t, folder)
			credential, _ := s.Hosts.Credentials("host3")
			if renewed := s.join("host3", secretIn(credential)); string(renewed.Credential) != string(credential) {
				t.Errorf("a host that joined again after its revocation renews as %s", renewed.Name)
			}
			if name := s.join("host2", "").Name; name != "host2_2" {
				t.Errorf("a second host2 joins as %s", name)
			}
			if outcome, err := s.Revoke(t.Context(), "alice"); err != nil || !isClient(outcome.Hosts[0]) {
				t.Errorf("the client: %v, %v", outcome, err)
			}
			all, err := s.restarted().current()
			for _, name := range []string{"alice", "host2", "host2_2", "host3"} {
				if all[name].GetJoined() == 0 {
					t.Errorf("the rewritten list lacks %s", name)
				}
			}
			agent := &local.JoinedHost_Agent{Id: "S2", Hostname: "10.0.0.2", Revision: 3}
			hasRecords := all["host2"].Label() == "db_2" && proto.Equal(all["host2"].GetAgent(), agent) && all["host3"].GetRemoved() == 1790000000 &&
				slices.Equal(all["host2"].Services.GetAddresses(), []string{"10.0.0.2:5050"})
			if err != nil || hasRecords != (sample == "format-1-records") || !hasRecords && all["host2"].Label() != "host2" {
				t.Errorf("the rewritten list is %v, %v", all, err)
			}
		})
	}
}

// After a restore on new hosts, the registry lists the hosts of another authority. They get their names back.
func TestEntriesOfAnotherAuthority(t *testing.T) {
	s := newSite(t, t.TempDir())
	server := &Server{Directory: s.directory, Hosts: s.Hosts}
	if err := server.Recover([]*local.JoinedHost{{Name: "host2", Hostname: "host2", Joined: 2, Revoked: 1, Authority: "another"}}); err != nil {
		t.Fatal(err)
	}
	if all, err := server.current(); err != nil || all["host2"] != nil {
		t.Errorf("the list is %v, %v", all, err)
	}
}

// A token stays valid after a restore on new hosts, so a revocation or another invitation of its client must end it.
func TestTokensOfAnotherAuthority(t *testing.T) {
	s := newSite(t, t.TempDir())
	if _, err := s.InviteClient(t.Context(), "invited", local.JoinedHost_READ_ONLY_CLIENT, ""); err != nil {
		t.Fatal(err)
	}
	var stored []*local.JoinedHost
	for _, name := range []string{"invited", "kept", "revoked"} {
		stored = append(stored, &local.JoinedHost{Name: name, Hostname: name, Kind: local.JoinedHost_LIMITED_CLIENT, Joined: 2, Authority: "another", Tokens: [][]byte{[]byte(name)}})
	}
	server := &Server{Directory: s.directory, Hosts: s.Hosts}
	if err := server.Recover(stored); err != nil {
		t.Fatal(err)
	}
	if _, err := server.revoke(t.Context(), "revoked"); err != nil {
		t.Fatal(err)
	}
	all, err := server.current()
	if got := fmt.Sprintf("%s", EndedTokens(all.sorted())); err != nil || got != "[invited revoked]" {
		t.Errorf("the ended tokens are %s, %v", got, err)
	}
}

// A master that sees the certificate of a new master before its entry doesn't make the list forget its kind.
func TestGuessedKindNeverWins(t *testing.T) {
	for _, kind := range []local.JoinedHost_Kind{local.JoinedHost_AGENT, local.JoinedHost_MASTER} {
		known, guessed := &local.JoinedHost{Name: "host3", Joined: 1, Kind: kind}, &local.JoinedHost{Name: "host3", Joined: 1, Kind: local.JoinedHost_AGENT_OR_MASTER}
		for _, order := range [][]*local.JoinedHost{{known, guessed}, {guessed, known}} {
			all := list{}
			all.merge(order[0])
			if all.merge(order[1]); all["host3"].Kind != kind {
				t.Errorf("%v has become %v", kind, all["host3"].Kind)
			}
		}
	}
}

// A revocation must warn of the authority's key also after the host of a master has joined again as an agent.
func TestFormerMasterKeepsItsKind(t *testing.T) {
	for _, test := range []struct {
		revoked int64
		address string
		want    local.JoinedHost_Kind
	}{{0, "10.0.0.9", local.JoinedHost_MASTER}, {2, "10.0.0.2", local.JoinedHost_MASTER}, {2, "10.0.0.9", local.JoinedHost_AGENT}} {
		hosts := list{"host2": {Name: "host2", Address: "10.0.0.2", Kind: local.JoinedHost_MASTER, Joined: 1, Revoked: test.revoked}}
		if got := hosts.admitted(&local.JoinedHost{Name: "host2", Address: test.address}, time.Unix(3, 0)).Kind; got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestClientIsNotNamedLikeAnAddress(t *testing.T) {
	if name, err := (list{}).nameClient("10.0.0.2"); err == nil {
		t.Errorf("got the name %s", name)
	}
}

// revokingCluster receives a revocation during each write of the registry.
type revokingCluster struct {
	alone
	server *Server
}

func (c revokingCluster) Store(context.Context, []*local.JoinedHost, bool) (bool, error) {
	_, err := c.server.merge(&local.JoinedHost{Name: "host2", Revoked: 1, Authority: c.server.authorityID()})
	return true, err
}

// The standby that admits the host may receive the revocation only with this response.
func TestClaimReturnsConcurrentRevocation(t *testing.T) {
	s := newSite(t, t.TempDir())
	server := &Server{Directory: s.directory, Hosts: s.Hosts}
	server.Cluster = revokingCluster{server: server}
	if host, err := server.grantClaim(t.Context(), claim{Host: &local.JoinedHost{Hostname: "host2"}}); host.GetRevoked() != 1 {
		t.Errorf("got %v, %v", host, err)
	}
}
