package api

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
)

// An endpoint without a row would refuse everybody, and a row of another endpoint would never be checked.
func TestPermissionsMatchEndpoints(t *testing.T) {
	for _, daemon := range []endpoints{NewMaster(MasterConfig{}).endpoints(), NewAgent(AgentConfig{}).endpoints()} {
		for path, rule := range daemon.rules() {
			listed := slices.ContainsFunc(daemon.permissions, func(row permission) bool { return strings.TrimSuffix(row.path, "/") == path })
			if listed != dependsOnLevels(rule) {
				t.Errorf("%s: listed in permissions.go: got %t, want %t", path, listed, !listed)
			}
		}
	}
}

func TestUnlistedRequestsAreRefused(t *testing.T) {
	never := func(w http.ResponseWriter, _ *http.Request) bool { w.WriteHeader(http.StatusTeapot); return false }
	daemon := endpoints{permissions: []permission{{"GET", "/things", filtered}, {"POST", "/things", never}, {"DELETE", "/things/", filtered}}}
	for line, want := range map[string]int{
		"GET /things": http.StatusOK, "HEAD /things/": http.StatusOK, "DELETE /things/a": http.StatusOK, "POST /things": http.StatusTeapot,
		"DELETE /things": http.StatusMethodNotAllowed, "GET /things/a": http.StatusMethodNotAllowed, "GET /forgotten": http.StatusForbidden,
	} {
		method, path, _ := strings.Cut(line, " ")
		w, served := httptest.NewRecorder(), false
		one := endpoint{path: "/" + strings.Split(path, "/")[1], rule: access.Rule{}.ByGroup(), serve: func(http.ResponseWriter, *http.Request) { served = true }}
		daemon.authorized(one)(w, httptest.NewRequest(method, path, nil))
		if w.Code != want || served != (want == http.StatusOK) {
			t.Errorf("%s: got status %d and served=%t, want status %d", line, w.Code, served, want)
		}
	}
}
