package invitation

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/local"
)

// Outcome describes a change of the list that applies in the whole cluster.
type Outcome struct {
	// Hosts are the changed entries.
	Hosts    []*local.JoinedHost `json:"hosts"`
	Warnings []string            `json:"warnings,omitempty"`
}

// sharedAccess describes what a revocation leaves to the former host of a master.
const sharedAccess = "root there still has all permissions, through the masters' credential and the authority's key. " +
	"Delete /etc/troupe/credential and /etc/troupe/ssl/ca.key on that host; if you can't trust it, see `Revoke the host of a master` in docs/operations/security.md"

// ErrUnknownHost means that no host or client has a name.
var ErrUnknownHost = errors.New("unknown host")

// Is implements errors.Is. An unknown host has another status than an unknown path.
func (r *refusal) Is(target error) bool {
	return target == ErrUnknownHost && r.status == http.StatusGone
}

// Revoke ends the credentials, the certificate, the connections and the tunnel of the host or client with this name or
// address, and all invitations, which it may know. It can be repeated after an error.
func (m Master) Revoke(ctx context.Context, host string) (outcome Outcome, err error) {
	err = m.post(ctx, revokePath, host, &outcome)
	return outcome, err
}

// Remove is like Revoke, for a host that leaves the cluster. If its agent connects again, it is told to stop its tasks.
func (m Master) Remove(ctx context.Context, host string) (outcome Outcome, err error) {
	err = m.post(ctx, removePath, host, &outcome)
	return outcome, err
}

func (s *Server) revoke(ctx context.Context, text string) (Outcome, error) {
	return s.endAccess(ctx, text, false)
}

func (s *Server) remove(ctx context.Context, text string) (Outcome, error) {
	return s.endAccess(ctx, text, true)
}

func (s *Server) endAccess(ctx context.Context, text string, isRemoval bool) (outcome Outcome, err error) {
	all, err := s.freshList(ctx)
	if err != nil {
		return outcome, err
	}
	found, err := all.find(text)
	if keyed := all[text]; isRemoval && hasAccess(keyed) {
		found, err = all.where(func(host *local.JoinedHost) bool { return hasAccess(host) && isSameServer(host, keyed) }), nil
	}
	if err != nil {
		return outcome, err
	}
	masters, err := s.cluster().Masters(ctx)
	if err != nil {
		return outcome, fmt.Errorf("list the masters: %w", err)
	}
	for _, host := range found {
		if err := all.checkRevocable(host, masters); err != nil {
			return outcome, err
		}
		ended := revoked(host, time.Now())
		if isRemoval {
			ended.Removed = ended.Revoked
		}
		outcome.Hosts = append(outcome.Hosts, ended)
		switch host.Kind {
		case local.JoinedHost_MASTER, local.JoinedHost_FIRST_MASTER:
			outcome.Warnings = append(outcome.Warnings, host.Name+" ran a master, so "+sharedAccess)
		case local.JoinedHost_AGENT_OR_MASTER:
			outcome.Warnings = append(outcome.Warnings, "if "+host.Name+" ran a master, "+sharedAccess)
		}
	}
	namesakes := all.where(func(host *local.JoinedHost) bool {
		return hasAccess(host) && host.Hostname == text && !slices.Contains(found, host)
	})
	if len(namesakes) > 0 {
		outcome.Warnings = append(outcome.Warnings, "other hosts with this hostname keep their access: "+describe(namesakes))
	}
	s.Log.Info().Str("hosts", describe(found)).Msg("revoking hosts")
	warnings, err := s.spread(ctx, masters, outcome.Hosts)
	outcome.Warnings = append(outcome.Warnings, warnings...)
	return outcome, err
}

// checkRevocable returns an error if a host runs a master, which would keep its access but lose its place in the quorum.
func (l list) checkRevocable(host *local.JoinedHost, masters []string) error {
	if host.Kind == local.JoinedHost_FIRST_MASTER && len(masters) == 0 {
		return refuse(http.StatusConflict, "%s runs the only master and can't be revoked", host.Name)
	}
	for _, master := range masters {
		otherOwners := l.where(func(other *local.JoinedHost) bool {
			return hasAccess(other) && other.Joined > host.Joined && !isSameServer(other, host) && slices.Contains(other.Services.GetAddresses(), master)
		})
		if ip, _, _ := net.SplitHostPort(master); ip == host.Address && host.Kind != local.JoinedHost_AGENT && len(otherOwners) == 0 {
			return refuse(http.StatusConflict, "%s runs a master; first remove it with `troupe masters remove %s`", host.Name, master)
		}
	}
	return nil
}

// InviteClient adds a client of the given kind. If it had more permissions, its former credential is revoked, which
// Outcome.Warnings reports. token is the secret of the token of a client that is limited to groups, and empty for others.
func (m Master) InviteClient(ctx context.Context, name string, kind local.JoinedHost_Kind, token string) (outcome Outcome, err error) {
	client := &local.JoinedHost{Hostname: name, Kind: kind}
	if kind == local.JoinedHost_LIMITED_CLIENT {
		digest := sha256.Sum256([]byte(token))
		client.Tokens = [][]byte{digest[:]}
	}
	err = m.post(ctx, clientPath, client, &outcome)
	return outcome, err
}

func (s *Server) inviteClient(ctx context.Context, client *local.JoinedHost) (outcome Outcome, err error) {
	if !isClient(client) {
		return outcome, refuse(http.StatusBadRequest, "expected a client")
	}
	before, err := s.freshList(ctx)
	if err != nil {
		return outcome, err
	}
	if client, err = s.claim(ctx, claim{Host: client}); err != nil {
		return outcome, err
	}
	if outcome.Hosts = []*local.JoinedHost{client}; client.Revoked == before[client.Name].GetRevoked() {
		return outcome, nil
	}
	masters, err := s.cluster().Masters(ctx)
	if err == nil {
		outcome.Warnings, err = s.spread(ctx, masters, outcome.Hosts)
	}
	outcome.Warnings = append(outcome.Warnings, "the earlier credential of "+client.Name+" is revoked, and so are the tokens for hosts")
	return outcome, err
}

// delivery is the result of sending revocations to one master.
type delivery struct {
	exchange
	err error
}

// spread applies revocations at all masters. A host can renew its certificate until the first delivery has ended the invitations.
// spread then revokes that host again, and replaces its element of hosts.
func (s *Server) spread(ctx context.Context, masters []string, hosts []*local.JoinedHost) (warnings []string, err error) {
	for renewed := true; renewed; {
		if warnings, err = s.deliverToAll(ctx, masters, hosts); err != nil {
			return warnings, err
		}
		all, err := s.current()
		if err != nil {
			return warnings, err
		}
		renewed = false
		for i, host := range hosts {
			if known := all[host.Name]; !hasAccess(host) && known.GetJoined() > host.Revoked {
				hosts[i], renewed = revoked(known, time.Now()), true
			}
		}
	}
	return warnings, nil
}

// deliverToAll sends revocations to all masters, and merges the lists that they return. An unreachable master is an error unless the
// registry has the revocations. In that case, the master receives them from the leader, or reads them before it leads.
func (s *Server) deliverToAll(ctx context.Context, masters []string, hosts []*local.JoinedHost) (warnings []string, err error) {
	own, err := s.mergeCopy(ctx, exchange{Hosts: hosts, Stored: true, Revokes: true})
	if err != nil {
		return nil, fmt.Errorf("the revocation is incomplete; run this command again: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	deliveries := make([]delivery, len(masters))
	var sending sync.WaitGroup
	for i, address := range masters {
		sending.Go(func() { deliveries[i] = s.deliver(ctx, address, own.Digest, hosts) })
	}
	sending.Wait()
	stored, closed := own.Stored, own.Leads
	for _, one := range deliveries {
		stored, closed = stored || one.Stored, closed || one.Leads && one.err == nil
	}
	var errs []error
	for i, one := range deliveries {
		switch {
		case one.err != nil && stored:
			warnings = append(warnings, fmt.Sprintf("master %s receives the revocation when it can reach the leader again: %v", masters[i], one.err))
		case one.err != nil:
			errs = append(errs, fmt.Errorf("master %s still accepts %s; run this command again: %w", masters[i], describe(hosts), one.err))
		}
	}
	if !closed {
		errs = append(errs, errors.New("no leading master has applied the revocation, so tunnels may still be open, and agents may still accept the token of a client; run this command again when one leads"))
	}
	return warnings, errors.Join(errs...)
}

func (s *Server) deliver(ctx context.Context, address, digest string, hosts []*local.JoinedHost) (result delivery) {
	request := exchange{Digest: digest, Hosts: hosts, Stored: true, Revokes: true}
	result.err = s.master(address).post(ctx, mergePath, request, &result.exchange)
	if result.err == nil && len(result.Hosts) > 0 {
		_, result.err = s.merge(result.Hosts...)
	}
	return result
}
