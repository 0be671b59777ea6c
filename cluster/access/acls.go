package access

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/text"
)

// ACLs contains the rules of a file for Mesos' local authorizer. The first rule that matches both principal and object
// applies.
type ACLs struct {
	permissive bool // applies if no rule matches
	rules      map[string]*ruleList
}

// ruleList contains the rules for an action, indexed by principal for fast lookup.
type ruleList struct {
	rules []*local.Rights_Rule
	// everybody and named contain the indexes of rules for all principals and for single ones, in order.
	everybody []int
	named     map[string][]int
}

// entity contains the principals or objects of a rule. "none" matches all, like "any", but denies the action.
type entity struct {
	kind   kind
	values []string
}

type kind int

const (
	some kind = iota
	anything
	none
)

func (l *ruleList) add(principals, objects entity) {
	number := len(l.rules)
	l.rules = append(l.rules, &local.Rights_Rule{Objects: objects.values, Allowed: principals.kind != none && objects.kind != none})
	if principals.kind != some {
		l.everybody = append(l.everybody, number)
		return
	}
	for _, name := range principals.values {
		if about := l.named[name]; len(about) == 0 || about[len(about)-1] != number {
			l.named[name] = append(about, number)
		}
	}
}

// about returns the rules for a principal and its groups, in order.
func (l *ruleList) about(who Principal) (rules []*local.Rights_Rule) {
	if l == nil {
		return nil
	}
	everybody, named := l.everybody, l.named[who.Name]
	if len(who.Groups) > 0 {
		named = slices.Clone(named)
		for _, group := range who.Groups {
			named = append(named, l.named["group:"+group]...)
		}
		slices.Sort(named)
		named = slices.Compact(named)
	}
	for len(everybody) > 0 || len(named) > 0 {
		next := &everybody
		if len(everybody) == 0 || len(named) > 0 && named[0] < everybody[0] {
			next = &named
		}
		rules = append(rules, l.rules[(*next)[0]])
		*next = (*next)[1:]
	}
	return rules
}

// Rights implements Authorizer. Unauthenticated clients don't match lists of principals. Executors only have
// permissions for their own containers, which need no rule.
func (a *ACLs) Rights(who Principal, what rights.Action) *local.Rights {
	if who.IsUnnamed() {
		return &local.Rights{Action: what.ACL}
	}
	return &local.Rights{Action: what.ACL, Rules: a.rules[what.ACL].about(who), Otherwise: a.permissive}
}

// ReadACLs reads rules from a file, and again when it changes.
func ReadACLs(path string, log zerolog.Logger) (Authorizer, error) {
	file, err := reload.New(log, func() (*ACLs, error) {
		content, err := text.ReadFile(path)
		if err != nil {
			return nil, err
		}
		acls, err := ParseACLs(content)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return acls, nil
	}, path)
	if err != nil {
		return nil, err
	}
	return aclFile{file}, nil
}

type aclFile struct{ *reload.Value[*ACLs] }

// Rights implements Authorizer.
func (f aclFile) Rights(who Principal, what rights.Action) *local.Rights {
	return f.Now().Rights(who, what)
}

// Authorizer determines the permissions of principals.
type Authorizer interface {
	// Rights returns the permissions of a principal for an action, as rules about roles, users or other objects of
	// Action.Object; nil: everything is allowed. It is called concurrently for each request and must not block. The
	// result is sent to the actors that know the objects, and must not be modified later.
	Rights(who Principal, what rights.Action) *local.Rights
}

// rightsOf returns a principal's permissions for several actions, except for those that allow everything. They include
// those of the masters, if these have authenticated the principal.
func rightsOf(authorizer Authorizer, who Principal, actions []rights.Action) (set rights.Set) {
	for _, action := range actions {
		for _, one := range who.atMasters {
			if one.Action == action.ACL {
				set = append(set, one)
			}
		}
		var one *local.Rights
		if authorizer != nil {
			one = authorizer.Rights(who, action)
		}
		if who.limits != nil && who.masters == nil { // Otherwise, the masters have done this.
			one = who.limits.apply(action, one)
		}
		if rights.AllowAll(one) {
			continue
		}
		if one.Action != action.ACL { // the key in the ACLs
			one = &local.Rights{Action: action.ACL, Rules: one.Rules, Otherwise: one.Otherwise}
		}
		set = append(set, one)
	}
	return set
}

// allows reports whether a principal has the permissions that a rule requires.
func allows(authorizer Authorizer, who Principal, rule Rule, path string) bool {
	set := rightsOf(authorizer, who, rule.Needs)
	return !slices.ContainsFunc(rule.Needs, func(action rights.Action) bool {
		if action == rights.GetEndpoint && rule.Groups {
			return !set.MaySomewhere(action, cmp.Or(rule.Path, path))
		}
		if action == rights.GetEndpoint {
			return !set.May(action, cmp.Or(rule.Path, path))
		}
		return !set.SeesAll(action)
	})
}
