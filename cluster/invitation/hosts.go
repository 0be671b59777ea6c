package invitation

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/messages/durable"
)

// Hosts knows the credentials of all hosts that have joined. Their secrets are derived from the authority's key, so that
// every master with this key accepts them without having been told.
type Hosts struct {
	key     []byte
	revoked *reload.Value[map[string]int64]
}

// Each host has two principals: one for root and the group troupe, and one for all other users, who may only read. The
// domain distinguishes them from users of an identity provider, whose principals are often email addresses.
const (
	changer = "root@"
	reader  = "reader@"
	domain  = ".troupe"
)

// Hosts reads the key and the revoked hosts. A changed list is read again.
func (d Directory) Hosts(log zerolog.Logger) (*Hosts, error) {
	authority, err := OpenAuthority(string(d))
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(authority.key)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("credentials of hosts"))
	revoked, err := reload.New(log, d.readRevoked, d.revokedFile())
	return &Hosts{mac.Sum(nil), revoked}, err
}

// Secret returns the secret of a host's principal, and whether it may only read. The secret is empty for other
// principals.
func (h *Hosts) Secret(principal string) (secret string, readOnly bool) {
	name, isHost := strings.CutSuffix(principal, domain)
	name, isReader := strings.CutPrefix(name, reader)
	name, isChanger := strings.CutPrefix(name, changer)
	if !isHost || isReader == isChanger || name == "" {
		return "", false
	}
	mac := hmac.New(sha256.New, h.key)
	fmt.Fprintf(mac, "%d %s", h.revoked.Now()[name], principal) // A revocation changes the secret.
	return hex.EncodeToString(mac.Sum(nil)[:20]), isReader
}

// derive returns a value that only the holders of the authority's key know. Its purpose must not begin with a digit,
// unlike the input for secrets.
func (h *Hosts) derive(purpose string) string {
	return hex.EncodeToString(proofOf(string(h.key), purpose))
}

// authorization returns the header with which masters authenticate to each other's Server. Their shared credential
// wouldn't do, because agents receive it with the requests of tools.
func (h *Hosts) authorization() string { return "Bearer " + h.derive("list of hosts") }

// authorityID identifies the authority's key without revealing it.
func (h *Hosts) authorityID() string { return h.derive("authority")[:16] }

// proofOf shows that its sender knows a secret, without revealing it to a master of another cluster.
func proofOf(secret, challenge string) []byte {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(challenge))
	return mac.Sum(nil)
}

// IsHost reports whether a principal is that with which a host makes changes.
func IsHost(principal string) bool {
	return strings.HasPrefix(principal, changer) && strings.HasSuffix(principal, domain)
}

// Credentials returns the content of the files with the two credentials of a host.
func (h *Hosts) Credentials(name string) (changes, reads []byte) {
	line := func(principal string) []byte {
		secret, _ := h.Secret(principal)
		return []byte(principal + " " + secret + "\n")
	}
	return line(changer + name + domain), line(reader + name + domain)
}

// IsRevoked reports whether the certificate was issued to a host before its access was revoked.
func (h *Hosts) IsRevoked(certificate *x509.Certificate) bool {
	at := h.revoked.Now()[HolderOf(certificate)]
	return at > 0 && Issued(certificate).Unix() <= at
}

func (d Directory) revokedFile() string { return filepath.Join(string(d), "revoked") }

// readRevoked returns the revoked hosts, with the time in seconds.
func (d Directory) readRevoked() (map[string]int64, error) {
	all := map[string]int64{}
	err := read(d.revokedFile(), &all)
	return all, err
}

// read reads a value in JSON; a missing file leaves it unchanged.
func read(path string, value any) error {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(content, value)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// write atomically replaces a file with a value in JSON.
func write(path string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, content, 0o600)
}

// AddRevoked adds hosts that were revoked at another master.
func (d Directory) AddRevoked(hosts map[string]int64) error {
	known, err := d.readRevoked()
	if err != nil {
		return err
	}
	before := maps.Clone(known)
	for name, at := range hosts {
		known[name] = max(known[name], at)
	}
	if maps.Equal(before, known) {
		return nil
	}
	if err := write(d.revokedFile(), known); err != nil {
		return err
	}
	return d.removeInvitations()
}
