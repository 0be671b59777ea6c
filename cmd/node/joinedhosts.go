package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/hostrecord"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// joinedHosts connects the list of joined hosts to a master: to its registry, its connections and the network "troupe".
// It implements invitation.Cluster.
type joinedHosts struct {
	front  *front
	server *invitation.Server
	term   atomic.Pointer[hostsInTerm] // nil unless this master has read its registry
	// all contains the hosts of the last call of Exclude.
	all atomic.Pointer[[]*local.JoinedHost]
	// services contains the instances of schedulers; nil between terms.
	services atomic.Pointer[operator.Services]
	// elected wakes the synchronization. A restored registry may contain the tunnels of revoked hosts.
	elected chan struct{}
}

// hostsInTerm is what the leader has done for the list in its term.
type hostsInTerm struct {
	mu     sync.Mutex
	stored map[string]*local.JoinedHost // by name
	closed map[string]int64             // the revocations whose tunnels are closed, by name
}

const (
	// hostsRetry is the time after which a master repeats a failed synchronization.
	hostsRetry = 500 * time.Millisecond
	// hostsPerWrite keeps a change below the size that ZooKeeper accepts.
	hostsPerWrite = 300
)

// followJoinedHosts returns nil if hosts can't join at this master.
func (f *front) followJoinedHosts() *joinedHosts {
	server, _ := f.options.Join.(*invitation.Server)
	if server == nil {
		return nil
	}
	h := &joinedHosts{front: f, server: server, elected: make(chan struct{}, 1)}
	server.Cluster = h
	return h
}

// synchronize runs until the node stops.
func (h *joinedHosts) synchronize(ctx context.Context) {
	var binding sync.WaitGroup
	defer binding.Wait()
	binding.Go(func() { h.bindServices(ctx) })
	logged := ""
	for ctx.Err() == nil {
		err := errors.Join(h.bindAgents(), h.server.Synchronize(ctx))
		if err != nil && !errors.Is(err, errNoLeader) && err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			h.front.options.Log.Warn().Err(err).Msg("failed to synchronize the list of joined hosts; retrying")
		}
		if err != nil {
			sleep.For(ctx, hostsRetry)
			continue
		}
		logged = ""
		select {
		case <-time.After(time.Until(time.Now().Truncate(monitorInterval).Add(monitorInterval))): // together with the monitor
		case <-h.elected:
		case <-ctx.Done():
		}
	}
}

// reading returns a store that passes the list to this master when the registrar reads it. A new leader thus knows all
// revocations before it admits an agent.
func (h *joinedHosts) reading(t *term, store statestore.Store) statestore.Store {
	if h == nil {
		return store
	}
	t.closers = append(t.closers, func() error { h.term.Store(nil); return nil })
	return hostsReader{store, h}
}

type hostsReader struct {
	store statestore.Store
	hosts *joinedHosts
}

// Store implements statestore.Store.
func (r hostsReader) Store(put []*local.Entry, remove []string) error {
	return r.store.Store(put, remove)
}

// Fetch implements statestore.Store.
func (r hostsReader) Fetch() ([]*local.Entry, error) {
	entries, err := r.store.Fetch()
	if err != nil {
		return nil, err
	}
	h, stored := r.hosts, registrar.JoinedHosts(entries)
	if err := h.server.Recover(stored); err != nil {
		return nil, fmt.Errorf("apply the revocations of hosts: %w", err)
	}
	h.front.node.transport.CloseRevoked()
	term := &hostsInTerm{stored: map[string]*local.JoinedHost{}, closed: map[string]int64{}}
	for _, host := range stored {
		term.stored[host.Name] = host
	}
	h.term.Store(term)
	select {
	case h.elected <- struct{}{}:
	default:
	}
	return entries, nil
}

var errNoLeader = errors.New("no master leads")

// leading returns nil unless this master leads and has recovered.
func (h *joinedHosts) leading() *hostsInTerm {
	if shown, _ := h.front.current.Load().View().(*view.OfMaster); shown == nil || !shown.Self().GetRecovered() {
		return nil
	}
	return h.term.Load()
}

func (h *joinedHosts) Leader() (string, error) {
	if h.leading() != nil {
		return "", nil
	}
	if leader := h.front.current.Load().OtherLeader(); leader != "" {
		return leader, nil
	}
	return "", errNoLeader
}

func (h *joinedHosts) Masters(ctx context.Context) (addresses []string, err error) {
	switch own := h.front.agreement.(type) {
	case nil:
		return nil, nil
	case *ownQuorum:
		return own.Now().GetMembers(), nil
	}
	shown, err := h.front.masters(ctx)
	for _, member := range shown.GetMembers() {
		addresses = append(addresses, member.Address)
	}
	return addresses, err
}

func (h *joinedHosts) Client() *http.Client { return h.front.toAgents.Client }

func (h *joinedHosts) IsPrincipal(name string) bool {
	guard := h.front.options.Access
	return slices.Contains(h.front.options.ServicePrincipals, name) || guard != nil && guard.Logins != nil && guard.Logins.HasSecret(name)
}

func (h *joinedHosts) Certificates() (certificates []*x509.Certificate) {
	for _, peer := range h.front.node.transport.Peers() {
		if peer.Certificate != nil {
			certificates = append(certificates, peer.Certificate)
		}
	}
	return certificates
}

// bindAgents tells the list which certificates the registered agents have.
func (h *joinedHosts) bindAgents() error {
	shown, _ := h.front.current.Load().View().(*view.OfMaster)
	if shown == nil || h.leading() == nil {
		return nil
	}
	certificates := map[string]*x509.Certificate{} // by address
	for _, peer := range h.front.node.transport.Peers() {
		if peer.Kind != kindAgent || peer.Certificate == nil {
			continue
		}
		if _, isShared := certificates[peer.Address]; isShared { // One of the connections is about to end.
			peer.Certificate = nil
		}
		certificates[peer.Address] = peer.Certificate
	}
	var agents []invitation.Agent
	for _, a := range shown.Agents(nil) {
		if certificate := certificates[actors.AddressOf(a.Fact.Pid)]; certificate != nil && a.Fact.Connected {
			agents = append(agents, invitation.Agent{ID: a.ID(), Hostname: a.Fact.Agent.GetHostname(), Certificate: certificate})
		}
	}
	return h.server.BindAgents(agents)
}

// records returns the hosts that have access, with their present agents. h can be nil.
func (h *joinedHosts) records() ([]*local.JoinedHost, error) {
	if h == nil {
		return nil, nil
	}
	if err := h.bindAgents(); err != nil {
		return nil, err
	}
	return h.server.Records()
}

// isKnownAs reports whether a service of a host uses a name: its balancer, its master and schedulers, or its agent.
func isKnownAs(host *local.JoinedHost, name string) bool {
	return name != "" && (name == host.Label() || name == host.Address || name == host.Agent.GetHostname())
}

// isRevoked reports whether hosts with this name or address have joined, and all of them were revoked. h can be nil.
func (h *joinedHosts) isRevoked(hostname string) (revoked bool) {
	if h == nil || h.all.Load() == nil || hostname == "" {
		return false
	}
	for _, host := range *h.all.Load() {
		if !isKnownAs(host, hostname) {
			continue
		}
		if host.Joined > host.Revoked {
			return false
		}
		revoked = true
	}
	return revoked
}

// entries returns all hosts and clients. h can be nil.
func (h *joinedHosts) entries() []*local.JoinedHost {
	if h == nil || h.all.Load() == nil {
		return nil
	}
	return *h.all.Load()
}

// nameAt returns the name of the host whose nodes report a hostname, or an empty string.
func (h *joinedHosts) nameAt(hostname string) string {
	return hostrecord.OfHostname(h.entries(), hostname).Label()
}

// runsMaster reports whether this master or another one of its quorum has an address, which a revoked host may have had before.
func (f *front) runsMaster(ip string) bool {
	return slices.ContainsFunc(f.masterAddresses(), func(address string) bool { return strings.HasPrefix(address, ip+":") })
}

// masterAddresses returns the addresses of this master and of the others in its quorum.
func (f *front) masterAddresses() []string {
	addresses := []string{f.node.Address()}
	if own, ok := f.agreement.(*ownQuorum); ok {
		addresses = append(addresses, own.Now().GetMembers()...)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

func (h *joinedHosts) Exclude(ctx context.Context, hosts []*local.JoinedHost) error {
	h.all.Store(&hosts)
	h.front.node.transport.CloseRevoked()
	term := h.leading()
	if term == nil {
		return nil
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	if grants, ended := h.front.grants(), invitation.EndedTokens(hosts); grants != nil && len(ended) > 0 {
		if err := grants.DeleteTokens(ctx, ended); err != nil {
			return fmt.Errorf("delete the tokens of revoked clients: %w", err)
		}
	}
	runtime := h.front.node.runtime
	for _, host := range hosts {
		if host.Revoked <= term.closed[host.Name] {
			continue
		}
		request := &local.CloseTunnel{Certificate: &routing.Certificate{Name: host.Name, Issued: host.Revoked}}
		if host.Joined <= host.Revoked && host.Address != "" {
			request.Hostname, request.Ip = host.Name, host.Address
		}
		response, err := runtime.Messenger().Ask(ctx, runtime.PID(masterName), request)
		if answered, _ := response.(*local.CallAnswered); err == nil && answered.GetStatus() != http.StatusOK {
			err = errors.New(answered.GetMessage())
		}
		if err != nil {
			return fmt.Errorf("close the tunnel of %s: %w", host.Name, err)
		}
		term.closed[host.Name] = host.Revoked
	}
	return nil
}

func (h *joinedHosts) Store(ctx context.Context, hosts []*local.JoinedHost, begin bool) (bool, error) {
	term := h.leading()
	if term == nil {
		return false, errNoLeader
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	if len(term.stored) == 0 && !begin {
		return false, nil
	}
	changed := slices.DeleteFunc(slices.Clone(hosts), func(host *local.JoinedHost) bool {
		stored := term.stored[host.Name]
		// A concurrent call may have stored a later entry.
		return stored.GetAuthority() == host.Authority && stored.GetJoined() >= host.Joined && stored.GetRevoked() >= host.Revoked &&
			stored.GetRemoved() >= host.Removed && stored.GetAgent().GetRevision() >= host.Agent.GetRevision() &&
			stored.GetServices().GetRevision() >= host.Services.GetRevision()
	})
	runtime := h.front.node.runtime
	for part := range slices.Chunk(changed, hostsPerWrite) {
		response, err := runtime.Messenger().Ask(ctx, runtime.PID(registrarName), &local.ApplyRegistryOperation{
			Operation: &local.ApplyRegistryOperation_SetJoinedHosts{SetJoinedHosts: &local.SetJoinedHosts{Hosts: part}}})
		if applied, _ := response.(*local.RegistryOperationApplied); err == nil && applied.GetError() != "" {
			err = errors.New(applied.GetError())
		}
		if err != nil {
			return false, fmt.Errorf("store the list of joined hosts: %w", err)
		}
		for _, host := range part {
			term.stored[host.Name] = host
		}
	}
	return true, nil
}

// certificateOf identifies the certificate of a connection for the network "troupe"; nil if it has none.
func certificateOf(certificate *x509.Certificate) *routing.Certificate {
	if certificate == nil {
		return nil
	}
	return &routing.Certificate{Name: certificate.Subject.CommonName, Issued: invitation.Issued(certificate).Unix()}
}
