package workloads

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/rights"
)

// Only an admin of / can change an input of a task or a definition with access to its host. The leading master decides this for its
// own endpoints, for standbys, and for Marathon and Chronos.

// MayChange returns a *web.Refusal unless the sender of a request may change an input.
func (x *Index) MayChange(r *http.Request, kind, name string) error {
	changes := []exposure.Change{{Input: exposure.Input{Kind: kind, Name: name}}}
	switch {
	case access.Rights(r).Level("/") == rights.Admin || x.Access == nil:
		return nil
	case x.View.Leads():
		return x.checkInputs(r.Context(), changes, http.StatusForbidden)
	}
	if leader, found := x.Access.Grants.LeaderAsService(); found {
		return gateway.CheckInputs(r.Context(), leader, changes)
	}
	if !x.HasServices { // Without services, no group has apps or jobs.
		return nil
	}
	return uncheckedInput(changes[0].Input, errors.New("this master doesn't lead, and has no credential of a service for asking the leader"))
}

// CheckUnreservedSecret returns a *web.Refusal unless deployers may change a secret. The master must lead.
func (x *Index) CheckUnreservedSecret(ctx context.Context, name string) error {
	return x.CheckUnreserved(ctx, exposure.Secret, name)
}

// CheckUnreserved is like CheckUnreservedSecret for any kind of input.
func (x *Index) CheckUnreserved(ctx context.Context, kind, name string) error {
	return x.checkInputs(ctx, []exposure.Change{{Input: exposure.Input{Kind: kind, Name: name}}}, http.StatusForbidden)
}

// ServeInputs handles gateway.InputsPath.
func (x *Index) ServeInputs(w http.ResponseWriter, r *http.Request) {
	const largest = 16 << 20
	access.NoteChange(r, false)
	var request gateway.InputsRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, largest)).Decode(&request); err != nil {
		web.Refuse(http.StatusUnprocessableEntity, "Invalid request: "+err.Error()).Send(w)
	} else if refusal, is := errors.AsType[*web.Refusal](x.checkInputs(r.Context(), request.Changes, http.StatusConflict)); is {
		refusal.Send(w)
	} else {
		web.Value(w, http.StatusOK, struct{}{})
	}
}

// checkInputs returns a *web.Refusal with the given status if a change isn't allowed. The status is 503 if the master can't decide.
func (x *Index) checkInputs(ctx context.Context, changes []exposure.Change, status int) error {
	if x.View.CatchUp(ctx); !x.View.Self().GetRecovered() && len(changes) > 0 {
		return uncheckedInput(changes[0].Input, errors.New("the master is recovering"))
	}
	published := x.awaitReferences(ctx)
	workloads, unknown := x.workloads(ctx, published)
	changes = exposure.Added(changes, workloads)
	if err := exposure.Check(changes, workloads); err != nil {
		return web.Refuse(status, "Not authorized: "+err.Error())
	}
	for _, change := range changes {
		if at := slices.IndexFunc(published, func(one view.Published) bool { return isMissing(one) && mayExpose(one, change.Input) }); at >= 0 {
			unknown = missingError(published[at])
		}
		if unknown != nil {
			return uncheckedInput(change.Input, unknown)
		}
	}
	return nil
}

func uncheckedInput(input exposure.Input, cause error) error {
	return web.Unavailable(fmt.Sprintf("can't check whether a task with access to its host uses the %s: %v; try again later, "+
		"or ask an admin of / to make the change", input, cause))
}

// workloads returns the known definitions, and the active tasks with access to their hosts. unknown is the error of an original
// Marathon or Chronos whose definitions couldn't be read.
func (x *Index) workloads(ctx context.Context, published []view.Published) (all []exposure.Workload, unknown error) {
	for _, one := range published {
		if !isFormer(one) {
			all = append(all, workloadsOf(one)...)
		} else if x.Services.KindOf(one.Fact.Framework) != "" {
			defined, err := x.formerWorkloads(ctx, one.Fact.Framework)
			all, unknown = append(all, defined...), cmp.Or(unknown, err)
		}
	}
	frameworks, _ := x.View.Frameworks(nil)
	volumeNames := x.volumeNames()
	for _, f := range frameworks {
		all = append(all, withHostAccess(slices.Concat(f.Tasks, f.Unreachable), volumeNames)...)
	}
	return all, unknown
}
