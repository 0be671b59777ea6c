// Package rights describes the permissions of a user: actions, and rules for the affected objects.
//
// They are data. A daemon's guard (cluster/access) determines the user of a call and the relevant permissions. These are sent with the call to the actor that knows the objects, such as the framework to tear down or the user of a task.
package rights

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Set contains the permissions for several actions. Actions that it doesn't contain are allowed; nil allows everything.
// If it contains an action several times, all entries must allow it.
type Set []*local.Rights

// May reports whether the action is allowed for an object. The object is a text as in an ACL: a role, a user, a
// principal or a path, depending on Action.Object. It is empty for actions without named objects.
func (s Set) May(what Action, object string) bool {
	return s.every(what, func(r *local.Rights) bool { return Allow(r, object) })
}

// MayIn is like May, for an object that belongs to a group of Marathon, such as a task. The group is empty if it has none.
func (s Set) MayIn(what Action, object, group string) bool {
	return s.every(what, func(r *local.Rights) bool { return allowOr(r, object, covers(r.Groups, group)) })
}

// MayAny reports whether the action may be allowed for any object.
func (s Set) MayAny(what Action) bool { return s.every(what, AllowAny) }

// every reports whether all entries for an action allow something.
func (s Set) every(what Action, allows func(*local.Rights) bool) bool {
	for _, one := range s {
		if one.Action == what.ACL && !allows(one) {
			return false
		}
	}
	return true
}

// Check is like May, but returns an error that contains the missing permission.
func (s Set) Check(what Action, object string) error {
	if s.May(what, object) {
		return nil
	}
	// It begins with a capital letter, like all errors for clients of Mesos.
	return errors.New("Not authorized: the ACLs (" + what.ACL + ") do not allow it for '" + object + "'")
}

// CheckService returns an error if the user may not read from the API of the framework with this name.
func (s Set) CheckService(name string) error { return s.Check(GetEndpoint, "/services/"+name) }

// CheckControl returns an error if the user may not change the apps, jobs or tasks of a framework with this principal.
// Such a change can run a task as any user, and kill all others.
func (s Set) CheckControl(principal string) error {
	if !s.SeesAll(RunTask) {
		return errNotAllUsers
	}
	return s.Check(TeardownFramework, principal)
}

var errNotAllUsers = errors.New("Not authorized: the ACLs (run_tasks) do not allow it for all users") //lint:ignore ST1005 like the refusals of Mesos

// Allow reports whether the rights allow the action for an object. Nil allows everything.
func Allow(r *local.Rights, object string) bool {
	return decide(r, func(rule *local.Rights_Rule) bool { return isAbout(rule, object) })
}

func isAbout(rule *local.Rights_Rule, object string) bool {
	return len(rule.Objects) == 0 || slices.ContainsFunc(rule.Objects, func(name string) bool {
		above, isSubtree := strings.CutSuffix(name, "%")
		return name == object || isSubtree && strings.HasSuffix(above, "/") && strings.HasPrefix(object, above)
	})
}

// AllowAll reports whether the action is allowed for all objects.
func AllowAll(r *local.Rights) bool {
	return decide(r, func(rule *local.Rights_Rule) bool { return !rule.Allowed || len(rule.Objects) == 0 })
}

// AllowAny reports whether the action may be allowed for any object.
func AllowAny(r *local.Rights) bool {
	return decide(r, func(rule *local.Rights_Rule) bool { return rule.Allowed || len(rule.Objects) == 0 })
}

// decide returns the decision of the first rule that matches.
func decide(r *local.Rights, matches func(*local.Rights_Rule) bool) bool {
	if r == nil {
		return true
	}
	if i := slices.IndexFunc(r.Rules, matches); i >= 0 {
		return r.Rules[i].Allowed
	}
	return r.Otherwise
}

// Key returns a text that is equal for sets with the same rules, so that users with the same permissions can share
// cached responses. It is empty if everything is allowed.
func (s Set) Key() string {
	var key []byte
	for _, one := range s {
		if AllowAll(one) {
			continue
		}
		key = strconv.AppendQuote(key, one.Action)
		for _, rule := range one.Rules {
			key = strconv.AppendBool(append(key, ' '), rule.Allowed)
			for _, name := range rule.Objects {
				key = strconv.AppendQuote(key, name)
			}
		}
		key = strconv.AppendBool(append(key, ' '), one.Otherwise)
		for _, name := range slices.Concat(one.Groups, one.Services) {
			key = strconv.AppendQuote(key, name)
		}
		key = append(key, '\n')
	}
	return string(key)
}

// Runs returns an error if a framework may not run a task as its user. If neither the task nor its executor specifies
// one, this is the framework's user. Both master and agents check this.
func (s Set) Runs(info *mesos.TaskInfo, of *mesos.FrameworkInfo) error {
	var users []string
	for _, command := range []*mesos.CommandInfo{info.GetCommand(), info.GetExecutor().GetCommand()} {
		if command.GetUser() != "" {
			users = append(users, command.GetUser())
		}
	}
	if len(users) == 0 {
		users = []string{of.GetUser()}
	}
	for _, user := range users {
		// In containers of the type DOCKER, the format is USER[:GROUP], and the user can be a number.
		if name, _, grouped := strings.Cut(user, ":"); name == "0" || name == "root" || name == "" && grouped {
			user = "root"
		}
		if err := s.Check(RunTask, user); err != nil {
			return err
		}
	}
	return nil
}
