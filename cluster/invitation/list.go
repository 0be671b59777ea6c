package invitation

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/pattern"
)

// list contains the hosts and clients of a cluster by name. Its entries are replaced, never modified.
//
// The registry stores the list, and each master keeps a copy next to the authority's key. Copies are only ever merged, in
// any order, and a merge forgets neither a host nor a revocation. A registry that was restored from an older backup
// therefore changes nothing. Credentials don't depend on an entry, only on the time of their last revocation.
type list map[string]*local.JoinedHost

// firstCertificate is the common name in the certificate of the first master's host.
const firstCertificate = "host"

// validName matches the names that can be part of a principal and of a certificate.
var validName = pattern.Of(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,252}$`)

func hasAccess(host *local.JoinedHost) bool { return host.GetJoined() > host.GetRevoked() }

func isClient(host *local.JoinedHost) bool {
	return slices.Contains([]local.JoinedHost_Kind{local.JoinedHost_CLIENT, local.JoinedHost_READ_ONLY_CLIENT, local.JoinedHost_LIMITED_CLIENT}, host.GetKind())
}

// EndedTokens returns the digests of the tokens that clients have lost, by a revocation or by a later invitation. A
// registry that was restored from a backup can contain them.
func EndedTokens(hosts []*local.JoinedHost) (digests [][]byte) {
	for _, host := range hosts {
		ended := host.Tokens
		if host.Kind == local.JoinedHost_LIMITED_CLIENT && hasAccess(host) && len(ended) > 0 {
			ended = ended[:len(ended)-1]
		}
		digests = append(digests, ended...)
	}
	return digests
}

// merge adds an entry of another copy. The later join, revocation, removal, agent and services apply, and all tokens are remembered.
func (l list) merge(host *local.JoinedHost) {
	known := l[host.Name]
	if known == nil {
		l[host.Name] = host
		return
	}
	later := slices.MaxFunc([]*local.JoinedHost{known, host}, func(a, b *local.JoinedHost) int {
		return cmp.Or(cmp.Compare(a.Joined, b.Joined), cmp.Compare(a.Address, b.Address), cmp.Compare(a.Hostname, b.Hostname),
			cmp.Compare(precedence(a.Kind), precedence(b.Kind)), cmp.Compare(a.DisplayName, b.DisplayName))
	})
	earlierTokens := slices.DeleteFunc(slices.Concat(known.Tokens, host.Tokens), func(token []byte) bool {
		return slices.ContainsFunc(later.Tokens, func(other []byte) bool { return bytes.Equal(token, other) })
	})
	agent := slices.MaxFunc([]*local.JoinedHost_Agent{later.Agent, known.Agent, host.Agent}, func(a, b *local.JoinedHost_Agent) int {
		return cmp.Or(cmp.Compare(a.GetRevision(), b.GetRevision()), cmp.Compare(a.GetId(), b.GetId()), cmp.Compare(a.GetHostname(), b.GetHostname()))
	})
	services := slices.MaxFunc([]*local.JoinedHost_Services{later.Services, known.Services, host.Services}, func(a, b *local.JoinedHost_Services) int {
		return cmp.Or(cmp.Compare(a.GetRevision(), b.GetRevision()), slices.Compare(a.GetAddresses(), b.GetAddresses()))
	})
	revoked, removed := max(known.Revoked, host.Revoked), max(known.Removed, host.Removed)
	if later.Revoked != revoked || later.Removed != removed || later.Agent != agent || later.Services != services || len(earlierTokens) > 0 {
		later = proto.CloneOf(later)
		later.Agent, later.Services = agent, services
		later.Revoked, later.Removed, later.Tokens = revoked, removed, append(earlierTokens, later.Tokens...)
	}
	l[host.Name] = later
}

// precedence orders the kinds of two entries for the same join. A master that sees a host's certificate before its entry guesses
// AGENT_OR_MASTER, which must not hide that the host has the authority's key.
func precedence(kind local.JoinedHost_Kind) int {
	if kind == local.JoinedHost_AGENT_OR_MASTER {
		return -1
	}
	return int(kind)
}

func (l list) sorted() []*local.JoinedHost {
	return slices.SortedFunc(maps.Values(l), func(a, b *local.JoinedHost) int { return cmp.Compare(a.Name, b.Name) })
}

// where returns the matching entries, sorted by name.
func (l list) where(matches func(*local.JoinedHost) bool) []*local.JoinedHost {
	return slices.DeleteFunc(l.sorted(), func(host *local.JoinedHost) bool { return !matches(host) })
}

// digest is the same for equal lists.
func (l list) digest() string {
	sum := sha256.New()
	for _, host := range l.sorted() {
		fmt.Fprintf(sum, "%q %q %q %d %d %d %d\n", host.Name, host.Hostname, host.Address, host.Kind, host.Joined, host.Revoked, len(host.Tokens))
		if host.DisplayName != "" || host.Removed > 0 || host.Agent != nil { // Masters of 0.4.0 must compute the same digest.
			fmt.Fprintf(sum, "%q %d %q %d\n", host.DisplayName, host.Removed, host.Agent.GetId(), host.Agent.GetRevision())
		}
		if host.Services != nil {
			fmt.Fprintf(sum, "%q %d\n", host.Services.Addresses, host.Services.Revision)
		}
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// revocations returns the times of the last revocations by name.
func (l list) revocations() map[string]int64 {
	times := map[string]int64{}
	for name, host := range l {
		if host.Revoked > 0 {
			times[name] = host.Revoked
		}
	}
	return times
}

// holder returns the entry with access that has a name as its key or as its displayed name, or nil. Certificates ignore the case of names.
func (l list) holder(name string) *local.JoinedHost {
	for _, host := range l {
		if hasAccess(host) && (strings.EqualFold(host.Name, name) || strings.EqualFold(host.DisplayName, name)) {
			return host
		}
	}
	return nil
}

// nameHost returns the name for a host that joins. That is the one that it has, if it proves this, or else the first free
// one of HOSTNAME, HOSTNAME_2 and so on. Hostnames have no underscores, so no later host expects such a name.
func (l list) nameHost(joining *local.JoinedHost, proves func(*local.JoinedHost) bool, isReserved func(string) bool) (string, error) {
	if isClient(l.holder(joining.Hostname)) {
		return "", refuse(http.StatusForbidden, "%s is the name of a client from `troupe invite --client`; give this host another name", joining.Hostname)
	}
	own := l.where(func(host *local.JoinedHost) bool {
		return hasAccess(host) && !isClient(host) && proves(host)
	})
	if len(own) > 0 {
		return own[0].Name, nil
	}
	isTaken := func(name string) bool {
		isOtherAddress := net.ParseIP(name) != nil && name != joining.Address // The certificate would be valid for it.
		return l.holder(name) != nil || name == firstCertificate || isOtherAddress || isReserved(name)
	}
	return firstFree(joining.Hostname, isTaken), nil
}

func firstFree(hostname string, isTaken func(string) bool) string {
	name := hostname
	for number := 2; isTaken(name); number++ {
		name = hostname + "_" + strconv.Itoa(number)
	}
	return name
}

// nameClient returns the name for a client. Only root on a master's host invites clients, so it may repeat a name.
func (l list) nameClient(name string) (string, error) {
	if net.ParseIP(name) != nil { // A revocation of the host with this address would reach the client instead.
		return "", refuse(http.StatusConflict, "%s is an address; choose a name for the client", name)
	}
	if holder := l.holder(name); holder != nil && !isClient(holder) || name == firstCertificate {
		return "", refuse(http.StatusConflict, "%s is a host of the cluster; choose another name", name)
	}
	return name, nil
}

// admitted returns the entry of a host or a client that receives credentials now. A client that gets fewer permissions
// loses its former credential. A former master that joins again as an agent may still have the authority's key, so it keeps its kind.
func (l list) admitted(joining *local.JoinedHost, now time.Time) *local.JoinedHost {
	former, host := l[joining.Name], proto.CloneOf(joining)
	lowered := isClient(former) && former.Kind < host.Kind // The kinds of clients are ordered by decreasing permissions.
	if lowered && hasAccess(former) {
		former = revoked(former, now)
	}
	mayHaveKey := former.GetKind() == local.JoinedHost_MASTER || former.GetKind() == local.JoinedHost_AGENT_OR_MASTER
	if mayHaveKey && host.Kind == local.JoinedHost_AGENT && (hasAccess(former) || former.Address == host.Address) {
		host.Kind = former.Kind
	}
	host.Revoked, host.Tokens = former.GetRevoked(), slices.Concat(former.GetTokens(), host.Tokens)
	if host.Removed, host.Agent = former.GetRemoved(), former.GetAgent(); host.Agent != nil && !hasAccess(former) { // It may be another server.
		host.Agent = &local.JoinedHost_Agent{Revision: host.Agent.Revision + 1}
	}
	if host.Services = former.GetServices(); host.Services != nil && !hasAccess(former) {
		host = withServices(host, nil)
	}
	if !isClient(host) {
		host.DisplayName = l.displayName(host)
	}
	host.Joined = max(now.Unix(), former.GetJoined()+1, host.Revoked+1)
	return host
}

// revoked returns an entry after a revocation, which covers all its certificates even if the masters' clocks differ.
func revoked(host *local.JoinedHost, now time.Time) *local.JoinedHost {
	host = proto.CloneOf(host)
	host.Revoked = max(now.Unix(), host.Joined, host.Revoked+1)
	return host
}

// find returns the entries that an operator means by a name, an address or a hostname. A host has several if it has
// joined again without its credential, as after a new installation.
func (l list) find(text string) ([]*local.JoinedHost, error) {
	var found []*local.JoinedHost
	for _, matches := range []func(*local.JoinedHost) bool{
		func(host *local.JoinedHost) bool {
			return hasAccess(host) && host.DisplayName == text && host.Kind != local.JoinedHost_FIRST_MASTER
		},
		func(host *local.JoinedHost) bool {
			return host.Name == text && host.Kind != local.JoinedHost_FIRST_MASTER
		},
		func(host *local.JoinedHost) bool {
			return hasAccess(host) && (host.Address == text || host.Hostname == text)
		},
		func(host *local.JoinedHost) bool { return host.Address == text || host.Hostname == text },
	} {
		if len(found) == 0 && text != "" {
			found = l.where(matches)
		}
	}
	if len(found) == 0 {
		known := l.where(func(host *local.JoinedHost) bool {
			return hasAccess(host) && host.Kind != local.JoinedHost_FIRST_MASTER
		})
		return nil, refuse(http.StatusGone, "no host or client %s has joined the cluster; hosts and clients: %s", text, cmp.Or(describe(known), "none"))
	}
	isSame := func(host *local.JoinedHost) bool { return isSameServer(host, found[0]) }
	if slices.ContainsFunc(found, func(host *local.JoinedHost) bool { return !isSame(host) }) {
		return nil, refuse(http.StatusConflict, "%s matches several hosts; give the name of one: %s", text, describe(found))
	}
	return l.where(func(host *local.JoinedHost) bool {
		isMaster := host.Kind == local.JoinedHost_MASTER || host.Kind == local.JoinedHost_FIRST_MASTER
		return slices.Contains(found, host) || isSame(host) && hasAccess(host) && !isMaster
	}), nil
}

// describe lists hosts with their addresses, for messages.
func describe(hosts []*local.JoinedHost) string {
	names := make([]string, len(hosts))
	for i, host := range hosts {
		if names[i] = host.Name; host.Address != "" {
			names[i] += " (" + host.Address + ")"
		}
	}
	return strings.Join(names, ", ")
}
