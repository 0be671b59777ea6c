package workloads

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
)

// CheckUnusedSecret returns a *web.Refusal if a stored definition needs a secret, or may need it. A connected framework withdraws a
// reference shortly after it has removed the definition, so the check waits for that.
func (x *Index) CheckUnusedSecret(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, publicationWait)
	defer cancel()
	for {
		all := x.View.References()
		at := slices.IndexFunc(all, func(one view.Published) bool { return mayNeedSecret(one, name) })
		switch {
		case at < 0:
			return nil
		case all[at].Fact.Connected && sleep.For(ctx, 20*time.Millisecond):
		case isMissing(all[at]):
			return web.Refuse(http.StatusConflict, fmt.Sprintf("the secret %s may be in use: %v", name, missingError(all[at])))
		default:
			return web.Refuse(http.StatusConflict, fmt.Sprintf("the secret %s is used by a definition of framework %s; remove it there first",
				name, text.FirstLine(all[at].Fact.Framework.GetName())))
		}
	}
}

func mayNeedSecret(one view.Published, name string) bool {
	if group := secrets.FrameworkGroup(one.Fact.Framework); isMissing(one) && (group == "" || rights.Share{Group: secrets.Owner(name)}.Contains(group)) {
		return true
	}
	return slices.ContainsFunc(one.Groups, func(group *references.Group) bool {
		return slices.ContainsFunc(group.Definitions, func(d *references.Definition) bool { return slices.Contains(d.Secrets, name) })
	})
}
