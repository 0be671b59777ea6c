package merge

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon"
)

// example contains the members of JSON objects. It has either merged or conflicts.
type example struct{ name, base, edited, current, merged, conflicts string }

func TestApps(t *testing.T) {
	check(t, &marathon.App{}, []example{
		{"scaled", `"mem": 1, "instances": 1`, `"mem": 2, "instances": 1`, `"mem": 1, "instances": 0`, `"mem": 2, "instances": 0`, ""},
		{"removed and added", `"cmd": "a"`, ``, `"cmd": "a", "user": "b"`, `"user": "b"`, ""},
		{"same change", `"mem": 1`, `"mem": 2`, `"mem": 2`, `"mem": 2`, ""},
		{"same fields", `"mem": 1, "cpus": 1`, `"mem": 2, "cpus": 2`, `"mem": 3, "cpus": 3`, "", "cpus, mem"},
		{"zero and absent", `"priority": 1`, `"priority": 0`, ``, "", "priority"},
		{"other keys", `"env": {"A": "1", "B": "1"}`, `"env": {"A": "2", "C": "2"}`, `"env": {"A": "1", "B": "1", "D": "3"}`, `"env": {"A": "2", "C": "2", "D": "3"}`, ""},
		{"first keys", ``, `"labels": {"a": ""}`, `"labels": {"b": "1"}`, `"labels": {"a": "", "b": "1"}`, ""},
		{"last key", `"labels": {"a": "1"}`, `"labels": {"a": "1", "b": "1"}`, ``, `"labels": {"b": "1"}`, ""},
		{"same keys", `"env": {"A": "1", "B": "1"}`, `"env": {"A": {"secret": "a"}}`, `"env": {"A": "3", "B": "3"}`, "", "env.A, env.B"},
		{"other nested fields", `"container": {"docker": {"image": "a"}}`, `"container": {"docker": {"image": "b"}}`,
			`"container": {"docker": {"image": "a", "privileged": true}}`, `"container": {"docker": {"image": "b", "privileged": true}}`, ""},
		{"same nested field", `"container": {"docker": {"image": "a"}}`, `"container": {"docker": {"image": "b"}}`,
			`"container": {"docker": {"image": "c"}}`, "", "container.docker.image"},
		{"changed and removed", `"autoscale": {"max": 2}`, `"autoscale": {"max": 3}`, ``, "", "autoscale"},
		{"list", `"args": ["a"]`, `"args": ["a", "b"]`, `"args": ["c", "a"]`, "", "args"},
		{"free value", `"unreachableStrategy": 1`, `"unreachableStrategy": "disabled"`, `"unreachableStrategy": {}`, "", "unreachableStrategy"},
	})
}

func TestJobs(t *testing.T) {
	variables := func(pairs ...string) string {
		for i, pair := range pairs {
			pairs[i] = `{"name": "` + pair[:1] + `", "value": "` + pair[1:] + `"}`
		}
		return `"environmentVariables": [` + strings.Join(pairs, ",") + `]`
	}
	check(t, &chronos.Job{}, []example{
		{"disabled", `"command": "a"`, `"command": "b"`, `"command": "a", "disabled": true`, `"command": "b", "disabled": true`, ""},
		{"enabled", `"disabled": true`, ``, `"disabled": true, "mem": 2`, `"mem": 2`, ""},
		{"other variables", variables("A1", "B1", "C1"), variables("E2", "A2", "C1"), variables("D3", "A1", "B1"), variables("D3", "A2", "E2"), ""},
		{"same variables", variables("A1", "B1"), variables("A2", "B2"), variables("A3"), "", "environmentVariables.A, environmentVariables.B"},
		{"repeated variable", variables("A1", "A2"), variables("A1", "A2", "B1"), variables("A1", "A3"), "", "environmentVariables"},
	})
}

func check(t *testing.T, empty proto.Message, examples []example) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			parse := func(members string) proto.Message {
				message := proto.Clone(empty)
				if err := protojson.Unmarshal([]byte("{"+members+"}"), message); err != nil {
					t.Fatal(err)
				}
				return message
			}
			edited, current := parse(e.edited), parse(e.current)
			switch merged, err := Edit(parse(e.base), edited, current); {
			case e.conflicts != "":
				if err == nil || !strings.Contains(err.Error(), "for "+e.conflicts+";") {
					t.Errorf("got the error %v, want conflicts in %s", err, e.conflicts)
				}
			case err != nil || !proto.Equal(merged, parse(e.merged)):
				t.Errorf("got %v, %v; want %s", merged, err, e.merged)
			}
			if !proto.Equal(edited, parse(e.edited)) || !proto.Equal(current, parse(e.current)) {
				t.Errorf("the arguments were modified: %v, %v", edited, current)
			}
		})
	}
}
