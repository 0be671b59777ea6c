package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// All processes in an executor's container can read its token, so the token must not allow running commands as another
// user.
func TestExecutorTokenCantChangeUser(t *testing.T) {
	a := goldenAgent(t)
	framework := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("f")}, Name: new("f"), User: new("alice")}
	facts := []*local.AgentFact{{Fact: &local.AgentFact_Framework{Framework: &local.LocalFrameworkChanged{Framework: framework}}}}
	for container, user := range map[string]*string{"of-alice": nil, "of-root": new("root")} {
		info := &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &container}, FrameworkId: framework.Id, Command: &mesos.CommandInfo{User: user}}
		facts = append(facts, executorFact(info, localExecutor{ID: container, Container: container}, "RUNNING"))
	}
	a.View().Receive(nil, actors.PID{}, &local.AgentViewChanged{Facts: facts})
	for _, call := range []string{"LAUNCH_CONTAINER", "LAUNCH_NESTED_CONTAINER", "LAUNCH_NESTED_CONTAINER_SESSION"} {
		for _, test := range []struct {
			within, user string
			refused      bool
		}{
			{"of-alice", "", false}, {"of-alice", "alice", false}, {"of-alice", "root", true}, {"of-alice", "bob", true}, {"of-root", "bob", false},
		} {
			body := fmt.Sprintf(`{"type":%q,%q:{"container_id":{"value":"c","parent":{"value":%q}},"command":{"value":"id","user":%q}}}`,
				call, strings.ToLower(call), test.within, test.user)
			r := httptest.NewRequest(http.MethodPost, "/api/v1", strings.NewReader(body))
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			a.ServeHTTP(w, r.WithContext(access.With(r.Context(), access.Principal{Claims: map[string]string{"cid": test.within}})))
			if got := w.Code == http.StatusForbidden; got != test.refused {
				t.Errorf("%s in the container %s as %q: %d %s", call, test.within, test.user, w.Code, w.Body)
			}
		}
	}
}

// A deployer may enter only the confined tasks of its groups. Tasks from before the label troupe.group have theirs in the ID.
func TestDeployersEnterOnlyConfinedTasks(t *testing.T) {
	grants := &access.Grants{Credentials: access.NewCredentials(access.Credential{Principal: "dev", Secret: "s"}, access.Credential{Principal: "guest", Secret: "s"})}
	grants.Lead(&access.Store{Ask: func(context.Context, proto.Message) (proto.Message, error) {
		return &local.GranteesListed{Enforced: true, Grantees: []*local.Grantee{
			{Principal: "dev", Grants: []*local.Grant{{Group: "/shop", Level: "deployer"}}}, {Principal: "guest", Grants: []*local.Grant{{Group: "/shop", Level: "viewer"}}},
		}}, nil
	}})
	accepted := []access.Authenticator{access.Basic{Credentials: grants.Credentials}}
	a := NewAgent(AgentConfig{Containers: goldenAgent(t).config.Containers, Access: &access.Guard{
		Group: access.AgentEndpoints, Grants: grants, Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: accepted, access.ReadWrite: accepted},
	}})
	framework := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("f")}, Name: new("marathon"), User: new("root")}
	facts := append(goldenLocalFacts(t), &local.AgentFact{Fact: &local.AgentFact_Framework{Framework: &local.LocalFrameworkChanged{Framework: framework}}})
	for container, one := range map[string]struct {
		id     string
		labels []string
	}{
		"own": {"a", []string{secrets.GroupLabel, "/shop/eu", rights.ConfinedLabel, "true"}}, "unconfined": {"b", []string{secrets.GroupLabel, "/shop"}},
		"other": {"c", []string{secrets.GroupLabel, "/shop2", rights.ConfinedLabel, "true"}}, "old": {"shop_web.instance-1._app.1", nil}, "plain": {"shop_web", nil},
	} {
		info := &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &one.id}, FrameworkId: framework.Id, Labels: &mesos.Labels{}}
		for pair := range slices.Chunk(one.labels, 2) {
			info.Labels.Labels = append(info.Labels.Labels, &mesos.Label{Key: &pair[0], Value: &pair[1]})
		}
		sandbox := t.TempDir() + "/frameworks/f/executors/" + one.id + "/runs/" + container
		if err := errors.Join(os.MkdirAll(sandbox, 0o755), os.WriteFile(sandbox+"/stdout", nil, 0o644), os.WriteFile(sandbox+"/data", nil, 0o644)); err != nil {
			t.Fatal(err)
		}
		facts = append(facts, executorFact(info, localExecutor{ID: one.id, Container: container, Directory: sandbox}, "RUNNING"))
	}
	a.View().Receive(nil, actors.PID{}, &local.AgentViewChanged{Facts: facts})
	allows := func(user, target, body string) bool {
		r, w := httptest.NewRequest(http.MethodPost, target, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.SetBasicAuth(user, "s")
		a.ServeHTTP(w, r)
		return w.Code != http.StatusForbidden
	}
	for _, test := range []struct {
		user, container, id string
		enters, sees        bool
	}{
		{"dev", "own", "a", true, true}, {"guest", "own", "a", false, true}, {"dev", "unconfined", "b", false, true}, {"dev", "other", "c", false, false},
		{"dev", "old", "shop_web.instance-1._app.1", false, true}, {"dev", "plain", "shop_web", false, false},
	} {
		call := func(kind string) bool {
			return allows(test.user, "/api/v1", fmt.Sprintf(`{"type":%q,%q:{"container_id":{"value":"c","parent":{"value":%q}},"command":{"value":"id","user":"root"}}}`,
				kind, strings.ToLower(kind), test.container))
		}
		file := func(name string) bool {
			return allows(test.user, "/files/download?path=/frameworks/f/executors/"+test.id+"/runs/latest/"+name, "")
		}
		if call("LAUNCH_NESTED_CONTAINER_SESSION") != test.enters || call("WAIT_CONTAINER") != test.enters || file("data") != test.enters ||
			file("stdout") != test.sees || call("LAUNCH_NESTED_CONTAINER") {
			t.Errorf("%+v", test)
		}
	}
}
