package access_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// storedGrantees is a registry.
type storedGrantees map[string]*local.Grantee

// leadWith begins a term on a copy of a registry, and returns that copy.
func (l *leader) leadWith(backup storedGrantees) storedGrantees {
	stored := storedGrantees{}
	maps.Copy(stored, backup)
	l.store = &access.Store{Ask: func(_ context.Context, question proto.Message) (proto.Message, error) {
		operation, writes := question.(*local.ApplyRegistryOperation)
		if !writes {
			return &local.GranteesListed{Enforced: len(stored) > 0, Grantees: slices.Collect(maps.Values(stored))}, nil
		}
		for _, one := range operation.GetSetGrantees().Grantees {
			stored[one.Principal] = one
		}
		for _, name := range operation.GetSetGrantees().Removed {
			delete(stored, name)
		}
		return &local.RegistryOperationApplied{}, nil
	}}
	l.Grants.Lead(l.store)
	if _, _, err := l.store.List(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
	return stored
}

func (s storedGrantees) String() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(s)) {
		for _, grant := range s[name].Grants {
			name += fmt.Sprintf(" %s=%s%s", grant.Level, grant.Group, grant.User)
		}
		all = append(all, name)
	}
	return strings.Join(all, ", ")
}

// run makes changes of the forms "PRINCIPAL LEVEL GROUP [USER]", "create TOKEN" and "revoke TOKEN".
func (l *leader) run(changes string) {
	l.t.Helper()
	for change := range strings.SplitSeq(changes, ", ") {
		var err error
		serve(l.Guard, basic("ops"), "/access", func(_ http.ResponseWriter, r *http.Request) {
			switch words := append(strings.Fields(change), ""); words[0] {
			case "create":
				_, err = l.CreateToken(r, l.store, words[1], []access.Grant{{Level: rights.Viewer, Group: "/a"}}, 0)
			case "revoke":
				err = l.RevokeToken(r, l.store, words[1])
			default:
				level, _ := rights.ParseLevel(words[1])
				err = l.ChangeGrants(r, l.store, []access.Grant{{Principal: words[0], Level: level, Group: words[2], User: words[3]}}, false)
			}
		})
		if err != nil {
			l.t.Fatal(change, err)
		}
	}
}

// An older backup undoes no revocation, and a later one still has all its permissions.
func TestRevocationsSurviveRestores(t *testing.T) {
	for _, test := range []struct{ before, after, want string }{
		{"create ci, create kept", "revoke ci", "token:kept viewer=/a"},
		{"create ci, create kept", "revoke ci, create ci", "token:kept viewer=/a"},
		{"create ci, token:ci admin /b", "token:ci none /b", "token:ci viewer=/a"},
		{"ann admin /a, ann viewer /b", "ann none /a", "ann viewer=/b"},
		{"ann admin /a", "ann viewer /a", "ann viewer=/a"},
		{"ann viewer /a", "ann admin /a, ann none /a", "ann"},
		{"ann viewer /a", "ann admin /a, ann viewer /b, create ci", "ann viewer=/a"},
		{"ann admin /a", "ann none /a, ann deployer /a", "ann deployer=/a"},
		{"ann viewer /a/b", "ann admin /a, ann none /a/b", "ann viewer=/a/b"},
		{"ann deployer /a www", "ann none /a, ann deployer /a", "ann deployer=/a"},
		{"ann viewer /a, group:dev viewer /a", "group:dev none /a", "ann viewer=/a"},
		{"group:dev viewer /a", "group:dev none /a, group:dev viewer /a", "group:dev viewer=/a"},
	} {
		l := newLeader(t, "")
		present := l.leadWith(nil)
		l.run(test.before)
		backup := maps.Clone(present)
		l.run(test.after)
		if got := l.leadWith(backup).String(); got != test.want {
			t.Errorf("%+v: the older backup has %q", test, got)
		}
		if got := l.leadWith(present).String(); got != present.String() {
			t.Errorf("%+v: the later backup has %q instead of %q", test, got, present)
		}
	}
}

// The revocations of another master take effect at once, unless the grant was given again since.
func TestRevocationsOfOtherMaster(t *testing.T) {
	former := newLeader(t, "")
	present := former.leadWith(nil)
	former.run("ann admin /a")
	backup := maps.Clone(present)
	former.run("ann none /a")
	outdated := former.Grants.Revocations()
	former.run("ann admin /a")
	for want, stored := range map[rights.Level]storedGrantees{rights.None: backup, rights.Admin: present} {
		next := newLeader(t, "")
		next.leadWith(stored)
		if next.Grants.AddRevocations(t.Context(), outdated); next.level(basic("ann"), "/a") != want {
			t.Errorf("ann is %v, want %v", next.level(basic("ann"), "/a"), want)
		}
	}
}
