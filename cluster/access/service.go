package access

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/rights"
)

// Service is a framework with an API, such as Marathon. Clients reach it at its own port and through the masters.
type Service struct {
	// Name and Principal are those of the framework. ACLs refer to them.
	Name, Principal string
}

// ReadOnlyHeader marks a request that a master forwards for a user who may not make changes. It needs no signature,
// because it only removes permissions.
const ReadOnlyHeader = "Troupe-Read-Only"

// plans are the paths of services at which a POST changes nothing.
var plans = []string{"v2/plan", "v1/scheduler/plan", "scheduler/plan"}

// Admit decides a request for a path of a service's API. It is the only decision for masters and services, so that a
// request has the same result at every port. Call it behind Protect.
//
// The principal of the returned request is ReadOnly unless it may change the service. The request is canceled if the
// principal loses a permission, which ends event streams. Call done after the response.
func (g *Guard) Admit(r *http.Request, to Service, path string) (admitted *http.Request, done func(), err error) {
	if decided, err := g.admitToRoutes(r, to, path); decided {
		return r, func() {}, err
	}
	who := Of(r)
	who.ReadOnly = who.ReadOnly || r.Header.Get(ReadOnlyHeader) != ""
	noRead, noChange := g.decide(who, to)
	if noRead != nil {
		return nil, nil, noRead
	}
	if noChange != nil && !onlyReads(r.Method, path) {
		return nil, nil, noChange
	}
	who.ReadOnly = noChange != nil
	ctx, cancel := context.WithCancel(With(r.Context(), who))
	admitted = r.WithContext(ctx)
	watcher := time.AfterFunc(recheckInterval, func() { g.watch(admitted, to, cancel) })
	return admitted, func() { watcher.Stop(); cancel() }, nil
}

// decide returns the reasons why a principal may not read from a service and may not change it; nil: it may.
func (g *Guard) decide(who Principal, to Service) (noRead, noChange error) {
	set := rightsOf(g.authorizer(), who, []rights.Action{rights.GetEndpoint, rights.RunTask, rights.TeardownFramework})
	if err := set.CheckService(to.Name); err != nil {
		return err, err
	}
	if who.ReadOnly {
		return nil, errors.New("Not Authorized to perform this action: " + who.Name + " may only read")
	}
	return nil, set.CheckControl(to.Principal)
}

func onlyReads(method, path string) bool {
	path = strings.Join(strings.FieldsFunc(path, func(c rune) bool { return c == '/' }), "/")
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodPost && slices.Contains(plans, path)
}

// watch cancels an admitted request when its principal has lost a permission.
func (g *Guard) watch(r *http.Request, to Service, cancel func()) {
	defer cancel()
	ticker := time.NewTicker(recheckInterval)
	defer ticker.Stop()
	for admitted := Of(r); ; {
		who := admitted
		if who.masters != nil {
			var err error
			if who, err = who.masters.Authenticate(r); err != nil {
				return
			}
		}
		if noRead, noChange := g.decide(who, to); noRead != nil || noChange != nil && !admitted.ReadOnly {
			return
		}
		select {
		case <-ticker.C:
		case <-r.Context().Done():
			return
		}
	}
}
