package hosts

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// hostsWithRoles returns hosts named a, b, … for a text with L (leads), F (follows), M (missing) and - (no master).
func hostsWithRoles(roles string) (all []*host) {
	for i, role := range roles {
		name := string(rune('a' + i))
		all = append(all, &host{address: name, name: name, agentID: name})
		if role != '-' {
			all[i].master = &local.QuorumMember{Leading: role == 'L', Present: role != 'M'}
		}
	}
	return all
}

func TestOrderOfHosts(t *testing.T) {
	for _, c := range []struct{ roles, current, want string }{{"-LFF-", "", "cdbae"}, {"LFM", "", "cba"}, {"LFF", "a", "abc"}} {
		all, record, got := hostsWithRoles(c.roles), &local.HostMaintenance{}, ""
		for _, h := range all {
			record.Hosts = append(record.Hosts, &local.MaintainedHost{Name: h.address})
		}
		if c.current != "" {
			record.Host(c.current).Phase = local.MaintainedHost_DOWN
		}
		for range all {
			h := nextHost(record, all, all)
			got, record.Host(h.address).Phase = got+h.name, local.MaintainedHost_DONE
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.roles, got, c.want)
		}
	}
}

func TestFirstHostMayGoDown(t *testing.T) {
	for roles, want := range map[string]bool{"L": true, "FL": true, "FLF": true, "FLM": false, "LFM": false, "MLF": true, "-LFM": true, "FLFFM": true, "FLFMM": false} {
		if all := hostsWithRoles(roles); (checkQuorum(all, all[0]) == nil) != want {
			t.Errorf("%s: want %v", roles, want)
		}
	}
}

func TestOutages(t *testing.T) {
	const here, there = `{"state": "TASK_RUNNING", "slaveId": "a"}`, `{"state": "TASK_RUNNING", "slaveId": "b"}`
	for _, c := range []struct{ roles, fields, state, want string }{
		{"L-", `"tasks": [` + here + `]`, "movable", ""},
		{"L-", `"tasks": [` + here + `]`, "blocked", ""}, // The loop waits instead.
		{"L-", `"tasks": [` + here + `]`, "pinned", "because of a reason"},
		{"L-", `"tasks": [` + here + `,` + there + `]`, "pinned", ""},
		{"L", `"tasks": [` + here + `]`, "movable", "no other host"},
		{"L-", `"constraints": [["hostname", "IS", "a"]]`, "movable", "its constraints"},
		{"L-", `"constraints": [["hostname", "UNIQUE"]]`, "movable", ""},
	} {
		w, all := workloads{apps: make([]marathonapi.App, 1)}, hostsWithRoles(c.roles)
		if err := json.Unmarshal([]byte(`{"id": "/db", `+c.fields+`}`), &w.apps[0]); err != nil {
			t.Fatal(err)
		}
		got := w.outage(&pb.Move{AppId: "/db", State: c.state, Reason: "of a reason"}, all, all[0])
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestTimeoutNamesOverride(t *testing.T) {
	m := &maintenance{cluster: &cluster{notes: io.Discard}}
	err := m.retry(t.Context(), func() error { return appObstacle("/shop/db", "isn't healthy") })
	if cli.StatusOf(cli.ForScripts(err)) != cli.StatusNotRunning || !strings.Contains(err.Error(), "repeat it with --ignore_apps=/shop/db") {
		t.Errorf("got %v", err)
	}
	if err := m.retry(t.Context(), func() error { return permanent{errReactivated} }); !errors.Is(err, errReactivated) {
		t.Errorf("got %v", err)
	}
}
