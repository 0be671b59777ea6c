package node

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Only an unconfined executor can use its token for /api/v1, which launches nested containers.
func TestEndpointsOfTokens(t *testing.T) {
	key := access.NewTokens([]byte("key"))
	accepted := []access.Authenticator{key}
	guard := &access.Guard{Group: access.AgentEndpoints}
	guard.Authenticators = map[access.Realm][]access.Authenticator{access.ReadWrite: accepted, access.Executor: accepted}
	group := secrets.Scope{Group: "/shop"}.AddTo(nil)
	confined := &mesos.Labels{Labels: append(group.Labels, &mesos.Label{Key: new(rights.ConfinedLabel), Value: new("true")})}
	for name, test := range map[string]struct {
		order *local.LaunchContainer
		want  string
	}{
		"an executor":          {&local.LaunchContainer{Labels: group}, "/api/v1 /api/v1/executor /node-proof"},
		"a confined executor":  {&local.LaunchContainer{Labels: confined}, "/api/v1/executor /node-proof"},
		"the task of a group":  {&local.LaunchContainer{Labels: group, TaskId: &mesos.TaskID{}}, "/api/v1/executor /node-proof"},
		"a task without group": {&local.LaunchContainer{TaskId: &mesos.TaskID{}}, ""},
	} {
		test.order.ExecutorId = &mesos.ExecutorID{Value: new("e")}
		launch := &container.Launch{Order: test.order, Spec: &shim.Spec{}}
		if err := (tokens{Tokens: key, agent: "agent:5051"}).Shape(t.Context(), launch); err != nil {
			t.Fatal(err)
		}
		variable, token, _ := strings.Cut(strings.Join(launch.Spec.Environment, ""), "=")
		if issuer, err := url.Parse(token); err == nil && variable == nodekey.IssuerVariable {
			token = issuer.User.Username()
		}
		var reached []string
		for _, path := range []string{"/api/v1", "/api/v1/executor", nodekey.Path} {
			request := httptest.NewRequest(http.MethodPost, path, nil)
			request.Header.Set("Authorization", "Bearer "+token)
			note := func(http.ResponseWriter, *http.Request) { reached = append(reached, path) }
			guard.Protect(path, http.HandlerFunc(note)).ServeHTTP(httptest.NewRecorder(), request)
		}
		if got := strings.Join(reached, " "); got != test.want {
			t.Errorf("%s reaches %q, expected %q", name, got, test.want)
		}
	}
}
