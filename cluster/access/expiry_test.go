package access_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/rights"
)

const day = 24 * time.Hour

// token returns the proof of a new token.
func (l *leader) token(name string, validity time.Duration) (proof string) {
	serve(l.Guard, basic("ops"), "/tokens", func(_ http.ResponseWriter, r *http.Request) {
		created, err := l.CreateToken(r, l.store, name, []access.Grant{{Level: rights.Viewer, Group: "/shop"}}, validity)
		if err != nil {
			l.t.Fatal(err)
		}
		proof = "Bearer " + created.Secret
	})
	return proof
}

// Only the holder of a token learns that it has expired.
func TestExpiredToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, "")
		proof := l.token("ci", day)
		guess := &http.Request{Header: http.Header{}}
		guess.SetBasicAuth("token:ci", "troupe_guess")
		hosttest.Advance(day)
		for proof, want := range map[string]string{proof: "the token ci expired at 2000-01-02 00:00 UTC", guess.Header.Get("Authorization"): "401 Unauthorized."} {
			if w := serve(l.Guard, proof, "/state", nil); w.Code != http.StatusUnauthorized || !strings.HasPrefix(w.Body.String(), want) {
				t.Errorf("got %d %s, want %s", w.Code, w.Body, want)
			}
		}
	})
}

func TestTokensInUse(t *testing.T) {
	for name, c := range map[string]struct {
		validity, usedAfter time.Duration
		want                bool
	}{
		"only at its creation": {validity: 90 * day},
		"monthly":              {validity: 90 * day, usedAfter: 46 * day, want: true},
		"short":                {validity: 13 * day, want: true},
		"after its expiry":     {validity: day, usedAfter: 2 * day, want: true},
		"without an expiry":    {},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t, "")
			proof := l.token("ci", c.validity)
			l.token("unused", c.validity)
			hosttest.Advance(c.usedAfter)
			status(l.Guard, proof, "/state")
			synctest.Wait()
			if all, _, _ := l.store.List(t.Context()); len(all) != 2 || all[0].Token.InUse != c.want || all[1].Token.InUse {
				t.Errorf("%s: got %v", name, all)
			}
		})
	}
}
