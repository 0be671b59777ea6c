package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
	// Groups means that the service checks the caller's levels in groups for the requested path. Otherwise, only the level
	// in / counts.
	Groups bool
}

// ReadOnlyHeader marks a request that a master forwards for a user who may not make changes. It needs no signature,
// because it only removes permissions.
const ReadOnlyHeader = "Troupe-Read-Only"

// plans are the paths of services at which a POST changes nothing.
var plans = []string{"v2/plan", "v1/scheduler/plan", "scheduler/plan"}

// grantsHeader contains the levels of a limited user in a request that a master forwards, as JSON. Like ReadOnlyHeader,
// it only removes permissions.
const grantsHeader = "Troupe-Grants"

// longestGrants keeps requests within the 64 KB that services accept for headers.
const longestGrants = 48 << 10

// Admit decides a request for a path of a service's API. It is the only decision for masters and services, so that a
// request has the same result at every port. Call it behind Protect.
//
// Rights returns the levels for the returned request, and its principal is ReadOnly unless it may change something. The
// request is canceled if the principal loses a permission, which ends event streams. Call done after the response.
func (g *Guard) Admit(r *http.Request, to Service, path string) (admitted *http.Request, done func(), err error) {
	if decided, err := g.admitToRoutes(r, to, path); decided {
		return r, func() {}, err
	}
	reads := onlyReads(r.Method, path)
	NoteChange(r, !reads)
	who, err := forwarded(r, Of(r), g != nil && g.Grants != nil)
	if err != nil {
		return nil, nil, err
	}
	levels, err := g.decide(who, to, reads)
	if err != nil {
		return nil, nil, err
	}
	asked := who
	if who.ReadOnly = highest(levels) < rights.Deployer; who.limited {
		who.limits = &limits{levels: levels, users: who.HostUsers()}
	}
	ctx, cancel := context.WithCancel(withRights(With(r.Context(), who), append(rights.Levels(levels), who.hostRights()...)))
	admitted = r.WithContext(ctx)
	watcher := time.AfterFunc(recheckInterval, func() { g.watch(admitted, asked, to, levels, cancel) })
	return admitted, func() { watcher.Stop(); cancel() }, nil
}

// forwarded applies the headers that a master has added. They can't replace the grants that a principal already has.
func forwarded(r *http.Request, who Principal, atMaster bool) (Principal, error) {
	who.ReadOnly = who.ReadOnly || r.Header.Get(ReadOnlyHeader) != ""
	// A service has no ACLs for the principals that it verifies itself, so the header can't give them more than they have.
	if grants := r.Header.Get(grantsHeader); grants != "" && who.masters == nil && !who.limited && !atMaster {
		who.limited, who.limits = true, &limits{}
		if err := json.Unmarshal([]byte(grants), &who.limits.levels); err != nil {
			return who, fmt.Errorf("invalid header %s: %w", grantsHeader, err)
		}
		return who, who.limits.readUsers(r)
	}
	return who, nil
}

// decide returns the levels of a principal, or the reason why it may not make a request.
func (g *Guard) decide(who Principal, to Service, reads bool) (map[string]rights.Level, error) {
	levels, noChange := g.levels(who, to)
	set := rightsOf(g.authorizer(), who, []rights.Action{rights.GetEndpoint})
	if who.limited {
		set = onlyRules(set)
	}
	if err := set.CheckService(to.Name); err != nil {
		return nil, err
	}
	needed, has := rights.Deployer, highest(levels)
	if !to.Groups {
		needed, has = rights.Admin, levels["/"]
	}
	if reads {
		needed = rights.Viewer
	}
	switch {
	case has >= needed:
		return levels, nil
	case noChange != nil && !reads:
		return nil, noChange
	case to.Groups && has > rights.None:
		return nil, errors.New("Not Authorized to perform this action: " + who.Name + " may only read. An admin grants the level deployer with `troupe access grant`")
	}
	return nil, who.lacks(needed)
}

// Forward adds the principal and the permissions of an admitted request to a request to the service with this principal.
func (g *Guard) Forward(admitted, to *http.Request, service string) error {
	who, grants := Of(admitted), ""
	forwardUsers(who, to)
	if who.ReadOnly {
		to.Header.Set(ReadOnlyHeader, "true")
	}
	if who.limited && who.limits.levels["/"] < rights.Admin {
		encoded, _ := json.Marshal(who.limits.levels) // Texts and levels can always be encoded.
		if len(encoded) > longestGrants {
			if rest := withoutCrowdedGroups(who.limits.levels); len(rest) > 0 {
				encoded, _ = json.Marshal(rest)
			}
		}
		if grants = string(encoded); len(grants) > longestGrants {
			return fmt.Errorf("%s has too many grants (%d); replace them by grants for groups above them", who.Name, len(who.limits.levels))
		}
		to.Header.Set(grantsHeader, grants)
	}
	if g == nil || who.Name == "" {
		return nil
	}
	if token, ok := g.Logins.forService(service, who.Name, grants); ok {
		to.Header.Set("Authorization", "Bearer "+token)
	}
	return nil
}

func onlyReads(method, path string) bool {
	path = strings.Join(strings.FieldsFunc(path, func(c rune) bool { return c == '/' }), "/")
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodPost && slices.Contains(plans, path)
}

// watch cancels an admitted request when its principal has lost a permission. Protect watches the grants of a master.
func (g *Guard) watch(r *http.Request, who Principal, to Service, admitted map[string]rights.Level, cancel func()) {
	defer cancel()
	ticker := time.NewTicker(recheckInterval)
	defer ticker.Stop()
	for {
		if who.masters != nil {
			var err error
			if who, err = who.masters.Authenticate(r); err != nil {
				return
			}
		}
		if levels, err := g.decide(who, to, true); err != nil || !includes(levels, admitted) {
			return
		}
		select {
		case <-ticker.C:
		case <-r.Context().Done():
			return
		}
	}
}

// OnlyReads reports whether a request at the port of a service changes nothing.
func OnlyReads(r *http.Request) bool { return onlyReads(r.Method, r.URL.Path) }
