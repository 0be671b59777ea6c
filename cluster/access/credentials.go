package access

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/rs/zerolog"
	"github.com/xdg-go/scram"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/messages/text"
)

// Credential is a principal with its secret.
type Credential struct {
	Principal string `json:"principal"`
	Secret    string `json:"secret"`
}

// String returns only the principal, so that printing a credential doesn't reveal its secret.
func (c Credential) String() string { return c.Principal }

// GoString does the same for %#v.
func (c Credential) GoString() string { return c.Principal }

// ReadCredentials reads the credentials that a daemon accepts: {"credentials": [{"principal": …, "secret": …}, …]}, or
// a principal and its secret on each line. A changed file is read again. Errors don't contain any content of the file.
func ReadCredentials(path string, log zerolog.Logger) (*Credentials, error) {
	c := &Credentials{salt: random()}
	path = strings.TrimPrefix(path, "file://")
	file, err := reload.New(log, func() (map[string]*known, error) {
		content, err := readSecretFile(path, log)
		if err != nil {
			return nil, err
		}
		list, err := parseCredentials(content)
		if slices.ContainsFunc(list, func(one Credential) bool { return IsToken(one.Principal) }) {
			err = errors.New("a principal begins with " + tokenPrefix + "; the masters store tokens themselves")
		}
		if err != nil {
			return nil, fmt.Errorf("credentials in %s: %w", path, err)
		}
		return c.know(list), nil
	}, path)
	if err != nil {
		return nil, err
	}
	c.table = file.Now
	return c, nil
}

// ReadCredential reads a file with one credential: {"principal": …, "secret": …}, or both on one line.
func ReadCredential(path string, log zerolog.Logger) (*Credential, error) {
	content, err := readSecretFile(path, log)
	if err != nil {
		return nil, err
	}
	var one Credential
	if strings.HasPrefix(text.Trim(content), "{") {
		err = unmarshal(content, &one)
		if err == nil {
			err = one.check()
		}
	} else {
		var lines []Credential
		if lines, err = parseLines(content); err == nil && len(lines) != 1 {
			err = fmt.Errorf("found %d credentials, expected exactly one: that of this node", len(lines))
		}
		if err == nil {
			one = lines[0]
		}
	}
	if err != nil {
		return nil, fmt.Errorf("credential in %s: %w", path, err)
	}
	return &one, nil
}

// readSecretFile reads a file, and logs a warning if other users can read it.
func readSecretFile(path string, log zerolog.Logger) (string, error) {
	path = strings.TrimPrefix(path, "file://")
	content, err := text.ReadFile(path)
	if err != nil {
		return "", WithoutSecret(err)
	}
	warnOfRights(path, log)
	if text.Trim(content) == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return content, nil
}

// WithoutSecret removes the path from an error if it doesn't look like a path, because it may be the secret itself.
func WithoutSecret(err error) error {
	var at *fs.PathError
	if !errors.As(err, &at) || strings.HasPrefix(at.Path, "/") || strings.HasPrefix(at.Path, ".") {
		return err
	}
	return fmt.Errorf("expected the path of a file, not its content: %w", at.Err)
}

// warnedFiles contains the paths for which warnOfRights has logged a warning.
var warnedFiles sync.Map

// warnOfRights logs a warning if users outside of the group of the file can read it. A process reads its credential for
// several connections, but warns only once.
func warnOfRights(path string, log zerolog.Logger) {
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&0o037 == 0 {
		warnedFiles.Delete(path)
		return
	}
	if warning := log.Warn(); warning.Enabled() {
		if _, isRepeated := warnedFiles.LoadOrStore(path, true); !isRepeated {
			warning.Str("file", path).Stringer("mode", info.Mode().Perm()).Msg("credential file is accessible to other users; restrict it with chmod 600")
		}
	}
}

func parseCredentials(content string) ([]Credential, error) {
	if !strings.HasPrefix(text.Trim(content), "{") {
		return parseLines(content)
	}
	var all struct{ Credentials []Credential }
	if err := unmarshal(content, &all); err != nil {
		return nil, err
	}
	if len(all.Credentials) == 0 {
		return nil, errors.New(`no credentials found; expected {"credentials": [{"principal": "…", "secret": "…"}]}`)
	}
	for i, one := range all.Credentials {
		if err := one.check(); err != nil {
			return nil, fmt.Errorf("credentials[%d]: %w", i, err)
		}
	}
	return all.Credentials, nil
}

func (c Credential) check() error {
	switch {
	case c.Principal == "":
		return errors.New(`"principal" is missing`)
	case c.Principal != text.Trim(c.Principal):
		return errors.New(`"principal" has leading or trailing blanks`)
	case c.Secret == "":
		return errors.New(`"secret" is missing`)
	case strings.Contains(strings.TrimPrefix(c.Principal, tokenPrefix), ":"):
		return errors.New(`"principal" contains a colon, which HTTP authentication does not allow`)
	}
	return nil
}

// unmarshal parses JSON. Its errors contain the line of a mistake, but no content.
func unmarshal(content string, into any) error {
	err := json.Unmarshal([]byte(content), into)
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		return fmt.Errorf("line %d: invalid JSON", lineOf(content, syntax.Offset))
	}
	if kind, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		return fmt.Errorf("line %d: %q has the wrong type; principal and secret must be strings", lineOf(content, kind.Offset), kind.Field)
	}
	return err
}

func lineOf(content string, offset int64) int {
	return 1 + strings.Count(content[:min(int(offset), len(content))], "\n")
}

// ParsePrincipals returns the principals in the content of a file for ReadCredentials.
func ParsePrincipals(content string) (names []string, err error) {
	list, err := parseCredentials(content)
	for _, one := range list {
		names = append(names, one.Principal)
	}
	return names, err
}

// parseLines parses the older text format.
func parseLines(content string) (list []Credential, err error) {
	number := 0
	for line := range strings.Lines(content) {
		number++
		words := strings.Fields(line)
		switch {
		case len(words) == 0:
			continue
		case len(words) != 2:
			return nil, fmt.Errorf("line %d has %d words, expected two: a principal and its secret", number, len(words))
		}
		one := Credential{words[0], words[1]}
		if err := one.check(); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		list = append(list, one)
	}
	return list, nil
}

// Credentials contains the credentials that a daemon accepts.
type Credentials struct {
	// salt is random for each process. Digests for comparisons and responses depend on it, so they never reveal a
	// secret.
	salt []byte
	// table is called for each lookup, because the file can change.
	table  func() map[string]*known
	others []func(principal string) (secret string, readOnly bool)
}

// Add adds a function that returns the secrets of principals that are not in the file, and whether they may only read.
// The secret is empty for unknown principals. Call it before the first request.
func (c *Credentials) Add(secretOf func(principal string) (secret string, readOnly bool)) {
	c.others = append(c.others, secretOf)
}

// AddReaders adds principals that may only read.
func (c *Credentials) AddReaders(readers *Credentials) {
	c.Add(func(principal string) (string, bool) {
		if one := readers.find(principal); one != nil {
			return string(one.secret), true
		}
		return "", true
	})
}

// Principals returns the sorted principals of the file.
func (c *Credentials) Principals() []string {
	if c == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(c.table()))
}

// isAdded reports whether a principal is that of a host or a reader, which are not in the file.
func (c *Credentials) isAdded(principal string) bool {
	return c != nil && c.table()[principal] == nil && slices.ContainsFunc(c.others, func(secretOf func(string) (string, bool)) bool {
		secret, _ := secretOf(principal)
		return secret != ""
	})
}

// find returns nil for unknown principals.
func (c *Credentials) find(principal string) *known {
	if c == nil {
		return nil
	}
	if one := c.table()[principal]; one != nil {
		return one
	}
	if secret, readOnly := c.lookUp(principal); secret != nil {
		return &known{c.digest(string(secret)), newSCRAM(Credential{principal, string(secret)}), secret, readOnly}
	}
	return nil
}

// lookUp is like find, but derives nothing from the secret.
func (c *Credentials) lookUp(principal string) (secret []byte, readOnly bool) {
	if c == nil {
		return nil, false
	}
	if one := c.table()[principal]; one != nil {
		return one.secret, one.readOnly
	}
	for _, secretOf := range c.others {
		if secret, readOnly := secretOf(principal); secret != "" {
			return []byte(secret), readOnly
		}
	}
	return nil, false
}

type known struct {
	digest [sha256.Size]byte // of the secret
	scram  *scram.Client     // derives the keys at their first use, which takes a millisecond
	secret []byte            // CRAM-MD5 needs the secret itself
	// readOnly principals can't authenticate nodes.
	readOnly bool
}

// NewCredentials returns Credentials with the list. If a principal occurs several times, its last credential applies,
// as in Mesos.
func NewCredentials(list ...Credential) *Credentials {
	c := &Credentials{salt: random()}
	table := c.know(list)
	c.table = func() map[string]*known { return table }
	return c
}

func (c *Credentials) know(list []Credential) map[string]*known {
	table := make(map[string]*known, len(list))
	for _, one := range list {
		table[one.Principal] = &known{c.digest(one.Secret), newSCRAM(one), []byte(one.Secret), false}
	}
	return table
}

func random() []byte {
	b := make([]byte, sha256.Size)
	rand.Read(b) // never fails
	return b
}

func (c *Credentials) digest(text string) [sha256.Size]byte {
	return [sha256.Size]byte(authCode(sha256.New, c.salt, text))
}

// authCode returns the HMAC of a text.
func authCode(hash func() hash.Hash, key []byte, text string) []byte {
	mac := hmac.New(hash, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// Check reports whether the secret is that of the principal. Its duration reveals neither secrets nor the existence of
// the principal.
func (c *Credentials) Check(principal, secret string) bool {
	return !c.verify(principal, secret).IsZero()
}

func (c *Credentials) verify(principal, secret string) Principal {
	given, want := c.digest(secret), [sha256.Size]byte{}
	one := c.find(principal)
	if one != nil {
		want = one.digest
	}
	if subtle.ConstantTimeCompare(given[:], want[:]) != 1 || one == nil {
		return Principal{}
	}
	return Principal{Name: principal, ReadOnly: one.readOnly}
}

// secret returns the secret of a principal; nil: it has none.
func (c *Credentials) secret(principal string) []byte {
	secret, _ := c.lookUp(principal)
	return secret
}

func (c *Credentials) isReader(principal string) bool {
	one := c.find(principal)
	return one != nil && one.readOnly
}

var (
	errNoProof  = errors.New("request has no Authorization header for this scheme")
	errUnproved = errors.New("unknown principal or wrong secret")
)

// Basic implements HTTP basic authentication with the principal and secret of a credential.
type Basic struct{ Credentials *Credentials }

// Authenticate implements Authenticator.
func (b Basic) Authenticate(r *http.Request) (Principal, error) {
	name, secret, given := r.BasicAuth()
	if !given {
		return Principal{}, errNoProof
	}
	who := b.Credentials.verify(name, secret)
	if who.IsZero() {
		return who, errUnproved
	}
	return who, nil
}

// Challenge implements Authenticator.
func (Basic) Challenge(realm string, _ error) string { return `Basic realm="` + realm + `"` }

// ProvesByMD5 verifies the response to a CRAM-MD5 challenge (RFC 2195), the only method that libprocess peers support.
// The response consists of a principal, a space, and the keyed digest of the challenge. It returns the zero Principal
// if the response is invalid.
func (c *Credentials) ProvesByMD5(challenge, answer string) Principal {
	blank := strings.LastIndexByte(answer, ' ')
	if blank < 0 {
		return Principal{}
	}
	name, secret := answer[:blank], random()
	one := c.find(name)
	isKnown := one != nil && !one.readOnly
	if isKnown {
		secret = one.secret
	}
	if !hmac.Equal([]byte(keyedMD5(secret, challenge)), []byte(answer[blank+1:])) || !isKnown {
		return Principal{}
	}
	return Principal{Name: name}
}

// AnswerByMD5 returns the response to a challenge, for masters that support only CRAM-MD5.
func (p *Prover) AnswerByMD5(challenge string) string {
	own := p.own()
	return own.Principal + " " + keyedMD5([]byte(own.Secret), challenge)
}

func keyedMD5(secret []byte, challenge string) string {
	return hex.EncodeToString(authCode(md5.New, secret, challenge))
}
