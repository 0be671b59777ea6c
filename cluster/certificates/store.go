package certificates

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/secretstore"
)

// Names of secrets, which no definition or command can name.
const (
	accountSecret = ".acme/account"
	domainSecrets = ".acme/domain/"
)

// recordFormat is the number of the format of record. It stays the same for new fields that earlier versions can ignore.
const recordFormat = 1

// record is the secret of a domain.
type record struct {
	Format int `json:"format"`
	// Directory is the ACME server to which the other fields refer.
	Directory string `json:"directory"`
	// PEM contains the certificate chain and its key; empty: there is none.
	PEM string `json:"pem,omitempty"`
	// FormerDirectory is the ACME server that has issued PEM, if that isn't Directory.
	FormerDirectory string `json:"formerDirectory,omitempty"`
	// Order is set while a certificate may have been issued that isn't in PEM.
	Order   *pendingOrder `json:"order,omitempty"`
	Failure *failure      `json:"failure,omitempty"`
}

type pendingOrder struct {
	URL string `json:"url"`
	Key string `json:"key"` // PEM
	// Unchecked and Unanswered are the result of the check before the order; see failure.
	Unchecked  bool     `json:"unchecked,omitempty"`
	Unanswered []string `json:"unanswered,omitempty"`
}

// load returns the record of a domain, which is empty if there is none. After a change of the ACME server, it keeps only
// the certificate, unless that is from a staging server, which no client trusts.
func (a *Adapter) load(ctx context.Context, domain string) (*record, error) {
	stored, err := a.read(ctx, domain)
	switch {
	case errors.Is(err, secretstore.ErrNotFound):
		stored = &record{}
	case err != nil:
		return nil, fmt.Errorf("read the stored certificate: %w", err)
	case stored.Directory == a.Directory:
		return stored, nil
	}
	next, issuer := &record{Format: recordFormat, Directory: a.Directory}, cmp.Or(stored.FormerDirectory, stored.Directory)
	if issuer == a.Directory {
		next.PEM = stored.PEM
	} else if stored.PEM != "" && !isStaging(issuer) {
		next.PEM, next.FormerDirectory = stored.PEM, issuer
	}
	return next, nil
}

func isStaging(directory string) bool { return strings.Contains(directory, "staging") }

func (a *Adapter) read(ctx context.Context, domain string) (*record, error) {
	content, err := a.Store.Get(ctx, domainSecrets+domain)
	if err != nil {
		return nil, err
	}
	return parseRecord(content)
}

func parseRecord(content []byte) (*record, error) {
	stored := &record{}
	if json.Unmarshal(content, stored) != nil || stored.Format != recordFormat {
		return nil, errors.New("unknown format; it was written by a newer version")
	}
	return stored, nil
}

func (a *Adapter) save(ctx context.Context, domain string, stored *record) error {
	content, err := json.Marshal(stored)
	if err == nil {
		err = a.Store.Set(ctx, domainSecrets+domain, content)
	}
	if err != nil {
		return fmt.Errorf("store the state of the order: %w", err)
	}
	return nil
}

func newKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}

func parseKey(content []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(content)
	if block == nil {
		return nil, errors.New("the stored key is not PEM")
	}
	return x509.ParseECPrivateKey(block.Bytes)
}

const (
	sweepInterval = 24 * time.Hour
	// keptAfterExpiry is how long a record is kept after its certificate has expired or its order has failed.
	keptAfterExpiry = 30 * 24 * time.Hour
)

// sweep deletes the records of domains that are not used any more, at most once a day. Until then, an app that returns
// gets its certificate back without an order.
func (a *Adapter) sweep() {
	a.mu.Lock()
	due := time.Since(a.swept) >= sweepInterval
	if due {
		a.swept = time.Now()
	}
	a.mu.Unlock()
	if !due {
		return
	}
	names, err := a.Store.Names(a.term, domainSecrets)
	for _, name := range names {
		if stored, unread := a.read(a.term, strings.TrimPrefix(name, domainSecrets)); unread == nil && stored.isObsolete(time.Now()) {
			err = errors.Join(err, a.Store.Delete(a.term, name))
		}
	}
	if err != nil && a.term.Err() == nil {
		a.Log.Warn().Err(err).Msg("failed to delete expired certificates")
	}
}

func (r *record) isObsolete(now time.Time) bool {
	limit := now.Add(-keptAfterExpiry)
	return r.Order == nil && describe([]byte(r.PEM)).NotAfter.AsTime().Before(limit) && (r.Failure == nil || r.Failure.Time.Before(limit))
}
