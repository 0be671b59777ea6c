package access

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// ChangeError is the reason why a change of grants or tokens was refused.
type ChangeError struct {
	// Status is that of the HTTP response.
	Status int
	Text   string
}

func (e *ChangeError) Error() string { return e.Text }

func invalid(format string, args ...any) error {
	return &ChangeError{http.StatusUnprocessableEntity, fmt.Sprintf(format, args...)}
}

func forbidden(err error) error {
	if err == nil {
		return nil
	}
	return &ChangeError{http.StatusForbidden, err.Error()}
}

// Grant is the level of a principal in a group. In a change, the level none revokes it.
type Grant struct {
	Principal string       `json:"principal"`
	Level     rights.Level `json:"level"`
	Group     string       `json:"group"`
	// User is the Unix user for tasks on the hosts' file system; optional.
	User string `json:"user,omitempty"`
}

// editor changes a copy of the stored entries on behalf of a request's sender.
type editor struct {
	grants   *Grants // nil without authentication
	caller   rights.Set
	sender   string
	grantees map[string]*local.Grantee
	grown    []rights.Share // in which grants were given
}

// edit stores the changes that an editor makes, unless one of them fails or the sender would lock itself out.
func (g *Guard) edit(r *http.Request, store *Store, dryRun bool, change func(*editor) error) error {
	return store.update(r.Context(), dryRun, func(grantees map[string]*local.Grantee) error {
		e, who := &editor{grantees: grantees, sender: Name(r)}, Of(r)
		if g != nil && g.Grants != nil {
			e.grants = g.Grants
			who = e.grants.limitBy(store.cache.Peek(), who) // It may have lost a grant while it waited for the store.
		}
		e.caller = rights.Levels(g.ownLevels(who))
		before := store.cache.Peek().grantees
		if err := change(e); err != nil {
			return err
		}
		if err := e.checkShares(before); err != nil {
			return err
		}
		e.removeRevoked(before)
		if len(grantees) > mostGrantees && len(grantees) > len(before) {
			return invalid("at most %d users, groups and tokens can have grants; give them to groups of the identity provider instead", mostGrantees)
		}
		if e.grants == nil || e.caller.Level("/") < rights.Admin {
			return nil
		}
		if g.ownLevels(e.grants.limitBy(newGrantTable(true, grantees), who))["/"] < rights.Admin {
			return invalid("after this change, %s would no longer be an admin of /; first use `troupe access grant %[1]s admin /`, or ask another admin", who.Name)
		}
		return nil
	})
}

// ChangeGrants makes all changes or none. With dryRun, it only checks them.
func (g *Guard) ChangeGrants(r *http.Request, store *Store, changes []Grant, dryRun bool) error {
	return g.edit(r, store, dryRun, func(e *editor) error {
		for _, change := range changes {
			if err := e.set(change); err != nil {
				return err
			}
		}
		return nil
	})
}

// GrantWarning describes the users in changes who have no credential, or returns "". Their names may be misspelled. Only admins
// of / get the warning, because it reveals which credentials exist.
func (g *Guard) GrantWarning(r *http.Request, changes []Grant) string {
	if g == nil || g.Grants == nil || g.Grants.Credentials == nil || g.Grants.Provider || Rights(r).Level("/") < rights.Admin {
		return ""
	}
	var unknown []string
	for _, change := range changes {
		name := change.Principal
		isUser := !IsToken(name) && !strings.HasPrefix(name, groupPrefix)
		if change.Level > rights.None && isUser && g.Grants.Credentials.secret(name) == nil {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return ""
	}
	slices.Sort(unknown)
	return "the leading master has no identity provider, and no credential for " + strings.Join(slices.Compact(unknown), ", ") + "; check the spelling"
}

func (e *editor) set(change Grant) error {
	if err := rights.CheckGrant(change.Principal, change.Group); err != nil {
		return invalid("%v", err)
	}
	if err := e.caller.Require(rights.Admin, change.Group); err != nil {
		return forbidden(err)
	}
	grantee := proto.CloneOf(e.grantees[change.Principal])
	if grantee == nil {
		if change.Level == rights.None {
			return nil
		}
		if err := e.checkFirst(change.Principal); err != nil {
			return err
		}
		grantee = &local.Grantee{Principal: change.Principal}
	}
	user, err := e.userAfter(change, grantee)
	if err != nil {
		return err
	}
	// The grant would keep the token's own admins from revoking it.
	if grantee.Token != nil && change.Level > rights.None && !Administers(e.caller, e.sender, grantee) {
		return &ChangeError{http.StatusForbidden, "Not authorized: " + change.Principal + " belongs to other groups; create a token with `troupe token create`, or ask an admin of /"}
	}
	grantee.Grants = slices.DeleteFunc(grantee.Grants, func(one *local.Grant) bool { return one.Group == change.Group })
	if change.Level > rights.None {
		grantee.Grants = append(grantee.Grants, &local.Grant{Group: change.Group, Level: change.Level.String(), User: user})
		slices.SortFunc(grantee.Grants, func(a, b *local.Grant) int { return strings.Compare(a.Group, b.Group) })
		if err := e.checkGrantsEach(grantee, change.Group); err != nil {
			return err
		}
	}
	// The empty entry of a user stays, because Grants.Permissive would otherwise give it the permissions of the ACLs.
	if e.grantees[change.Principal] = grantee; len(grantee.Grants) == 0 && strings.HasPrefix(change.Principal, groupPrefix) {
		delete(e.grantees, change.Principal)
	}
	return nil
}

// checkFirst returns an error if a principal without an entry can't get a grant.
func (e *editor) checkFirst(name string) error {
	switch {
	case IsToken(name):
		return invalid("%s doesn't exist; create it with `troupe token create %s`", name, strings.TrimPrefix(name, tokenPrefix))
	case e.grants.isSystem(name):
		return invalid("%s is a host, a service, a reader or in --admins, and can't get a grant; create a token or a credential for the user", name)
	case e.grants == nil || !e.grants.Permissive || strings.HasPrefix(name, groupPrefix):
	case e.grants.Credentials.secret(name) != nil || !e.grants.Provider:
		return invalid("as in Mesos, these masters give %s all permissions without a grant; to limit credentials, set --admins on each", name)
	}
	return nil
}
