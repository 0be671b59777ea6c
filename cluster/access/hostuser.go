package access

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os/user"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// A grant with a Unix user allows tasks on the hosts' file system; see package hosttask.

// usersHeader accompanies grantsHeader with the users of the grants by group, as JSON.
const usersHeader = "Troupe-Host-Users"

// HostUsers returns the Unix users in the grants of a limited principal, by group. The caller must not modify them.
func (p Principal) HostUsers() map[string]string {
	if p.limits == nil {
		return nil
	}
	return p.limits.users
}

func (p Principal) hostRights() rights.Set { return rights.HostUsers(p.Name, p.HostUsers()) }

func forwardUsers(who Principal, to *http.Request) {
	if to.Header.Del(usersHeader); len(who.HostUsers()) > 0 {
		encoded, _ := json.Marshal(who.HostUsers()) // Texts can always be encoded.
		to.Header.Set(usersHeader, string(encoded))
	}
}

func (l *limits) readUsers(r *http.Request) error {
	if err := json.Unmarshal([]byte(cmp.Or(r.Header.Get(usersHeader), "null")), &l.users); err != nil {
		return fmt.Errorf("invalid header %s: %w", usersHeader, err)
	}
	return nil
}

// userAfter returns the user of a grant after a change. One that names no user keeps the former one, if the level can have one.
func (e *editor) userAfter(change Grant, before *local.Grantee) (string, error) {
	isAdminOfRoot := change.Level == rights.Admin && change.Group == "/"
	switch {
	case change.User == "":
		for _, grant := range before.Grants {
			if grant.Group == change.Group && change.Level >= rights.Deployer && !isAdminOfRoot {
				return grant.User, nil
			}
		}
		return "", nil
	case e.caller.Level("/") < rights.Admin:
		return "", &ChangeError{http.StatusForbidden, "Not authorized: only an admin of / can give a grant a Unix user"}
	case change.Level < rights.Deployer:
		return "", invalid("a grant with a Unix user needs the level deployer or admin")
	case isAdminOfRoot:
		return "", invalid("an admin of / can run jobs as any user; omit the user, or choose the level deployer")
	case strings.HasPrefix(change.Principal, groupPrefix):
		return "", invalid("%s can't have a Unix user; give each person a grant with their own", change.Principal)
	}
	if err := cmp.Or(hosttask.CheckUser(change.User), checkLocalAccount(change.User)); err != nil {
		return "", invalid("%v", err)
	}
	return change.User, nil
}

// checkLocalAccount refuses a privileged user early if the master's host has it. Agents check their own account at each launch.
func checkLocalAccount(name string) error {
	account, _ := user.Lookup(name)
	if account == nil {
		return nil
	}
	uid, _ := strconv.ParseUint(account.Uid, 10, 32)
	ids, _ := account.GroupIds()
	var groups []string
	for _, id := range ids {
		if group, err := user.LookupGroupId(id); err == nil {
			groups = append(groups, group.Name)
		}
	}
	return hosttask.CheckAccount(name, uint32(uid), groups)
}
