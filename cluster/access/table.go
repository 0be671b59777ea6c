package access

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-project/troupe/messages/rights"
)

// Realm is a group of endpoints with common authentication settings. In HTTP responses, its name has the daemon's
// prefix: "mesos-master-readonly".
type Realm string

// The realms.
const (
	Open      Realm = "" // no authentication
	ReadOnly  Realm = "readonly"
	ReadWrite Realm = "readwrite"
	Scheduler Realm = "scheduler"
	Executor  Realm = "executor"
	Marathon  Realm = "Mesosphere" // complete name, without a prefix
)

// Group is a type of entry points: the endpoints of a daemon, the calls of an API, or the messages between nodes.
type Group string

// The groups.
const (
	MasterEndpoints   Group = "master's endpoints"
	AgentEndpoints    Group = "agent's endpoints"
	MarathonEndpoints Group = "Marathon's endpoints"
	ChronosEndpoints  Group = "Chronos' endpoints"
	MasterCalls       Group = "master's calls"
	AgentCalls        Group = "agent's calls"
	SchedulerCalls    Group = "scheduler's calls"
	ExecutorCalls     Group = "executor's calls"
	Messages          Group = "messages between nodes"
)

// Rule contains the requirements of an entry point.
type Rule struct {
	// Realm is set only for endpoints, because calls are sent to an endpoint.
	Realm Realm
	// Executors means that executor tokens are accepted. They don't have a principal.
	Executors bool
	// Identify means that optional credentials are verified if the realm doesn't require authentication.
	Identify bool
	// Needs are the actions that the guard checks. Requests are rejected unless the principal may perform each of them
	// on all objects. The object of GetEndpoint is the entry point itself.
	Needs []rights.Action
	// Path replaces the object of GetEndpoint, if another endpoint returns the same data.
	Path string
	// Within are actions that are checked for each object by the code behind the guard. An endpoint that only forwards
	// calls of the v1 API has neither Needs nor Within, because the calls have their own rules.
	Within []rights.Action
	// Groups means that the code behind the guard checks the caller's levels in the groups of all objects that it shows
	// or changes (rights.Set.Level). Other entry points refuse principals that are limited to groups, unless a rule of
	// the ACLs allows their actions.
	Groups bool
	// Forwards means that the endpoint converts requests to calls, which have their own rules.
	Forwards bool
	// Anybody means that the entry point reveals and changes nothing of any group, so principals without a grant may use it.
	Anybody bool
	// Metrics means that tokens for metrics may use the endpoint.
	Metrics bool
	// About describes an endpoint in one sentence for its page in /help.
	About string
}

// Common sets of actions.
var (
	Cluster = []rights.Action{rights.ViewFramework, rights.ViewTask, rights.ViewExecutor, rights.ViewRole}
	Files   = []rights.Action{rights.AccessSandbox, rights.AccessMesosLog}
)

// Needs returns a rule with actions that the guard checks.
func Needs(actions ...rights.Action) Rule { return Rule{Needs: actions} }

// And returns the rule with additional actions that the guard checks.
func (r Rule) And(actions ...rights.Action) Rule {
	r.Needs = slices.Concat(r.Needs, actions)
	return r
}

// Within returns a rule with actions that are checked behind the guard.
func Within(actions ...rights.Action) Rule { return Rule{Within: actions} }

// ByPath returns a rule for endpoints that ACLs identify by path: the given path, or by default that of the endpoint
// itself.
func ByPath(path string) Rule { return Rule{Needs: []rights.Action{rights.GetEndpoint}, Path: path} }

// In returns the rule with this realm.
func (r Rule) In(realm Realm) Rule {
	r.Realm = realm
	return r
}

// ByGroup returns the rule for code that checks the caller's levels in groups.
func (r Rule) ByGroup() Rule {
	r.Groups = true
	return r
}

// ForMetrics returns the rule for an endpoint that tokens for metrics may use.
func (r Rule) ForMetrics() Rule {
	r.Metrics = true
	return r
}

// tables contains the functions that define the rules of each group.
var tables = map[Group]func() map[string]Rule{SchedulerCalls: schedulerCalls, ExecutorCalls: executorCalls, Messages: messages}

// Define adds the rules of a group. Call it from an init function of the package that handles the requests. rules is
// called when they are first needed.
func Define(group Group, rules func() map[string]Rule) { tables[group] = rules }

// table contains the rules of all groups.
var table = sync.OnceValue(func() map[Group]map[string]Rule {
	all := map[Group]map[string]Rule{}
	for group, rules := range tables {
		all[group] = rules()
	}
	return all
})

// Find returns the rule of an entry point, or that of its longest parent path. If there is none, listed is false, and
// the rule is as strict as possible.
func Find(group Group, entrance string) (rule Rule, listed bool) {
	for name := entrance; name != ""; name = name[:max(0, strings.LastIndexByte(name, '/'))] {
		if rule, listed := table()[group][name]; listed {
			return rule, true
		}
	}
	return Rule{Realm: ReadWrite}, false
}

// Entrances returns the sorted names of a group's entry points with a rule.
func Entrances(group Group) []string { return slices.Sorted(maps.Keys(table()[group])) }
