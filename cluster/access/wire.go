package access

import (
	"crypto/tls"
	"crypto/x509"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/rights"
)

// Wire contains the security settings for connections between nodes. The zero value neither requires authentication nor
// authenticates.
type Wire struct {
	// Own authenticates this node to others; nil: it has no credential.
	Own Authenticatee
	// Authenticator verifies nodes that connect; nil: credentials are not accepted.
	Authenticator NodeAuthenticator
	// Demanded contains the types of nodes ("agent", "framework") that must authenticate, by a credential or
	// certificate. For others it is optional, so that all nodes of a cluster can get credentials before they are
	// required.
	Demanded []string
	// IsRevoked reports whether a valid certificate is no longer accepted; nil: all are.
	IsRevoked func(*x509.Certificate) bool
	// IsRemoved reports whether a revoked certificate is that of a host that was removed from the cluster; nil: none is.
	IsRemoved func(*x509.Certificate) bool
	// Timeout limits the time for a connecting node to authenticate, and Backoff the time that this node waits for the
	// result of its own authentication. 0: the timeout of the whole handshake.
	Timeout time.Duration
	Backoff Backoff
	// Authorizer determines the permissions of principals; nil: everything is allowed.
	Authorizer Authorizer
	// Grants limits the principals of users, who must not register agents or frameworks; nil: this is not a master.
	Grants *Grants
	// RateLimits limits the calls of frameworks; nil: unlimited.
	RateLimits *RateLimits
	// Throttle delays attempts to guess secrets.
	Throttle Throttle
}

// Certified returns the principal of a connection's verified certificate, or "" if there is none.
func (w *Wire) Certified(state *tls.ConnectionState) string {
	if state == nil || len(state.VerifiedChains) == 0 {
		return ""
	}
	certificate := state.VerifiedChains[0][0]
	if w.IsRevoked != nil && w.IsRevoked(certificate) {
		return ""
	}
	return certificate.Subject.CommonName
}

// Demands reports whether nodes of this type must authenticate.
func (w *Wire) Demands(kind string) bool { return slices.Contains(w.Demanded, kind) }

// Allows reports whether a node with this principal may send a message or call with this name.
func (w *Wire) Allows(principal string, group Group, name string) bool {
	rule, _ := Find(group, name)
	if w == nil || len(rule.Needs) == 0 && name != "SUBSCRIBE" {
		return true
	}
	who := w.Grants.ofNode(principal)
	if who.limited && !rightsOf(w.Authorizer, who, rule.Within).MayAny(rights.RegisterFramework) {
		return false // The master checks each role, but a framework can have none.
	}
	return allows(w.Authorizer, who, rule, "")
}

// Rights returns the permissions of the node for the actions within a call with this name.
func (w *Wire) Rights(principal string, group Group, name string) rights.Set {
	if w == nil {
		return nil
	}
	rule, _ := Find(group, name)
	if len(rule.Within) == 0 {
		return nil
	}
	who := w.Grants.ofNode(principal)
	set := rightsOf(w.Authorizer, who, rule.Within)
	if rule.Groups && (w.Authorizer != nil || who.limited) {
		set = append(set, rights.Levels((&Guard{Authorizer: w.Authorizer, Grants: w.Grants}).ownLevels(who))...)
	}
	return set
}

// VerdictTimeout returns how long to wait for the result of the authentication after this number of failures.
func (w *Wire) VerdictTimeout(failures int) time.Duration {
	return w.Backoff.After(failures)
}

// Backoff increases with the number of failures and is randomized, so that nodes don't reconnect to a busy master at
// the same time.
type Backoff struct{ Min, Max, Factor time.Duration }

// After returns the delay after this number of failures: between Min and Min + Factor*2^failures, but at most Max.
func (b Backoff) After(failures int) time.Duration {
	if b.Min <= 0 {
		return 0
	}
	wait := b.Min
	if more := b.Factor << min(failures, 16); more > 0 {
		wait += rand.N(more)
	}
	return min(wait, max(b.Min, b.Max))
}

// schedulerCalls contains the rules of scheduler calls over HTTP and the native protocol. A framework can only act for
// itself, which its principal and stream ensure. The master admits the frameworks and tasks of groups by the caller's levels.
func schedulerCalls() map[string]Rule {
	return map[string]Rule{
		"UNKNOWN":          {},
		"SUBSCRIBE":        Within(rights.RegisterFramework).ByGroup(),
		"UPDATE_FRAMEWORK": Within(rights.RegisterFramework).ByGroup(),
		"ACCEPT": Within(rights.RunTask, rights.ReserveResources, rights.UnreserveResources, rights.CreateVolume, rights.DestroyVolume, rights.ResizeVolume,
			rights.CreateBlockDisk, rights.DestroyBlockDisk, rights.CreateMountDisk, rights.DestroyMountDisk, rights.DestroyRawDisk).ByGroup(),

		"TEARDOWN":                     {},
		"DECLINE":                      {},
		"ACCEPT_INVERSE_OFFERS":        {},
		"DECLINE_INVERSE_OFFERS":       {},
		"REVIVE":                       {},
		"SUPPRESS":                     {},
		"REQUEST":                      {},
		"KILL":                         {},
		"SHUTDOWN":                     {},
		"ACKNOWLEDGE":                  {},
		"ACKNOWLEDGE_OPERATION_STATUS": {},
		"RECONCILE":                    {},
		"RECONCILE_OPERATIONS":         {},
		"MESSAGE":                      {},
	}
}

// executorCalls contains the rules of executor calls, which only concern the executor itself. Its token ensures this.
func executorCalls() map[string]Rule {
	return map[string]Rule{"UNKNOWN": {}, "SUBSCRIBE": {}, "UPDATE": {}, "MESSAGE": {}, "HEARTBEAT": {}}
}

// messages contains the rules of messages that a master receives from other nodes. The first two admit a node, which
// may then send the others.
func messages() map[string]Rule {
	return map[string]Rule{
		"troupe.wire.RegisterAgent":         Needs(rights.RegisterAgent),
		"troupe.wire.ReregisterAgent":       Needs(rights.RegisterAgent),
		"troupe.wire.UnregisterAgent":       {},
		"troupe.wire.PongAgent":             {},
		"troupe.wire.UpdateAgent":           {},
		"troupe.wire.ForwardStatusUpdate":   {},
		"troupe.wire.ExecutorExited":        {},
		"troupe.wire.ExecutorMessage":       {},
		"troupe.wire.UpdateOperationStatus": {},
		"troupe.wire.UpdateRouter":          {},
		"troupe.wire.UpdateMembers":         {},
		"troupe.wire.UpdateHost":            {},
		"troupe.wire.UpdateVolumes":         {},
		"troupe.wire.FindNeededImages":      {},
		"troupe.wire.ImagesPruned":          {},
		"troupe.wire.TableConfirmed":        {},
		"troupe.wire.PortProbed":            {},
		"troupe.wire.ConsultMember":         {}, // only from masters, whose addresses are known
		"troupe.wire.PublishReferences":     {}, // only from a subscribed framework
		"troupe.wire.WatchRevisions":        {}, // only from a subscribed framework
		"troupe.wire.StopMembers":           {}, // only from a subscribed framework
		"troupe.wire.SyncVolumes":           {}, // only from a subscribed framework
		"troupe.wire.Resubscribe":           {}, // has a rule as a call
		"mesos.v1.scheduler.Call":           {}, // see schedulerCalls
	}
}
