package access

import (
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// ChangeReport is the response to a change of grants, and to the revocation of a token.
type ChangeReport struct {
	// Remaining is the result of HigherGrants for all changes.
	Remaining string `json:"remaining,omitempty"`
	Warning   string `json:"warning,omitempty"`
}

// HigherGrants describes the other grants that give a principal more than a changed one, in its group or in a subgroup. The result
// continues a sentence about the change.
func HigherGrants(all []Grant, changed Grant) (text string) {
	for _, grant := range all {
		switch {
		case grant.Principal != changed.Principal || grant.Group == changed.Group || grant.Level <= changed.Level:
		case appid.Inside(changed.Group, grant.Group):
			text += fmt.Sprintf("; it remains %s through its grant for %s", grant.Level, grant.Group)
		case appid.Inside(grant.Group, changed.Group):
			text += fmt.Sprintf("; it remains %s of %s", grant.Level, grant.Group)
		}
	}
	return text
}

// CreatedTokensWarning names the valid tokens that a revoked principal has created, because it may still know their secrets. The result is
// empty if there are none.
func CreatedTokensWarning(creator string, tokens []TokenInfo, now time.Time) string {
	var names []string
	for _, token := range tokens {
		if token.Creator == creator && (token.Expires == 0 || token.Expires > now.Unix()) {
			names = append(names, token.Name)
		}
	}
	if names == nil {
		return ""
	}
	return fmt.Sprintf("the tokens that %s has created stay valid: %s; see `troupe token list`, and end them with `troupe token revoke`",
		creator, strings.Join(names, ", "))
}
