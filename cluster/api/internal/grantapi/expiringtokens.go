package grantapi

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/internal/lookup"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// tokenWarningTime is how long before its expiry a token in use is a problem.
const tokenWarningTime = 14 * 24 * time.Hour

// ExpiringTokens finds the tokens in use that expire soon.
func (s *Server) ExpiringTokens(ctx context.Context) (found []*trouble.Trouble, err error) {
	if s.Store == nil || !s.View.Self().GetRecovered() {
		return nil, lookup.ErrSkipped
	}
	grantees, _, err := s.Store.List(ctx)
	for _, grantee := range grantees {
		found = append(found, tokenTroubles(grantee, s.Now())...)
	}
	return found, err
}

// tokenTroubles returns a problem for each group of a token, so that the receivers of each group are notified. The problems last until
// the token is revoked. They warn of the expiry, so the expiry must not resolve them.
func tokenTroubles(grantee *local.Grantee, now time.Time) (found []*trouble.Trouble) {
	token := grantee.Token
	expires := time.Unix(token.GetExpires(), 0)
	since := expires.Add(-tokenWarningTime)
	if !token.GetInUse() || now.Before(since) {
		return nil
	}
	_, name, _ := strings.Cut(grantee.Principal, ":")
	state := "is in use, and expires at %s"
	if !now.Before(expires) {
		state = "expired at %s, so its clients are refused"
	}
	state = fmt.Sprintf(state, expires.UTC().Format("2006-01-02 15:04 MST"))
	for _, grant := range grantee.Grants {
		found = append(found, &trouble.Trouble{
			Kind: "token_expiring", Since: float64(max(since.Unix(), token.Created)),
			Key: "token " + name + " " + grant.Group + ": ", Group: grant.Group, Affected: []string{"token " + name}, AffectedCount: 1,
			Step: reason.Do(reason.ListTokens),
			Text: fmt.Sprintf("the token %s for %s %s; give its clients a new token, then use `troupe token revoke %[1]s`", name, grant.Group, state),
		})
	}
	return found
}
