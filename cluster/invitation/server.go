package invitation

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/local"
)

const (
	// Validity is the time in which a host can join with a token.
	Validity = 24 * time.Hour
	// HostValidity is the validity of the certificates of hosts.
	HostValidity = 10 * 365 * 24 * time.Hour
	// reported is how long expired invitations are kept, to tell them from unknown ones.
	reported = 30 * 24 * time.Hour
)

// Directory is the directory with a cluster's authority and its invitations.
type Directory string

// invitation is a line in the file of invitations.
type invitation struct {
	Digest  string    `json:"digest"` // of the secret
	Expires time.Time `json:"expires"`
	Master  bool      `json:"master,omitempty"` // The host becomes a master, too.
	// Daemons is for Membership.
	Daemons map[string][]string `json:"daemons,omitempty"`
}

func (d Directory) file() string { return filepath.Join(string(d), "invitations") }

func (d Directory) removeInvitations() error { return write(d.file(), []invitation{}) }

func (d Directory) read() (list []invitation, err error) {
	err = read(d.file(), &list)
	return list, err
}

// Invite returns a new token, for hosts that become agents or, with asMaster, also masters.
func (d Directory) Invite(now time.Time, asMaster bool) (Token, error) {
	return d.add(now, invitation{Master: asMaster})
}

// InviteMasters returns a new token for hosts that become masters and receive these Membership.Daemons.
func (d Directory) InviteMasters(now time.Time, daemons map[string][]string) (Token, error) {
	return d.add(now, invitation{Master: true, Daemons: daemons})
}

func (d Directory) add(now time.Time, added invitation) (Token, error) {
	authority, err := OpenAuthority(string(d))
	if err != nil {
		return Token{}, err
	}
	list, err := d.read()
	if err != nil {
		return Token{}, err
	}
	token := newToken(authority.cert.Raw)
	list = slices.DeleteFunc(list, func(i invitation) bool { return now.After(i.Expires.Add(reported)) })
	added.Digest, added.Expires = digest(token.secret[:]), now.Add(Validity)
	return token, write(d.file(), append(list, added))
}

func digest(secret []byte) string {
	sum := sha256.Sum256(secret)
	return hex.EncodeToString(sum[:])
}

// check returns the valid invitation with this secret.
func (d Directory) check(secret []byte, now time.Time) (found invitation, err error) {
	list, err := d.read()
	if err != nil {
		return found, err
	}
	i := slices.IndexFunc(list, func(i invitation) bool { return i.Digest == digest(secret) })
	switch {
	case i < 0:
		return found, errors.New("the cluster has no invitation for this token; run `sudo troupe invite` again")
	case now.After(list[i].Expires):
		return found, fmt.Errorf("the invitation expired at %s; run `sudo troupe invite` again", list[i].Expires.UTC().Format(time.DateTime))
	}
	return list[i], nil
}

// request is the body with which a host joins.
type request struct {
	Secret []byte `json:"secret"`
	Name   string `json:"name"`
	// Proof lets a host keep its principal; see claim.
	Proof  []byte `json:"proof,omitempty"`
	Update bool   `json:"update,omitempty"`
	// key is the result of Server.keyOf.
	key string
}

// Membership contains what a host needs to be part of the cluster.
type Membership struct {
	// Name identifies the host in its principals and for `troupe revoke`.
	Name string `json:"name,omitempty"`
	// DisplayName is the name that users see.
	DisplayName string `json:"display_name,omitempty"`
	// Hostname is the name of the new host if the masters can resolve it, otherwise its address.
	Hostname string `json:"hostname"`
	// Address is the address from which the host has reached the master.
	Address     string `json:"address"`
	Certificate []byte `json:"certificate"`
	Key         []byte `json:"key"`
	// Credential is for root and the group troupe, and Reader for all users of the host.
	Credential []byte `json:"credential"`
	Reader     []byte `json:"reader"`
	Authority  []byte `json:"-"`
	// AuthorityKey is only set for hosts that become masters.
	AuthorityKey []byte `json:"authority_key,omitempty"`
	// Revoked contains the revoked hosts, for new masters.
	Revoked map[string]int64 `json:"revoked,omitempty"`
	// Daemons contains the daemons that the host of a new master runs, such as "marathon", each with the names of the
	// flags that the operator has set for it on the inviting host.
	Daemons map[string][]string `json:"daemons,omitempty"`
}

// Server lets hosts join a cluster.
type Server struct {
	Directory
	*Hosts
	// Credential is the file with the credential that the hosts of all masters share.
	Credential string
	Log        zerolog.Logger
	// Cluster is set by the master before the first request; nil: the list of hosts is only in the Directory.
	Cluster Cluster

	one    sync.Mutex // limits the effort for guesses
	naming sync.Mutex // held from the choice of a name until it is stored
	files  sync.Mutex // held while the list is read and written
	// recovered is what the registry contained when this master was last elected, and latest the result of the last merge.
	recovered list
	latest    atomic.Pointer[list]
}

// ServeHTTP handles Path: GET returns the authority's certificate, and POST the files for a host with a valid token.
// The paths below Path are for Master.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == renamePath {
		s.serveRename(w, r)
		return
	}
	if strings.HasPrefix(r.URL.Path, Path+"/") {
		s.serveMaster(w, r)
		return
	}
	if r.Method == http.MethodGet {
		http.ServeFile(w, r, filepath.Join(string(s.Directory), "ca.crt"))
		return
	}
	var asked request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16)).Decode(&asked); err != nil || r.TLS == nil {
		http.Error(w, "expected a request of `troupe join` over TLS", http.StatusBadRequest)
		return
	}
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	address := client.Addr().Unmap().String()
	asked.key = s.keyOf(r)
	member, err := s.join(r.Context(), asked, address)
	if err != nil {
		s.Log.Warn().Str("client", address).Err(err).Msg("refused to let a host join")
		http.Error(w, err.Error(), statusOf(err))
		return
	}
	s.Log.Info().Str("host", member.Name).Str("address", address).Bool("master", len(member.AuthorityKey) > 0).Msg("a host joins the cluster")
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(member) // The client may have disconnected.
}

// invited returns the valid invitation with this secret.
func (s *Server) invited(secret []byte) (invitation, error) {
	s.one.Lock()
	defer s.one.Unlock()
	s.files.Lock() // A revocation changes the secrets and the invitations together.
	defer s.files.Unlock()
	found, err := s.check(secret, time.Now())
	if err != nil {
		return found, refuse(http.StatusForbidden, "%v", err)
	}
	return found, nil
}

func (s *Server) endInvitations() error {
	s.files.Lock()
	defer s.files.Unlock()
	return s.removeInvitations()
}

// join adds a host with a valid invitation to the list, and returns its files.
func (s *Server) join(ctx context.Context, asked request, address string) (*Membership, error) {
	invited, err := s.invited(asked.Secret)
	if err != nil {
		return nil, err
	}
	host := &local.JoinedHost{Hostname: asked.Name, Address: address}
	if invited.Master {
		host.Kind = local.JoinedHost_MASTER
	}
	if host, err = s.claim(ctx, claim{Host: host, Proof: asked.Proof, Challenge: invited.Digest, Key: asked.key, Update: asked.Update}); err != nil {
		return nil, err
	}
	member, err := s.admit(host, invited)
	if err != nil {
		return nil, err
	}
	// A revocation in the meantime has ended the invitation, and the credentials would be valid after it.
	if _, err := s.invited(asked.Secret); err != nil {
		return nil, err
	}
	return member, nil
}

func (s *Server) admit(host *local.JoinedHost, invited invitation) (*Membership, error) {
	authority, err := OpenAuthority(string(s.Directory))
	if err != nil {
		return nil, err
	}
	member := &Membership{Name: host.Name, DisplayName: host.DisplayName, Hostname: host.Address, Address: host.Address, Daemons: invited.Daemons}
	names := []string{host.Name, host.Address, "localhost", "127.0.0.1"}
	if known, err := net.LookupHost(host.Hostname); err == nil && slices.Contains(known, host.Address) {
		if member.Hostname = host.Hostname; host.Hostname != host.Name {
			names = append(names, host.Hostname)
		}
	}
	if member.Certificate, member.Key, err = authority.certificate(names, time.Unix(host.Joined, 0), HostValidity); err != nil {
		return nil, err
	}
	member.Credential, member.Reader = s.Credentials(host.Name)
	var failed [3]error
	if invited.Master {
		member.Credential, failed[0] = s.sharedCredential()
		member.AuthorityKey, failed[1] = os.ReadFile(filepath.Join(string(s.Directory), "ca.key"))
		member.Revoked, failed[2] = s.readRevoked()
	}
	return member, errors.Join(failed[:]...)
}

// sharedCredential returns the credential of the masters' hosts. A file with other credentials never leaves this host.
func (s *Server) sharedCredential() ([]byte, error) {
	if _, err := s.readShared(); err != nil {
		return nil, err
	}
	return os.ReadFile(s.Credential)
}

func (s *Server) readShared() (*access.Credential, error) {
	return access.ReadCredential(s.Credential, s.Log)
}
