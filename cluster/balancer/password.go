package balancer

import (
	"context"
	"crypto/sha256"
	"hash/maphash"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/internal/htpasswd"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/durable"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// users is the content of a secret with passwords.
type users struct {
	content string
	hashes  map[string]string // by user; empty: the secret is missing or invalid
	// verified contains a digest of each user's last correct password, so that only the first request is slow.
	verified sync.Map
}

func parseUsers(content []byte) *users {
	hashes, _ := htpasswd.Parse(content) // Without hashes, all requests are denied.
	return &users{content: string(content), hashes: hashes}
}

// users returns nil if the secret hasn't been fetched.
func (f *Feed) users(secret string) *users {
	found, _ := f.passwords.Load(secret)
	u, _ := found.(*users)
	return u
}

func (s *snapshot) secrets() map[string]bool {
	names := map[string]bool{}
	for _, route := range s.routes {
		for _, domain := range route.ExtendedDomains {
			if domain.Password != "" && !domain.Denied {
				names[domain.Password] = true
			}
		}
	}
	return names
}

// reportPasswords lists the secrets because of which requests are denied.
func (f *Feed) reportPasswords(to *pb.FetchRoutes) {
	for secret := range f.current.Load().secrets() {
		if u := f.users(secret); u == nil {
			to.LackingPasswords = append(to.LackingPasswords, secret)
		} else if len(u.hashes) == 0 {
			to.UnusablePasswords = append(to.UnusablePasswords, secret)
		}
	}
}

func (f *Feed) passwordPath(secret string) string {
	return filepath.Join(f.Dir, "passwords", url.PathEscape(secret))
}

const passwordReload = 5 * time.Second

// keepPasswords fetches the secrets with passwords until ctx ends. While Marathon is unavailable, the last ones stay valid.
func (f *Feed) keepPasswords(ctx context.Context, wakeup <-chan struct{}) {
	reload := time.NewTicker(passwordReload)
	defer reload.Stop()
	for {
		all := false
		select {
		case <-wakeup:
		case <-reload.C:
			all = true
		case <-ctx.Done():
			return
		}
		wanted := f.current.Load().secrets()
		for secret := range f.passwords.Range {
			if !wanted[secret.(string)] {
				f.passwords.Delete(secret)
				os.Remove(f.passwordPath(secret.(string)))
			}
		}
		for secret := range wanted {
			if all || f.users(secret) == nil {
				f.fetchPasswords(ctx, secret)
			}
		}
	}
}

func (f *Feed) fetchPasswords(ctx context.Context, secret string) {
	content, err := f.get(ctx, "/v2/routes/passwords?"+url.Values{"secret": {secret}}.Encode(), certificateTimeout)
	unusable := rest.StatusOf(err) == http.StatusUnprocessableEntity
	if f.passwordsFail.Store(err != nil && !unusable); unusable {
		content = nil
	} else if err != nil {
		if f.users(secret) == nil && ctx.Err() == nil {
			f.Log.Warn().Str("secret", secret).Err(err).Msg("failed to fetch passwords; denying requests and retrying")
		}
		return
	}
	if former := f.users(secret); former != nil && former.content == string(content) {
		return
	}
	if f.passwords.Store(secret, parseUsers(content)); err != nil {
		f.Log.Warn().Str("secret", secret).Err(err).Msg("unusable passwords; denying requests")
	}
	f.reportNow()
	if err := (durable.File{Path: f.passwordPath(secret), Mode: 0o600, FolderMode: 0o700}).Write(content); err != nil {
		os.Remove(f.passwordPath(secret)) // It has outdated passwords.
		f.Log.Error().Err(err).Msg("failed to save passwords; after a restart, the balancer needs Marathon")
	}
}

// verifier checks one password at a time, and pauses after a wrong one, so wrong ones use at most half a processor. Each
// client first passes a queue that it shares with few others, so many requests of one client don't delay the rest.
type verifier struct {
	seed   maphash.Seed
	queues [256]chan struct{}
	turn   chan struct{}
}

const verifyTimeout = 10 * time.Second

func newVerifier() *verifier {
	v := &verifier{seed: maphash.MakeSeed(), turn: make(chan struct{}, 1)}
	for n := range v.queues {
		v.queues[n] = make(chan struct{}, 1)
	}
	return v
}

// verify returns the status with which to refuse a request; 0: its password is correct. Without mayWait, it
// refuses passwords that haven't been verified before.
func (v *verifier) verify(r *http.Request, share netip.Addr, u *users, mayWait bool) (status int) {
	user, password, _ := r.BasicAuth()
	hash, known := u.hashes[user]
	if !known {
		return http.StatusUnauthorized
	}
	digest := sha256.Sum256([]byte(hash + password))
	isVerified := func() bool { last, _ := u.verified.Load(user); return last == digest }
	if isVerified() {
		return 0
	} else if !mayWait {
		return http.StatusUnauthorized
	}
	ctx, cancel := context.WithTimeout(r.Context(), verifyTimeout)
	defer cancel()
	for _, queue := range []chan struct{}{v.queues[maphash.Comparable(v.seed, share)%uint64(len(v.queues))], v.turn} {
		select {
		case queue <- struct{}{}:
			defer func() { <-queue }()
		case <-ctx.Done():
			return http.StatusTooManyRequests
		}
	}
	began := time.Now()
	if isVerified() || htpasswd.Matches(hash, password) {
		u.verified.Store(user, digest)
		return 0
	}
	time.Sleep(time.Since(began))
	return http.StatusUnauthorized
}
