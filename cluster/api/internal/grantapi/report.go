package grantapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// reportOf returns what a client shows after a change of grants, or after the revocation of a token. It omits what it can't read,
// because the change has succeeded.
func (s *Server) reportOf(r *http.Request, changes []access.Grant) (report access.ChangeReport) {
	grantees, _, _ := s.Store.List(r.Context())
	var all []access.Grant
	for _, grantee := range grantees {
		all = append(all, visibleGrants(access.Rights(r), grantee)...)
	}
	warnings := []string{s.Access.GrantWarning(r, changes)}
	for _, change := range changes {
		report.Remaining += access.HigherGrants(all, change)
		if change.Level == rights.None {
			warnings = append(warnings, access.CreatedTokensWarning(change.Principal, s.tokensOf(r, grantees), s.Now()))
		}
	}
	report.Warning = strings.Join(slices.Compact(slices.DeleteFunc(warnings, func(text string) bool { return text == "" })), "; ")
	return report
}

// tokensOf returns the tokens that the sender of a request administers.
func (s *Server) tokensOf(r *http.Request, grantees []*local.Grantee) []access.TokenInfo {
	who, tokens := access.Rights(r), []access.TokenInfo{}
	for _, one := range grantees {
		if token := one.Token; token != nil && access.Administers(who, access.Name(r), one) {
			_, name, _ := strings.Cut(one.Principal, ":")
			tokens = append(tokens, access.TokenInfo{
				Name: name, Grants: visibleGrants(who, one), Created: token.Created, Expires: token.Expires, Creator: token.Creator,
				Metrics: token.Metrics,
			})
		}
	}
	return tokens
}
