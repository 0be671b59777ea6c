// Package workloads finds what the tasks and the stored definitions of all frameworks use. It reports the pushed images that must
// stay, and protects the inputs of workloads with access to their hosts.
//
// Frameworks publish their definitions as references. Only the original Marathon and Chronos are asked for them (formerservices.go).
package workloads

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/services"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/text"
)

// Index finds the workloads in a view. It implements imagestore.Users.
type Index struct {
	View     *view.OfMaster
	Access   *access.Guard
	Services *services.Directory
	// HasServices means that the master has --service_principals.
	HasServices bool

	former formerServices
}

// publicationWait is how long a request waits for a service that has just subscribed.
const publicationWait = 3 * time.Second

// awaitReferences returns the registered frameworks with their references. It waits briefly for connected services that haven't
// published theirs yet.
func (x *Index) awaitReferences(ctx context.Context) []view.Published {
	ctx, cancel := context.WithTimeout(ctx, publicationWait)
	defer cancel()
	for {
		all := x.View.References()
		if !slices.ContainsFunc(all, func(one view.Published) bool {
			return isMissing(one) && one.Fact.Connected && one.Fact.ReferencesRejection == "" && x.Services.KindOf(one.Fact.Framework) != ""
		}) || !sleep.For(ctx, 20*time.Millisecond) {
			return all
		}
	}
}

func isMissing(one view.Published) bool { return one.Fact.References == references.State_MISSING }

func missingError(one view.Published) error {
	return fmt.Errorf("the references of framework %s are unknown; see `troupe trouble`", text.FirstLine(one.Fact.Framework.GetName()))
}

func workloadsOf(one view.Published) (all []exposure.Workload) {
	for _, group := range one.Groups {
		for _, definition := range group.Definitions {
			all = append(all, exposure.OfDefinition(group.Name, definition))
		}
	}
	return all
}

// mayExpose reports whether a framework could have a definition with access to its host that uses an input.
func mayExpose(one view.Published, input exposure.Input) bool {
	group := secrets.FrameworkGroup(one.Fact.Framework)
	return group == "" || !secrets.IsConfined(one.Fact.Framework.Labels) && rights.Share{Group: input.Group()}.Contains(group)
}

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
