package access

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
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
	known map[[sha256.Size]byte]accepted // by the digest of the Authorization header

	grants grantsProbe
}

// accepted is a principal that a master has accepted.
type accepted struct {
	who Principal
	at  time.Time
}

const (
	// recheckInterval is how long a revoked credential can remain valid. A stream can last twice as long.
	recheckInterval = 2 * time.Second
	// leaderlessValidity is how long accepted credentials remain valid while no master responds.
	leaderlessValidity = time.Hour
	askTimeout         = 10 * time.Second
	// mostKnown limits the memory for accepted credentials.
	mostKnown = 10_000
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
	digest := sha256.Sum256([]byte(proof))
	m.mu.Lock()
	known := m.known[digest]
	m.mu.Unlock()
	if time.Since(known.at) < recheckInterval {
		return known.who, nil
	}
	who, err := m.ask(r.Context(), proof, timeout)
	if err != nil && r.Context().Err() != nil { // Otherwise, a revoked client could disconnect early to avoid the check.
		return Principal{}, err
	}
	if err != nil && err != errUnproved && time.Since(known.at) < leaderlessValidity {
		return known.who, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		delete(m.known, digest)
		return Principal{}, err
	}
	if m.known == nil || len(m.known) >= mostKnown {
		m.known = map[[sha256.Size]byte]accepted{}
	}
	m.known[digest] = accepted{who, time.Now()}
	return who, nil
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
