package access

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// Masters authenticates clients of other daemons by asking the leading master. These daemons therefore accept the same
// credentials as the masters, and need no copy of them. The masters' ACLs apply to these clients.
type Masters struct {
	// Leader returns the URL of the leading master, without a path. Set it and Client before the first request.
	Leader func(ctx context.Context) (string, error)
	Client *http.Client

	mu    sync.Mutex
	known map[proofDigest]*accepted
	// pending has an entry for each proof with an open request to the master.
	pending map[proofDigest]*pendingChecks
}

type proofDigest [sha256.Size]byte

func digestOf(proof string) proofDigest { return sha256.Sum256([]byte(proof)) }

// pendingChecks numbers the concurrent checks of a proof, so that a late response never replaces a newer one.
type pendingChecks struct{ started, finished, latestAnswered int }

// accepted is a principal that a master has accepted.
type accepted struct {
	who Principal
	// checked is the time of the master's last response, and used that of the client's last request.
	checked, used time.Time
	// timer calls recheck.
	timer *time.Timer
}

// isValid reports whether a response of this age may still be used.
func (a accepted) isValid(age time.Duration) bool {
	return time.Since(a.checked) < age && (a.who.Expires.IsZero() || time.Now().Before(a.who.Expires))
}

const (
	// recheckInterval is how long a revoked credential can remain valid. A stream can last twice as long.
	recheckInterval = 2 * time.Second
	// silentInterval is the time after a check at which the daemon repeats it without a request of the client.
	silentInterval = 2 * recheckInterval
	// leaderlessValidity is how long accepted credentials remain valid while no master responds.
	leaderlessValidity = time.Hour
	askTimeout         = 10 * time.Second
	// unusedTimeout and maxKnown limit the credentials that a daemon keeps checking.
	unusedTimeout = 10 * time.Minute
	maxKnown      = 200
)

var errUnverified = errors.New("no leading master can verify the credential; try again when one leads")

// Authenticate implements Authenticator.
func (m *Masters) Authenticate(r *http.Request) (Principal, error) {
	who, err := m.authenticate(r, askTimeout)
	// A revoked client could disconnect early to avoid the check.
	if err != nil && !errors.Is(err, errUnproved) && r.Context().Err() == nil {
		if known := m.use(r.Header.Get("Authorization")); known.isValid(leaderlessValidity) {
			return known.who, nil
		}
	}
	return who, err
}

// authenticate returns only current decisions. A standby master must use no others: it may have led since, and other daemons
// would take its response for that of a leader.
func (m *Masters) authenticate(r *http.Request, timeout time.Duration) (Principal, error) {
	proof := r.Header.Get("Authorization")
	if proof == "" || m.Leader == nil {
		return Principal{}, errNoProof
	}
	if known := m.use(proof); known.isValid(recheckInterval) {
		return known.who, nil
	}
	return m.check(r.Context(), proof, timeout, true)
}

// use returns the last response about a proof; the zero value if there is none.
func (m *Masters) use(proof string) accepted {
	digest := digestOf(proof)
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.known[digest]
	if known == nil {
		return accepted{}
	}
	known.used = time.Now()
	return *known
}

// check asks the leading master about a proof, and records the response unless a later check already has one. isUsed means that
// a client has sent the proof.
func (m *Masters) check(ctx context.Context, proof string, timeout time.Duration, isUsed bool) (Principal, error) {
	digest := digestOf(proof)
	m.mu.Lock()
	if m.pending == nil {
		m.pending, m.known = map[proofDigest]*pendingChecks{}, map[proofDigest]*accepted{}
	}
	checks := cmp.Or(m.pending[digest], &pendingChecks{})
	checks.started++
	number := checks.started
	m.pending[digest] = checks
	m.mu.Unlock()

	who, err := m.ask(ctx, proof, timeout)

	m.mu.Lock()
	defer m.mu.Unlock()
	if checks.finished++; checks.finished == checks.started {
		delete(m.pending, digest)
	}
	if number < checks.latestAnswered || err != nil && !errors.Is(err, errUnproved) {
		return who, err
	}
	checks.latestAnswered = number
	switch known := m.known[digest]; {
	case err != nil:
		m.forget(digest)
	case known != nil:
		known.who, known.checked = who, time.Now()
		known.timer.Reset(silentInterval)
	case isUsed:
		m.remember(proof, who)
	}
	return who, err
}

// remember adds an accepted proof, if necessary instead of the least recently used one. The caller must hold m.mu.
func (m *Masters) remember(proof string, who Principal) {
	if len(m.known) == maxKnown {
		m.forget(slices.MinFunc(slices.Collect(maps.Keys(m.known)), func(a, b proofDigest) int { return m.known[a].used.Compare(m.known[b].used) }))
	}
	m.known[digestOf(proof)] = &accepted{who, time.Now(), time.Now(), time.AfterFunc(silentInterval, func() { m.recheck(proof) })}
}

// forget removes a proof, if it is known. The caller must hold m.mu.
func (m *Masters) forget(digest proofDigest) {
	if known := m.known[digest]; known != nil {
		known.timer.Stop()
		delete(m.known, digest)
	}
}

// recheck asks the leading master about the proof of a silent client, which could otherwise keep a revoked credential by not
// using it until no master responds. Each proof has its own timer, so a slow response delays no other one.
func (m *Masters) recheck(proof string) {
	_, err := m.check(context.Background(), proof, askTimeout, false)
	digest := digestOf(proof)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch known := m.known[digest]; {
	case known == nil:
	case err == nil && time.Since(known.used) >= unusedTimeout, !known.isValid(leaderlessValidity):
		m.forget(digest)
	case err != nil:
		known.timer.Reset(silentInterval)
	}
}

func (m *Masters) ask(ctx context.Context, proof string, timeout time.Duration) (who Principal, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var answer struct {
		Principal string            `json:"principal"`
		Groups    []string          `json:"groups"`
		ReadOnly  bool              `json:"read_only"`
		ACLs      []json.RawMessage `json:"acls"`
		// Expires is in seconds since 1970; 0: never.
		Expires int64 `json:"expires"`
		// Grants is present for limited principals.
		Grants  map[string]rights.Level `json:"grants"`
		Users   map[string]string       `json:"users"`
		Metrics bool                    `json:"metrics"`
	}
	leader := rest.Client{HTTP: m.Client, Leader: m.Leader, Header: http.Header{"Authorization": {proof}}}
	_, err = leader.Call(ctx, http.MethodGet, "/rights?acls=true&grants=true", nil, &answer)
	if rest.CodeOf(err) == calls.CodeTokenExpired {
		return who, expiredError(rest.Refusal(err).Text())
	} else if status := rest.StatusOf(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
		return who, errUnproved
	} else if err != nil {
		return who, fmt.Errorf("ask the leading master: %w", err)
	}
	if answer.Principal == "" { // This master doesn't require authentication, so it has verified nothing.
		return who, errUnproved
	}
	who = Principal{Name: answer.Principal, Groups: answer.Groups, ReadOnly: answer.ReadOnly, masters: m}
	if answer.Expires != 0 {
		who.Expires = time.Unix(answer.Expires, 0)
	}
	if answer.Grants != nil {
		who.limited, who.limits = true, &limits{levels: answer.Grants, users: answer.Users, metrics: answer.Metrics}
	}
	for _, text := range answer.ACLs {
		one := &local.Rights{}
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, one); err != nil {
			return Principal{}, fmt.Errorf("read the permissions from the leading master: %w", err)
		}
		who.atMasters = append(who.atMasters, one)
	}
	return who, nil
}

// Challenge implements Authenticator. The schemes are those of the masters, which have no common challenge.
func (*Masters) Challenge(string, error) string { return "" }
