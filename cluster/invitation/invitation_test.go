package invitation

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/messages/local"
)

// cluster starts a server like that of a master, and returns its directory and address.
func cluster(t *testing.T) (Directory, string) {
	return clusterIn(t, t.TempDir())
}

func clusterIn(t *testing.T, folder string) (Directory, string) {
	authority, err := OpenAuthority(folder)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := authority.Certify([]string{"host", "host1", "127.0.0.1"}, time.Hour); err != nil {
		t.Fatal(err)
	}
	credential := filepath.Join(folder, "credential")
	if err := os.WriteFile(credential, []byte("troupe secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	hosts, err := Directory(folder).Hosts(zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(&Server{Directory: Directory(folder), Hosts: hosts, Credential: credential, Log: zerolog.Nop()})
	certificate, err := tls.LoadX509KeyPair(filepath.Join(folder, "host.crt"), filepath.Join(folder, "host.key"))
	if err != nil {
		t.Fatal(err)
	}
	server.TLS = &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{certificate}}
	server.TLS.ClientAuth, server.TLS.ClientCAs = tls.VerifyClientCertIfGiven, x509.NewCertPool()
	server.TLS.ClientCAs.AddCert(authority.cert)
	server.StartTLS()
	t.Cleanup(server.Close)
	return Directory(folder), server.Listener.Addr().String()
}

func invite(t *testing.T, d Directory, at time.Time) string {
	return inviteAs(t, d, at, false)
}

func inviteAs(t *testing.T, d Directory, at time.Time, asMaster bool) string {
	token, err := d.Invite(at, asMaster)
	if err != nil {
		t.Fatal(err)
	}
	return token.String()
}

// A token admits hosts for 24 hours. Each other case has its own reason.
func TestJoin(t *testing.T) {
	own, address := cluster(t)
	other, _ := cluster(t)
	token := invite(t, own, time.Now())
	changed := []byte(token)
	changed[20] = 'A' + (changed[20]-'A'+1)%26
	forgotten := invite(t, own, time.Now())
	if err := os.Remove(own.file()); err != nil {
		t.Fatal(err)
	}
	token = invite(t, own, time.Now())
	for _, test := range []struct{ name, token, wrong string }{
		{"valid", token, ""},
		{"used again", token, ""},
		{"after 24 hours", invite(t, own, time.Now().Add(-25*time.Hour)), "expired"},
		{"one letter changed", string(changed), "typing error"},
		{"incomplete", token[:30], "typing error"},
		{"of another cluster", invite(t, other, time.Now()), "another cluster"},
		{"unknown", forgotten, "no invitation"},
	} {
		t.Run(test.name, func(t *testing.T) {
			parsed, err := ParseToken(test.token)
			var member *Membership
			name := strings.ReplaceAll(test.name, " ", "-")
			if err == nil {
				member, err = (Applicant{Hostname: name}).Join(t.Context(), address, parsed)
			}
			switch {
			case test.wrong != "":
				if err == nil || !strings.Contains(err.Error(), test.wrong) {
					t.Errorf("error %v; want %q", err, test.wrong)
				}
			case err != nil:
				t.Error(err)
			case !strings.HasPrefix(string(member.Credential), "root@"+name+".troupe ") || !strings.HasPrefix(string(member.Reader), "reader@"+name+".troupe ") || member.Hostname != "127.0.0.1" || len(member.Key) == 0 || len(member.Certificate) == 0 || len(member.AuthorityKey) > 0:
				t.Errorf("member %s, %s, %s", member.Hostname, member.Credential, member.Reader)
			}
		})
	}
}

// The holder of an invitation must not get the credentials of a client by choosing its name.
func TestJoinWithNameOfClient(t *testing.T) {
	s := newSite(t, t.TempDir())
	_, clientErr := s.InviteClient(t.Context(), "laptop", local.JoinedHost_CLIENT, "")
	token, err := s.directory.Invite(time.Now(), false)
	if err := errors.Join(err, clientErr); err != nil {
		t.Fatal(err)
	}
	if _, err := (Applicant{Hostname: "laptop"}).Join(t.Context(), s.Address, token); err == nil || !strings.Contains(err.Error(), "name of a client") {
		t.Errorf("got %v", err)
	}
}

// A new master receives the daemons of its invitation, and never a file with the credentials of users.
func TestJoinAsMaster(t *testing.T) {
	own, address := cluster(t)
	token, err := own.InviteMasters(time.Now(), map[string][]string{"marathon": {"mesos_role"}})
	if err != nil {
		t.Fatal(err)
	}
	if member, err := (Applicant{Hostname: "host2"}).Join(t.Context(), address, token); err != nil || len(member.Daemons["marathon"]) != 1 || len(member.AuthorityKey) == 0 {
		t.Errorf("the member is %v, %v", member, err)
	}
	if err := os.WriteFile(filepath.Join(string(own), "credential"), []byte("troupe secret\nann hers\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if member, err := (Applicant{Hostname: "host3"}).Join(t.Context(), address, token); err == nil {
		t.Errorf("the member has the credentials %s", member.Credential)
	}
}

// Each host has its own credentials and certificate. A revocation ends these and all invitations, until the host joins
// again. Masters share a credential and the authority's key.
func TestRevoke(t *testing.T) {
	s := newSite(t, t.TempDir())
	own, address := s.directory, s.Address
	join := func(name string, asMaster bool) *Membership {
		token, err := ParseToken(inviteAs(t, own, time.Now(), asMaster))
		if err != nil {
			t.Fatal(err)
		}
		member, err := (Applicant{Hostname: name}).Join(t.Context(), address, token)
		if err != nil {
			t.Fatal(err)
		}
		return member
	}
	hosts, err := own.Hosts(zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	// accepted returns the members whose credentials and certificates masters accept.
	accepted := func(members ...*Membership) (names []string) {
		for _, m := range members {
			block, _ := pem.Decode(m.Certificate)
			certificate, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				t.Fatal(err)
			}
			valid := 0
			for _, line := range [][]byte{m.Credential, m.Reader} {
				principal, secret, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
				if want, readOnly := hosts.Secret(principal); want == secret && readOnly == strings.HasPrefix(principal, "reader@") {
					valid++
				}
			}
			if certified := !hosts.IsRevoked(certificate); certified != (valid == 2) || valid == 1 {
				t.Errorf("%s: %d valid credentials, valid certificate: %t", m.Credential, valid, certified)
			}
			if valid == 2 {
				names = append(names, certificate.Subject.CommonName)
			}
		}
		return names
	}
	second, third := join("host2", false), join("host3", false)
	open := invite(t, own, time.Now())
	if got := accepted(second, third); !slices.Equal(got, []string{"host2", "host3"}) {
		t.Errorf("accepted %v", got)
	}
	defer func(usual time.Duration) { reload.Interval = usual }(reload.Interval)
	reload.Interval = 0
	if _, err := s.Revoke(t.Context(), "host2"); err != nil {
		t.Fatal(err)
	}
	if got := accepted(second, third); !slices.Equal(got, []string{"host3"}) {
		t.Errorf("accepted %v after the revocation of host2", got)
	}
	token, _ := ParseToken(open)
	if _, err := (Applicant{Hostname: "host2"}).Join(t.Context(), address, token); err == nil {
		t.Error("an invitation from before the revocation is still valid")
	}
	for _, other := range []string{"troupe", "root@example.com", "reader@example.com"} { // also users of an identity provider
		if secret, readOnly := hosts.Secret(other); secret != "" || readOnly {
			t.Errorf("the principal %s has the derived secret %s", other, secret)
		}
	}
	if master := join("host4", true); string(master.Credential) != "troupe secret\n" || len(master.AuthorityKey) == 0 || master.Revoked["host2"] == 0 {
		t.Errorf("a new master has the credential %s and the revoked hosts %v", master.Credential, master.Revoked)
	}
}

// slowBody never sends its content.
type slowBody struct{ reading, end chan struct{} }

func (b slowBody) Read([]byte) (int, error) {
	close(b.reading)
	<-b.end
	return 0, io.EOF
}

// A client that sends its request slowly doesn't keep others from joining.
func TestSlowClient(t *testing.T) {
	s := &Server{Directory: Directory(t.TempDir()), Log: zerolog.Nop()}
	slow := slowBody{make(chan struct{}), make(chan struct{})}
	go s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, Path, slow))
	<-slow.reading
	if !s.one.TryLock() {
		t.Fatal("a slow client holds the lock")
	}
	s.one.Unlock()
	close(slow.end)
}
