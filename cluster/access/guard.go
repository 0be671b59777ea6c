package access

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// Authenticator authenticates requests by one HTTP authentication scheme.
type Authenticator interface {
	// Authenticate returns the principal of a request. The error is logged, so it must not contain secrets.
	Authenticate(r *http.Request) (Principal, error)
	// Challenge returns the value of the WWW-Authenticate header. cause is the error of Authenticate.
	Challenge(realm string, cause error) string
}

// Guard protects the endpoints of a daemon. A nil Guard allows everything without authentication.
type Guard struct {
	// Group contains the rules of the endpoints.
	Group Group
	// Prefix is the prefix of realm names: "mesos-master-".
	Prefix string
	// Authenticators are tried in order. A realm without authenticators doesn't require authentication.
	Authenticators map[Realm][]Authenticator
	// Optional authenticate clients at endpoints whose rule has Identify set, if their realm doesn't require
	// authentication.
	Optional []Authenticator
	// Logins accepts the sessions of the web UI; nil: there are none.
	Logins *Logins
	// Authorizer determines the permissions of principals; nil: everything is allowed.
	Authorizer Authorizer
	// Disabled contains the paths of endpoints that reject all requests.
	Disabled []string
	// RateLimits limits the calls of frameworks; nil: unlimited.
	RateLimits *RateLimits
	// Grants limits principals to groups, and accepts tokens; nil: this is not a master.
	Grants *Grants
	// Sites contains the names under which RefuseOtherSites accepts requests without a credential; nil: all.
	Sites *Sites
	// OpenSandboxes lets clients of an agent read the files of tasks without a credential where reads require none, as in Mesos.
	OpenSandboxes bool
	// Log receives the audit trail: one line for each change, command in a task, and refusal.
	Log zerolog.Logger

	throttle Throttle
	requests openRequests
}

// Protect returns a handler for an endpoint that rejects requests without the required authentication and permissions.
func (g *Guard) Protect(endpoint string, next http.Handler) http.Handler {
	if g == nil {
		return next
	}
	if slices.Contains(g.Disabled, endpoint) {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			respond(w, http.StatusForbidden, "Endpoint '"+r.URL.Path+"' is disabled")
		})
	}
	rule, _ := Find(g.Group, endpoint)
	authenticators := g.Authenticators[rule.Realm]
	if rule.Realm == Open {
		authenticators = nil
	}
	return http.HandlerFunc(func(plain http.ResponseWriter, r *http.Request) {
		w, r := g.audit(plain, g.withSession(r), rule, endpoint)
		if len(authenticators) > 0 {
			who, challenges := g.identify(authenticators, g.Prefix+string(rule.Realm), r)
			if w.principal = who.Name; who.isUndecided() {
				refuseUndecided(w, who)
				return
			}
			if who.IsZero() {
				if r.Header.Get(PageHeader) != "" {
					challenges = []string{`Session realm="` + g.Prefix + string(rule.Realm) + `"`}
				}
				w.Header().Set("WWW-Authenticate", strings.Join(challenges, ","))
				if who.unverified {
					setCode(w, calls.CodeNoLeader)
					respond(w, http.StatusUnauthorized, errUnverified.Error())
				} else if !who.RefuseExpired(w) {
					refuse(w, http.StatusUnauthorized)
				}
				return
			}
			if who.IsUnnamed() && !rule.admitsExecutor(who) {
				refuse(w, http.StatusForbidden) // executors can't use this endpoint
				return
			}
			if who.ReadOnly && (rule.Realm == Scheduler || rule.Realm == ReadWrite && endpoint != "/api/v1") {
				refuse(w, http.StatusForbidden)
				return
			}
			r = r.WithContext(With(r.Context(), who))
		} else if rule.Identify {
			if who, _ := g.identify(g.Optional, "", r); who.Name != "" || who.expired != "" {
				w.principal = who.Name
				r = r.WithContext(With(r.Context(), who))
			}
		}
		if err := checkTask(Of(r), rule, endpoint); err != nil {
			respond(w, http.StatusForbidden, "Not authorized: "+err.Error())
			return
		}
		if Of(r).IsBalancer() {
			protectFromBalancer(endpoint, next, w, r)
			return
		}
		if rule.Metrics && Of(r).ReadsMetrics() {
			g.serveMetrics(rule, endpoint, next, w, r)
			return
		}
		if err := g.checkLimits(Of(r), rule); err != nil && rule.Realm != Marathon { // Admit decides for services.
			respond(w, http.StatusForbidden, err.Error())
			return
		}
		if !g.allows(Of(r), rule, endpoint) {
			refuse(w, http.StatusForbidden)
			return
		}
		end, admitted := g.requests.begin(w, Of(r), rule)
		if !admitted {
			return
		}
		defer end()
		if rule.Realm != Scheduler || Of(r).limited || g.revocableSecret(Of(r)) != nil {
			var done func()
			r, done = g.watchGrants(r)
			defer done()
		}
		if set := g.within(r, rule); set != nil {
			r = r.WithContext(withRights(r.Context(), set))
		}
		next.ServeHTTP(w, r)
		w.finish(http.StatusOK)
	})
}

// identify tries the authenticators in order, and returns the first authenticated principal with its grants. Otherwise the result has
// no name, and a field gives the reason: undecided if the grants are needed but unknown, unverified if no master has responded, and
// expired for an expired token.
func (g *Guard) identify(authenticators []Authenticator, realm string, r *http.Request) (who Principal, challenges []string) {
	if proof := r.Header.Get("Authorization"); proof != "" {
		client, _ := netip.ParseAddrPort(r.RemoteAddr) // The zero value, for an invalid address, is treated as one host.
		digest := sha256.Sum256([]byte(proof))
		g.throttle.Slow(r.Context(), client.Addr(), digest)
		defer func() { g.throttle.Note(client.Addr(), digest, !who.IsZero() || who.isUndecided()) }()
	}
	if g.Grants != nil {
		authenticators = append([]Authenticator{g.Grants}, authenticators...)
	}
	var refused Principal
	for _, authenticator := range authenticators {
		who, err := authenticator.Authenticate(r)
		refused.unverified = refused.unverified || isMasters(authenticator) && err != nil && err != errNoProof && !errors.Is(err, errUnproved)
		if expired, is := err.(expiredError); is {
			refused.expired = expired
		}
		if who.secretless && slices.ContainsFunc(authenticators, isMasters) {
			continue // Only the masters know the grants of a provider's user.
		}
		if err == nil && who.masters == nil {
			who, err = g.Grants.limit(r, who)
		}
		if err == nil {
			return who, nil
		}
		if err == errUndecided || err == errUnknownToLeader {
			return Principal{undecided: err}, nil
		}
		if challenge := authenticator.Challenge(realm, err); challenge != "" {
			challenges = append(challenges, challenge)
		}
	}
	return refused, challenges
}

func isMasters(authenticator Authenticator) bool {
	_, is := authenticator.(*Masters)
	return is
}

// EnforcesGrants reports whether a master or an agent requires authentication for all data of tasks, and knows the
// grants of its clients.
func (g *Guard) EnforcesGrants() bool {
	knows := func(realm Realm) bool {
		return len(g.Authenticators[realm]) > 0 && (g.Grants != nil || slices.ContainsFunc(g.Authenticators[realm], isMasters))
	}
	return g != nil && knows(ReadOnly) && knows(ReadWrite)
}

// Allows reports whether the sender of the request may make a call with this name.
func (g *Guard) Allows(r *http.Request, group Group, call string) bool {
	// A command in a task is logged once, at its launch.
	record := recordOf(r)
	record.action = call
	forOperators := group == MasterCalls || group == AgentCalls // Frameworks and executors can only act for themselves.
	record.changes = forOperators && !isRead(call) && !strings.HasPrefix(call, "WAIT_") && !strings.HasPrefix(call, "ATTACH_")
	if Of(r).ReadOnly && !isRead(call) {
		return false
	}
	rule, _ := Find(group, call)
	if forOperators && g.checkLimits(Of(r), rule) != nil {
		return false
	}
	return g.allows(Of(r), rule, "")
}

// isRead reports whether a call of the v1 operator APIs changes nothing.
func isRead(call string) bool {
	return strings.HasPrefix(call, "GET_") || slices.Contains([]string{"LIST_FILES", "READ_FILE", "SUBSCRIBE"}, call)
}

func (g *Guard) allows(who Principal, rule Rule, path string) bool {
	return g == nil || allows(g.Authorizer, who, rule, path)
}

// Rights returns the permissions of the sender for the actions within a call with this name. The code that knows the
// objects applies them.
func (g *Guard) Rights(r *http.Request, group Group, call string) rights.Set {
	if g == nil {
		return nil
	}
	rule, _ := Find(group, call)
	if group == SchedulerCalls && Of(r).limited && !slices.Contains(rule.Within, rights.RegisterFramework) {
		rule.Within = append(slices.Clip(rule.Within), rights.RegisterFramework) // Without it, only calls of confined frameworks are allowed.
	}
	return g.within(r, rule)
}

// within returns the permissions that the code behind the guard applies. Wherever it shows tasks or executors, they
// include those that rights.Set.SeesVariables needs.
func (g *Guard) within(r *http.Request, rule Rule) rights.Set {
	who, set := Of(r), rights.Set(nil)
	if slices.Contains(rule.Within, rights.AccessSandbox) {
		who, set = g.userOfFiles(r)
	}
	set = append(set, rightsOf(g.Authorizer, who, rule.Within)...)
	set = append(set, who.hostRights()...)
	if who.limited && slices.Contains(rule.Within, rights.ViewFramework) && !slices.Contains(rule.Within, rights.ViewRole) {
		set = append(set, rightsOf(g.Authorizer, who, []rights.Action{rights.ViewRole})...) // A service has the roles of all groups.
	}
	if rule.Groups && rule.Realm != Marathon || rule.Realm == ReadOnly || rule.Realm == ReadWrite { // Admit adds them for services.
		set = append(set, rights.Levels(g.ownLevels(who))...)
	}
	if !slices.Contains(rule.Within, rights.ViewTask) && !slices.Contains(rule.Within, rights.ViewExecutor) {
		return set
	}
	if who.IsZero() && g.IsClosed() { // This endpoint doesn't require authentication, but changes may.
		who, _ = g.identify(g.closed(), "", r)
	}
	if who.ReadOnly || who.Name == "" && g.IsClosed() {
		return append(set, &local.Rights{Action: rights.RunTask.ACL, Otherwise: false})
	}
	return append(set, rightsOf(g.Authorizer, who, []rights.Action{rights.RunTask, rights.TeardownFramework})...)
}

// AllRights returns the permissions of the sender for all actions. Masters send them to the daemons that accept their
// credentials.
func (g *Guard) AllRights(r *http.Request) rights.Set {
	return rightsOf(g.authorizer(), Of(r), Actions())
}

func (g *Guard) authorizer() Authorizer {
	if g == nil {
		return nil
	}
	return g.Authorizer
}

// LimitsRates reports whether calls of frameworks can be delayed.
func (g *Guard) LimitsRates() bool { return g != nil && g.RateLimits != nil }

// AwaitTurn waits until the rate limit allows a framework's call.
func (g *Guard) AwaitTurn(r *http.Request) error {
	if g == nil {
		return nil
	}
	return g.RateLimits.Wait(r.Context(), Name(r))
}

// refuse sends a response as libprocess does, such as "401 Unauthorized.".
func refuse(w http.ResponseWriter, status int) {
	respond(w, status, strconv.Itoa(status)+" "+http.StatusText(status)+".")
}

func respond(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)))
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text)) // the client may have disconnected
}

// ParseFirewallRules parses --firewall_rules of Mesos and returns the disabled endpoints: {"disabled_endpoints":
// {"paths":["/files/browse"]}}. A path with the name of the daemon's process disables the endpoint also without it.
func ParseFirewallRules(text string) (disabled []string, err error) {
	if text == "" {
		return nil, nil
	}
	var rules struct {
		DisabledEndpoints struct{ Paths []string } `json:"disabled_endpoints"`
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&rules); err != nil {
		return nil, err
	}
	for _, path := range rules.DisabledEndpoints.Paths {
		if !strings.HasPrefix(path, "/") {
			return nil, fmt.Errorf("invalid path %q: expected a slash at the beginning", path)
		}
		path = "/" + strings.Trim(strings.TrimSuffix(path, ".json"), "/")
		for _, process := range []string{"/master/", "/slave(1)/"} {
			if inner, found := strings.CutPrefix(path, process); found {
				path = "/" + inner
			}
		}
		disabled = append(disabled, path)
	}
	return disabled, nil
}

// May returns the names of the actions that the sender of the request may perform on at least some objects of a master.
func (g *Guard) May(r *http.Request) []string {
	names := []string{}
	terminal, _ := Find(MasterEndpoints, "/terminal")
	for _, rule := range slices.Concat(slices.Collect(maps.Values(table()[MasterCalls])), slices.Collect(maps.Values(table()[SchedulerCalls])), []Rule{terminal}) {
		for _, action := range slices.Concat(rule.Needs, rule.Within) {
			if rightsOf(g.authorizer(), Of(r), []rights.Action{action}).MayAny(action) || highest(Of(r).Grants()) >= action.Level() && action.Level() < rights.Admin {
				names = append(names, action.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Principal is the authenticated identity of a client. The zero value means that it is not authenticated.
type Principal struct {
	// Name is the principal of a credential. It is empty for executors, which only have claims.
	Name string
	// Groups are the groups of a user in an identity provider. ACLs name them as "group:" and the group.
	Groups []string
	// Expires is the end of a user's login or of a token; zero for other credentials.
	Expires time.Time
	// Claims are the claims of a token.
	Claims map[string]string
	// ReadOnly principals can't change anything. The v1 APIs check this for each call, and those of frameworks for each
	// method.
	ReadOnly bool

	// masters is set if the masters have authenticated the principal for another daemon. atMasters are its permissions
	// there, which apply in addition to the daemon's own ACLs.
	masters   *Masters
	atMasters rights.Set

	// limited principals have only the permissions of explicit rules and of their limits; see Grants.
	limited bool
	limits  *limits
	// token is the digest of a token's secret. secretless is set for the login of a user without a credential.
	token      []byte
	taskSecret string // see TaskSecretPrefix
	secretless bool
	undecided  error
	unverified bool
	expired    expiredError
}

// IsZero reports whether the client is not authenticated.
func (p Principal) IsZero() bool { return p.Name == "" && p.Claims == nil }

// IsUnnamed reports whether the client is authenticated without a name, as executors are.
func (p Principal) IsUnnamed() bool { return p.Name == "" && !p.IsZero() }

type principalKey struct{}

// With returns a context with the principal of a request.
func With(ctx context.Context, who Principal) context.Context {
	return context.WithValue(ctx, principalKey{}, who)
}

type rightsKey struct{}

func withRights(ctx context.Context, set rights.Set) context.Context {
	return context.WithValue(ctx, rightsKey{}, set)
}

// Rights returns the permissions of a request's sender for the actions within its endpoint. The handler applies them to
// objects. Calls of the v1 APIs use Guard.Rights instead.
func Rights(r *http.Request) rights.Set {
	set, _ := r.Context().Value(rightsKey{}).(rights.Set)
	return set
}

// Of returns the principal of the request.
func Of(r *http.Request) Principal {
	who, _ := r.Context().Value(principalKey{}).(Principal)
	return who
}

// Name returns the name of the request's principal, or "" without authentication.
func Name(r *http.Request) string { return Of(r).Name }
