package recovery

import (
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/local"
)

// WithoutRevoked returns the entries of a backup without the tokens and grants that were revoked since.
func WithoutRevoked(entries []*local.Entry, revocations access.Revocations) []*local.Entry {
	_ = each(&entries, keyGrantee, func(grantee *local.Grantee) bool { // The restore reports a damaged backup.
		rest := revocations.Apply(grantee)
		grantee.Grants, grantee.ChangedNanos = rest.GetGrants(), rest.GetChangedNanos()
		return rest != nil
	})
	return entries
}
