package apps

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
)

// Dependencies are imported first, whether apps or groups declare them.
func TestServicesInDependencyOrder(t *testing.T) {
	var found services
	found.collect(serviceGroup{ID: "/", Groups: []serviceGroup{
		{ID: "/shop", Apps: []map[string]any{
			{"id": "/shop/api", "dependencies": []any{"sql", "/shop/cache"}}, {"id": "/shop/cache", "dependencies": []any{"/shop/api"}}, {"id": "/shop/sql"},
		}},
		{ID: "/front", Dependencies: []string{"/shop"}, Apps: []map[string]any{{"id": "/front/web"}}},
		{ID: "/all", Pods: []map[string]any{{"id": "/all/pair"}}},
	}})
	found.sort()
	var order []string
	for _, one := range found.all {
		order = append(order, one.ID)
	}
	// Marathon rejects cycles, but sorting one would still end.
	if want := []string{"/all/pair", "/shop/sql", "/shop/cache", "/shop/api", "/front/web"}; !slices.Equal(order, want) {
		t.Errorf("the order is %v, want %v", order, want)
	}
}

// Scaling a pod keeps its other scaling settings.
func TestPodsKeepMaxInstances(t *testing.T) {
	pod := newService(map[string]any{"id": "/pair", "scaling": map[string]any{"kind": "fixed", "instances": 1.0, "maxInstances": 3.0}}, true)
	scaling, _ := pod.with(2).Fields["scaling"].(map[string]any)
	if scaling["instances"] != 2 || scaling["maxInstances"] != 3.0 || pod.instances() != 1 {
		t.Errorf("scaling from 1 to 2 of at most 3 changed the instances to %v, before: %d", scaling, pod.instances())
	}
}

// Special characters of URLs are part of the ID, so that a misspelled ID doesn't match another app.
func TestAppPaths(t *testing.T) {
	for id, want := range map[string]string{"web": "/v2/apps/web/restart", "/shop//web/": "/v2/apps/shop/web/restart", "web#2?force=true": "/v2/apps/web%232%3Fforce=true/restart"} {
		if got := builtin.AppPath(id, "/restart"); got != want {
			t.Errorf("%q is at %s, want %s", id, got, want)
		}
	}
}

// Scripts for the first releases expect status 1 if an app doesn't exist. Commands for other objects return 3.
func TestStatusForMissingApps(t *testing.T) {
	marathon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/info" {
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, `{"message": "App '/none' does not exist"}`)
		}
	}))
	defer marathon.Close()
	for _, args := range [][]string{{"show", "none"}, {"scale", "none", "2"}, {"delete", "none"}} {
		command := Commands()[0]
		command.SetArgs(append(args, "--marathon="+marathon.URL))
		command.SilenceErrors, command.SilenceUsage = true, true
		if err := command.Execute(); err == nil || err.Error() != "App '/none' does not exist" || cli.StatusOf(err) != 1 {
			t.Errorf("%q: status %d, %v", args, cli.StatusOf(err), err)
		}
	}
}
