package imports

import "testing"

func TestForbidden(t *testing.T) {
	for _, tc := range []struct {
		from, to  string
		test      bool
		forbidden bool
	}{
		{"messages/codec", "messages/mesos/v1", false, false},
		{"messages/codec", "actors", false, true},
		{"actors/master", "messages/local", false, false},
		{"actors/master", "actors", false, false},
		{"actors/master", "actors/agent", false, true},
		{"actors/master", "actors/agent", true, true},
		{"actors/master", "actors/live", false, true},
		{"actors/master", "actors/actortest", true, false},
		{"actors/master", "actors/ordered", false, false},
		{"actors/master", "actors/image", false, false},
		{"actors/image", "actors/live", false, true},
		{"actors/image", "messages/codec", false, false},
		{"actors/ordered", "actors", false, true},
		{"actors/master", "cluster/api", false, true},
		{"actors/framework/examples/wordcount", "actors/framework", false, false},
		{"actors/framework/marathon", "actors/framework/marathon/internal/storage", false, false},
		{"actors/framework/marathon/internal/storage", "actors/framework/marathon/internal/placement", false, false},
		{"actors/framework/marathon/internal/task", "actors/framework/marathon/internal/storage", false, true},
		{"actors/framework/marathon/internal/storage", "actors/framework/marathon", true, true},
		{"actors/framework/marathon", "actors/framework/marathon/internal/unlisted", false, true},
		{"actors/framework/marathon/internal/storage", "actors/live", false, true},
		{"cluster/api", "actors", false, false},
		{"cluster/api", "actors/ordered", false, false},
		{"cluster/api", "actors/live", false, true},
		{"cluster/api", "isolation/container", false, true},
		{"isolation/container", "cluster/api", false, true},
		{"isolation/container", "actors", false, false},
		{"cmd/troupe/internal/commands/benchmark", "benchmarks/internal/report", false, true},
		{"cmd/e2e", "benchmarks/internal/report", true, true},
		{"benchmarks", "cmd/loadgen", false, false},
		{"cmd/troupe", "actors/master", false, false},
		{"cmd/troupe/internal/commands/tasks", "cmd/node", false, true},
		{"cmd/troupe/internal/commands/tasks", "cmd/node", true, false},
		{"cmd/troupe/internal/commands/tasks", "cmd/driver", false, false},
		{"cmd/troupe/internal/commands/tasks", "cmd/chaos", false, true},
		{"cmd/internal/cli", "isolation/host", false, true},
		{"cmd/troupe/internal/client/apps", "cluster/haproxy", false, true},
		{"cmd/troupe/internal/commands/apply", "cluster/api/marathon", false, false},
		{"cmd/troupe/internal/commands/operator", "cluster/quorum", false, true},
		{"cmd/troupe/internal/commands/operator", "cmd/troupe/internal/commands/daemon", false, true},
		{"cmd/troupe/internal/lib/compose", "cmd/internal/cli", false, true},
		{"cmd/troupe/internal/lib/compose", "cmd/troupe/internal/commands/app", true, true},
		{"cmd/troupe/internal/lib/compose", "cmd/internal/document", false, false},
		{"cmd/internal/document", "cmd/internal/flags", false, true},
		{"cmd/troupe/internal/commands/apply", "cmd/troupe/internal/lib/compose", false, false},
		{"cmd/troupe/internal/commands/apply", "cmd/troupe/internal/commands/app", false, true},
		{"cmd/troupe/internal/commands/apply", "cmd/troupe/internal/client/apps", false, false},
		{"cmd/troupe/internal/client/apps", "cmd/troupe/internal/commands/app", false, true},
		{"cmd/troupe/internal/lib/terminal", "cmd/troupe/internal/client/apps", false, true},
		{"actors/master", "actors/internal/panics", false, true},
		{"cmd/driver", "isolation/host", false, true},
		{"cluster/client", "cluster/quorum", false, true},
		{"cluster/api", "cluster/quorum", false, false},
		{"cmd/troupe/internal/commands/daemon", "cmd/node", false, false},
		{"cmd/troupe/program", "cmd/troupe/internal/commands/daemon", false, false},
		{"actors/live", "isolation/host/hosttest", true, false},
		{"actors/live", "isolation/host/hosttest", false, true},
		{"actors/live", "isolation/host", true, true},
		{"cluster/zookeeper/zktest", "isolation/host/hosttest", false, false},
	} {
		got := Forbidden(module+tc.from, module+tc.to, tc.test)
		if (got != "") != tc.forbidden {
			t.Errorf("%s -> %s (test: %v): %q, want forbidden: %v", tc.from, tc.to, tc.test, got, tc.forbidden)
		}
	}
	if Forbidden(module+"cmd/troupe/internal/lib/compose", "github.com/spf13/cobra", false) == "" {
		t.Error("the translation of Compose must not import cobra")
	}
	if Forbidden(module+"actors/live", protoactor+"/actor", false) != "" {
		t.Error("actors/live may import protoactor")
	}
	if Forbidden(module+"actors/master", protoactor+"/actor", false) == "" {
		t.Error("actors/master must not import protoactor")
	}
}

func TestAliases(t *testing.T) {
	for alias, want := range map[string]bool{"access": false, "clusteraccess": false, "_": false, "_test": false, "identity": true} {
		if got := hides(alias, "access", module+"cluster/access"); got != want {
			t.Errorf("%s: got %v, want %v", alias, got, want)
		}
	}
}
