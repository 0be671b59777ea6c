package registrar

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

const (
	prefixGrantee = "grantee/" // <principal>: local.Grantee
	// keyGrants contains grantsFormat from the first grant on. It is never deleted, so principals stay limited, and
	// versions that don't know grants can't lead.
	keyGrants    = "grants"
	grantsFormat = "1"
)

func checkGrantsFormat(value []byte) error {
	if string(value) != grantsFormat {
		return fmt.Errorf("has format %q, but this version supports format %q: run the version that wrote it, or a newer one", value, grantsFormat)
	}
	return nil
}

func setGrantees(o *overlay, op *local.SetGrantees) bool {
	o.put(keyGrants, []byte(grantsFormat))
	for _, grantee := range op.Grantees {
		o.putMessage(prefixGrantee+grantee.Principal, grantee)
	}
	for _, principal := range op.Removed {
		remove(o, prefixGrantee+principal)
	}
	return true
}

func (r *Registrar) listGrantees(ctx actors.Context) {
	listed := &local.GranteesListed{Error: r.failure}
	if _, listed.Enforced = r.entries[keyGrants]; r.failure == "" && listed.Enforced {
		listed = Grantees(local.SortedEntries(r.entries))
	}
	ctx.Reply(listed)
}

// Grantees returns the grants and tokens in the entries of a registry. It skips damaged entries, which Check reports.
func Grantees(entries []*local.Entry) *local.GranteesListed {
	listed := &local.GranteesListed{}
	for _, entry := range entries {
		listed.Enforced = listed.Enforced || entry.Key == keyGrants
		if strings.HasPrefix(entry.Key, prefixGrantee) {
			_ = decodeInto(&listed.Grantees, &local.Grantee{}, entry.Value)
		}
	}
	return listed
}
