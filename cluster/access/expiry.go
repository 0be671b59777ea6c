package access

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
)

// expiredError refuses a token that has expired. Only a client with the token's secret gets it.
type expiredError string

func (e expiredError) Error() string { return string(e) }

// Is makes callers treat an expired token like a wrong secret, so that they don't retry.
func (expiredError) Is(target error) bool { return target == errUnproved }

func expiryOf(principal string, token *local.AccessToken) expiredError {
	return expiredError(fmt.Sprintf("the token %s expired at %s; ask an admin of its groups for a new one (`troupe token create`)",
		strings.TrimPrefix(principal, tokenPrefix), time.Unix(token.Expires, 0).UTC().Format("2006-01-02 15:04 MST")))
}

// RefuseExpired sends status 401 with the reason, and returns true, if the client has sent an expired token.
func (p Principal) RefuseExpired(w http.ResponseWriter) bool {
	if p.expired != "" {
		setCode(w, calls.CodeTokenExpired)
		respond(w, http.StatusUnauthorized, p.expired.Error())
	}
	return p.expired != ""
}

// usePeriod is the time before a token's expiry in which a request marks the token as in use. The warning begins two weeks before the
// expiry. usePeriod begins a month earlier, so that the token of a monthly job is reported in time.
const usePeriod = 45 * 24 * time.Hour

// noteUse stores that a token is in use. It writes once for each token, in the background.
func (s *Store) noteUse(principal string, token *local.AccessToken) {
	if token.InUse || token.Expires == 0 || time.Until(time.Unix(token.Expires, 0)) > usePeriod {
		return
	}
	if _, pending := s.notedTokens.LoadOrStore(token, true); pending {
		return
	}
	go func() {
		defer s.notedTokens.Delete(token)
		// After an error, the next request with the token repeats the write.
		_ = s.update(context.Background(), false, func(grantees map[string]*local.Grantee) error {
			if current := proto.CloneOf(grantees[principal]); slices.Equal(current.GetToken().GetDigest(), token.Digest) {
				current.Token.InUse, grantees[principal] = true, current
			}
			return nil
		})
	}()
}
