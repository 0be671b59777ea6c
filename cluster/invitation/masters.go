package invitation

import (
	"context"
	"crypto/hmac"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/local"
)

// The masters share the list of hosts. The leader alone gives out names, and standbys exchange their copies with it.

// Cluster connects a Server to its master.
type Cluster interface {
	// Leader returns the host:port of the leading master, or "" if this master leads and has read its registry.
	Leader() (string, error)
	// Masters returns the host:port of all masters.
	Masters(ctx context.Context) ([]string, error)
	// Client returns the client for requests to other masters.
	Client() *http.Client
	// IsPrincipal reports whether a user or a service has this name. The name in a certificate is a principal, too.
	IsPrincipal(name string) bool
	// Certificates returns those of the connected nodes.
	Certificates() []*x509.Certificate
	// Exclude ends the connections of revoked hosts to this master. The leader also closes their tunnels.
	Exclude(ctx context.Context, hosts []*local.JoinedHost) error
	// Store writes the list to the leader's registry, and reports whether it is stored there. A registry without a list
	// gets one only with begin.
	Store(ctx context.Context, hosts []*local.JoinedHost, begin bool) (bool, error)
}

// alone is the Cluster of a Server without a master.
type alone struct{}

func (alone) Leader() (string, error)                                        { return "", nil }
func (alone) Masters(context.Context) ([]string, error)                      { return nil, nil }
func (alone) Client() *http.Client                                           { return nil }
func (alone) IsPrincipal(string) bool                                        { return false }
func (alone) Certificates() []*x509.Certificate                              { return nil }
func (alone) Exclude(context.Context, []*local.JoinedHost) error             { return nil }
func (alone) Store(context.Context, []*local.JoinedHost, bool) (bool, error) { return false, nil }

func (s *Server) cluster() Cluster {
	if s.Cluster == nil {
		return alone{}
	}
	return s.Cluster
}

// Paths below Path, which require the authority's key.
const (
	mergePath  = Path + "/merge"
	claimPath  = Path + "/claim"
	clientPath = Path + "/client"
	revokePath = Path + "/revoke"
	removePath = Path + "/remove"
	listPath   = Path + "/list"
)

const (
	// mostListBytes is sufficient for 100,000 hosts.
	mostListBytes = 32 << 20
	// masterTimeout limits a request to another master.
	masterTimeout = 5 * time.Second
	// leaderPatience is how long a join waits for a leading master. It is shorter than the timeout of Join.
	leaderPatience = 15 * time.Second
	leaderPoll     = 100 * time.Millisecond
)

// refusal is an error with the status of its response.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string { return r.text }

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
}

// statusOf returns the status for an error. Other errors than refusals may be temporary.
func statusOf(err error) int {
	if refused, is := errors.AsType[*refusal](err); is {
		return refused.status
	}
	return http.StatusServiceUnavailable
}

// serveMaster handles a request of another master, or of root on a master's host.
func (s *Server) serveMaster(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost || r.TLS == nil || !hmac.Equal([]byte(r.Header.Get("Authorization")), []byte(s.authorization())) {
		http.Error(w, "expected a request of a master with the key of this cluster's authority", http.StatusForbidden)
		return
	}
	switch r.URL.Path {
	case mergePath:
		serve(w, r, s.mergeCopy)
	case claimPath:
		serve(w, r, s.grantClaim)
	case clientPath:
		serve(w, r, s.inviteClient)
	case revokePath:
		serve(w, r, s.revoke)
	case removePath:
		serve(w, r, s.remove)
	case listPath:
		serve(w, r, s.listAll)
	default:
		http.NotFound(w, r)
	}
}

func serve[Request, Response any](w http.ResponseWriter, r *http.Request, handle func(context.Context, Request) (Response, error)) {
	var request Request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, mostListBytes)).Decode(&request); err != nil {
		http.Error(w, "invalid request: "+err.Error(), http.StatusBadRequest)
		return
	}
	response, err := handle(r.Context(), request)
	if err != nil {
		http.Error(w, err.Error(), statusOf(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(response) // The client may have disconnected.
}

// Master is the Server of a master, for a client that has the authority's key.
type Master struct {
	Hosts   *Hosts
	Client  *http.Client
	Address string
}

func (s *Server) master(address string) Master { return Master{s.Hosts, s.cluster().Client(), address} }

func (m Master) post(ctx context.Context, path string, request, response any) error {
	return m.send(ctx, path, m.Hosts.authorization(), request, response)
}

// send makes a POST request in JSON. A nil response ignores the body.
func (m Master) send(ctx context.Context, path, authorization string, request, response any) error {
	body, err := json.Marshal(request) // The handlers expect null instead of an empty body.
	if err != nil {
		return err
	}
	header := http.Header{"Authorization": {authorization}}
	master := rest.Client{HTTP: m.Client, URL: "https://" + m.Address, Header: header, Limit: mostListBytes}
	_, err = master.Call(ctx, http.MethodPost, path, body, response)
	if refused := rest.Refusal(err); refused != nil {
		return &refusal{refused.StatusCode, refused.Text()}
	}
	return err
}

// exchange is the request and the response of mergePath.
type exchange struct {
	// Digest is that of the sender's copy. The response has no hosts if the receiver's is the same.
	Digest string              `json:"digest,omitempty"`
	Hosts  []*local.JoinedHost `json:"hosts,omitempty"`
	// Stored requests, or confirms, that the leader stores the list in the registry.
	Stored bool `json:"stored,omitempty"`
	// Revokes means that the request is part of a revocation. It ends the receiver's invitations even if its copy doesn't change,
	// because a concurrent revocation of the same host can have the same time.
	Revokes bool `json:"revokes,omitempty"`
	// Leads means that the responding master leads, and has closed the tunnels of revoked hosts.
	Leads bool `json:"leads,omitempty"`
}

func (s *Server) mergeCopy(ctx context.Context, request exchange) (response exchange, err error) {
	if request.Revokes {
		if err := s.endInvitations(); err != nil {
			return response, err
		}
	}
	all, err := s.current()
	if len(request.Hosts) > 0 {
		all, err = s.merge(request.Hosts...)
	}
	if err != nil {
		return response, err
	}
	if response.Digest = all.digest(); request.Digest != "" && request.Digest != response.Digest {
		response.Hosts = all.sorted()
	}
	if len(request.Hosts) > 0 {
		response.Leads = s.leads()
		response.Stored, err = s.apply(ctx, all, request.Stored)
	}
	return response, err
}

func (s *Server) leads() bool {
	leader, err := s.cluster().Leader()
	return leader == "" && err == nil
}

// awaitLeader is like Cluster.Leader, but waits for the end of an election.
func (s *Server) awaitLeader(ctx context.Context) (string, error) {
	for {
		if leader, err := s.cluster().Leader(); err == nil || !sleep.For(ctx, leaderPoll) {
			return leader, err
		}
	}
}

// apply excludes the revoked hosts, and stores the list if this master leads.
func (s *Server) apply(ctx context.Context, all list, begin bool) (stored bool, err error) {
	hosts := all.sorted()
	if err := s.cluster().Exclude(ctx, hosts); err != nil || !s.leads() {
		return false, err
	}
	return s.cluster().Store(ctx, hosts, begin)
}

// Synchronize exchanges this master's copy of the list with the leader, and applies it. Call it regularly.
func (s *Server) Synchronize(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	all, err := s.current()
	if err != nil {
		return err
	}
	if hosts := s.unlisted(all, s.cluster().Certificates()); len(hosts) > 0 {
		if all, err = s.merge(hosts...); err != nil {
			return err
		}
	}
	leader, unsynchronized := s.cluster().Leader()
	if leader != "" {
		unsynchronized = s.exchangeWith(ctx, s.master(leader), all)
	}
	if all, err = s.current(); err == nil {
		_, err = s.apply(ctx, all, false)
	}
	return errors.Join(unsynchronized, err)
}

func (s *Server) exchangeWith(ctx context.Context, leader Master, all list) error {
	var theirs exchange
	err := leader.post(ctx, mergePath, exchange{Digest: all.digest()}, &theirs)
	if err == nil && len(theirs.Hosts) > 0 {
		all, err = s.merge(theirs.Hosts...)
	}
	if err != nil || all.digest() == theirs.Digest {
		return err
	}
	return leader.post(ctx, mergePath, exchange{Hosts: all.sorted()}, nil)
}

// List returns the hosts and clients that have joined the cluster, including revoked ones.
func (m Master) List(ctx context.Context) (hosts []*local.JoinedHost, err error) {
	err = m.post(ctx, listPath, struct{}{}, &hosts)
	return hosts, err
}

func (s *Server) listAll(ctx context.Context, _ struct{}) ([]*local.JoinedHost, error) {
	all, err := s.freshList(ctx)
	return all.sorted(), err
}

// freshList returns the list with the leader's latest entries. Without a leader, this master's copy is the best one.
func (s *Server) freshList(ctx context.Context) (list, error) {
	inTime, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	_, _ = s.awaitLeader(inTime) // Synchronize reports a missing leader.
	if err := s.Synchronize(ctx); err != nil {
		s.Log.Warn().Err(err).Msg("failed to synchronize the list of joined hosts")
	}
	return s.merge()
}

// claim requests a name for a host or a client.
type claim struct {
	// Host has a hostname, a kind and, unless it is a client, an address.
	Host *local.JoinedHost `json:"host"`
	// Proof shows that a host has a credential; see proofOf. Challenge is the digest of its invitation.
	Proof     []byte `json:"proof,omitempty"`
	Challenge string `json:"challenge,omitempty"`
	// Key is that of the entry whose certificate the host has presented. With Update, the host keeps that entry under another hostname.
	// Otherwise it counts as a copy of the host.
	Key    string `json:"key,omitempty"`
	Update bool   `json:"update,omitempty"`
}

// claim returns the entry that the leader has added for a host or a client.
func (s *Server) claim(ctx context.Context, request claim) (*local.JoinedHost, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	leader, err := s.awaitLeader(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w; see `troupe trouble` on the master's host", err)
	}
	if leader == "" {
		return s.grantClaim(ctx, request)
	}
	all, err := s.merge()
	if err == nil { // The leader may not know the hosts that only this master's files contain.
		err = s.exchangeWith(ctx, s.master(leader), all)
	}
	var host *local.JoinedHost
	if err == nil {
		err = s.master(leader).post(ctx, claimPath, request, &host)
	}
	if err != nil {
		return nil, err
	}
	_, err = s.merge(host)
	return host, err
}

var errLeaderChanged = errors.New("the leading master has changed; run this command again")

func (s *Server) grantClaim(ctx context.Context, request claim) (*local.JoinedHost, error) {
	if !s.leads() {
		return nil, errLeaderChanged
	}
	return s.addHost(ctx, request)
}

func checkName(name string) error {
	if !validName().MatchString(name) || name == "ca" {
		return refuse(http.StatusForbidden, "%.100q is not a valid name for a host or a client", name)
	}
	return nil
}

// addHost chooses a name that no other host has, and stores the entry.
func (s *Server) addHost(ctx context.Context, request claim) (*local.JoinedHost, error) {
	if err := checkName(request.Host.GetHostname()); err != nil {
		return nil, err
	}
	s.naming.Lock()
	defer s.naming.Unlock()
	all, err := s.merge()
	if err != nil {
		return nil, err
	}
	host := &local.JoinedHost{Hostname: request.Host.Hostname, Address: request.Host.Address, Kind: request.Host.Kind, Tokens: request.Host.Tokens, Authority: s.authorityID()}
	if isClient(host) {
		host.Name, err = all.nameClient(host.Hostname)
	} else {
		host.Name, err = all.nameHost(host, func(known *local.JoinedHost) bool { return s.proves(request, known) }, s.cluster().IsPrincipal)
	}
	if err != nil {
		return nil, err
	}
	host = all.admitted(host, time.Now())
	if s.leads() { // The registry comes first, so that a former leader gives out no name.
		if _, err := s.cluster().Store(ctx, []*local.JoinedHost{host}, true); err != nil {
			return nil, err
		}
	}
	if all, err = s.merge(host); err != nil {
		return nil, err
	}
	_, err = s.apply(ctx, all, false)
	host = proto.CloneOf(host)
	host.Revoked = all[host.Name].Revoked // A concurrent revocation must end the invitations of the master that admits the host.
	return host, err
}

// proves reports whether a claim comes from a known host. A host of an earlier version, or with an expired certificate, has only its
// credential. The hosts of masters share theirs, so their addresses distinguish them.
func (s *Server) proves(request claim, known *local.JoinedHost) bool {
	if isRenamed := known.Hostname != request.Host.Hostname; request.Key != "" || isRenamed {
		return known.Name == request.Key && (request.Update || !isRenamed)
	}
	secret, _ := s.Secret(changer + known.Name + domain)
	if hmac.Equal(request.Proof, proofOf(secret, request.Challenge)) {
		return true
	}
	shared, err := s.readShared()
	return err == nil && known.Address == request.Host.Address && hmac.Equal(request.Proof, proofOf(shared.Secret, request.Challenge))
}
