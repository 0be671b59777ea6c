package access

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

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
	known map[[sha256.Size]byte]accepted // by the digest of the proof
	// watching means that a call of recheck is scheduled or running.
	watching bool

	grants grantsProbe
}

// accepted is a principal that a master has accepted.
type accepted struct {
	who Principal
	// proof is the Authorization header.
	proof string
	// checked is the time of the master's last response, and used that of the client's last request.
	checked, used time.Time
}

// isValid reports whether a response of this age may still be used.
func (a accepted) isValid(age time.Duration) bool {
	return time.Since(a.checked) < age && (a.who.Expires.IsZero() || time.Now().Before(a.who.Expires))
}

const (
	// recheckInterval is how long a revoked credential can remain valid. A stream can last twice as long.
	recheckInterval = 2 * time.Second
	// leaderlessValidity is how long accepted credentials remain valid while no master responds.
	leaderlessValidity = time.Hour
	askTimeout         = 10 * time.Second
	// unusedTimeout and maxKnown limit the credentials that a daemon keeps checking.
	unusedTimeout = 10 * time.Minute
	maxKnown      = 200
)

// Authenticate implements Authenticator.
func (m *Masters) Authenticate(r *http.Request) (Principal, error) {
	return m.authenticate(r, askTimeout)
}

func (m *Masters) authenticate(r *http.Request, timeout time.Duration) (Principal, error) {
	proof := r.Header.Get("Authorization")
	if proof == "" || m.Leader == nil {
		return Principal{}, errNoProof
	}
	if known := m.use(proof); known.isValid(recheckInterval) {
		return known.who, nil
	}
	who, err := m.ask(r.Context(), proof, timeout)
	switch {
	case err == nil:
		m.remember(proof, who)
	case err == errUnproved:
		m.update(proof, who, err)
	case r.Context().Err() == nil: // Otherwise, a revoked client could disconnect early to avoid the check.
		if known := m.use(proof); known.isValid(leaderlessValidity) {
			return known.who, nil
		}
	}
	return who, err
}

// use returns the last response about a proof; the zero value if there is none.
func (m *Masters) use(proof string) accepted {
	digest := sha256.Sum256([]byte(proof))
	m.mu.Lock()
	defer m.mu.Unlock()
	known, exists := m.known[digest]
	if exists {
		known.used = time.Now()
		m.known[digest] = known
	}
	return known
}

// remember adds an accepted proof, if necessary instead of the least recently used one.
func (m *Masters) remember(proof string, who Principal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known == nil {
		m.known = map[[sha256.Size]byte]accepted{}
	}
	m.known[sha256.Sum256([]byte(proof))] = accepted{who, proof, time.Now(), time.Now()}
	if len(m.known) > maxKnown {
		oldest := slices.MinFunc(slices.Collect(maps.Values(m.known)), func(a, b accepted) int { return a.used.Compare(b.used) })
		delete(m.known, sha256.Sum256([]byte(oldest.proof)))
	}
	if !m.watching {
		m.watching = true
		time.AfterFunc(2*recheckInterval, m.recheck)
	}
}

// update applies the result of ask to a known proof.
func (m *Masters) update(proof string, who Principal, err error) {
	digest := sha256.Sum256([]byte(proof))
	m.mu.Lock()
	defer m.mu.Unlock()
	switch known, exists := m.known[digest]; {
	case !exists:
	case err == nil && time.Since(known.used) < unusedTimeout:
		known.who, known.checked = who, time.Now()
		m.known[digest] = known
	case err == nil, err == errUnproved, !known.isValid(leaderlessValidity):
		delete(m.known, digest)
	}
}

// recheck asks the leading master about all known proofs, also those of silent clients. A client could otherwise keep a revoked
// credential by not using it until no master responds.
func (m *Masters) recheck() {
	m.mu.Lock()
	all := slices.Collect(maps.Values(m.known))
	m.mu.Unlock()
	for _, known := range all {
		who, err := m.ask(context.Background(), known.proof, askTimeout)
		m.update(known.proof, who, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watching = len(m.known) > 0; m.watching {
		time.AfterFunc(2*recheckInterval, m.recheck)
	}
}

func (m *Masters) ask(ctx context.Context, proof string, timeout time.Duration) (who Principal, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	leader, err := m.Leader(ctx)
	if err != nil {
		return who, fmt.Errorf("find the leading master: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, leader+"/rights?acls=true&grants=true", nil)
	if err != nil {
		return who, err
	}
	request.Header.Set("Authorization", proof)
	response, err := m.Client.Do(request)
	if err != nil {
		return who, fmt.Errorf("ask the leading master: %w", err)
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusUnauthorized, http.StatusForbidden:
		return who, errUnproved
	default:
		return who, fmt.Errorf("the leading master returned %s", response.Status)
	}
	var answer struct {
		Principal string            `json:"principal"`
		Groups    []string          `json:"groups"`
		ReadOnly  bool              `json:"read_only"`
		ACLs      []json.RawMessage `json:"acls"`
		// Expires is in seconds since 1970; 0: never.
		Expires int64 `json:"expires"`
		// Grants is present for limited principals.
		Grants map[string]rights.Level `json:"grants"`
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, 16<<20)).Decode(&answer); err != nil {
		return who, fmt.Errorf("read the response of the leading master: %w", err)
	}
	if answer.Principal == "" { // This master doesn't require authentication, so it has verified nothing.
		return who, errUnproved
	}
	who = Principal{Name: answer.Principal, Groups: answer.Groups, ReadOnly: answer.ReadOnly, masters: m}
	if answer.Expires != 0 {
		who.Expires = time.Unix(answer.Expires, 0)
	}
	if answer.Grants != nil {
		who.limited, who.limits = true, &limits{levels: answer.Grants}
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
