package marathon

import (
	"encoding/json"
	"reflect"
	"testing"
)

// TestNormalFormOfPods is the same for pods. Groups show them within their states and accept them in this form.
func TestNormalFormOfPods(t *testing.T) {
	for _, c := range []struct{ name, in, networks, endpoints string }{
		{"on the host", `"networks": [], "containers": [{"name": "a", "exec": {"command": {"shell": "s"}}, "endpoints": [{"name": "http"}]}]`,
			`[{"mode": "host"}]`, `[{"name": "http", "hostPort": 0, "protocol": ["tcp"]}]`},
		{"on a bridge", `"networks": [{"mode": "container/bridge"}], "containers": [{"name": "a", "exec": {"command": {"shell": "s"}}, "endpoints": [{"name": "http", "containerPort": 80}]}]`,
			`[{"mode": "container/bridge"}]`, `[{"name": "http", "containerPort": 80, "hostPort": 0, "protocol": ["tcp"]}]`},
		{"in a network", `"networks": [{"name": "blue"}], "containers": [{"name": "a", "exec": {"command": {"shell": "s"}}, "endpoints": [{"name": "http", "containerPort": 80}]}]`,
			`[{"mode": "container", "name": "blue"}]`, `[{"name": "http", "containerPort": 80, "protocol": ["tcp"]}]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHouse()
			h.must(t, "POST", "/v2/pods", `{"id": "/shop/pair", `+c.in+`}`)
			shown := h.must(t, "GET", "/v2/pods/shop/pair", "")
			var pod struct {
				Networks   any
				Containers []struct{ Endpoints any }
			}
			if err := json.Unmarshal([]byte(shown), &pod); err != nil {
				t.Fatal(err)
			}
			var want [2]any
			json.Unmarshal([]byte("["+c.networks+","+c.endpoints+"]"), &want)
			if got := [2]any{pod.Networks, pod.Containers[0].Endpoints}; !reflect.DeepEqual(got, want) {
				t.Errorf("it is\n     %s\nwant %s", plain(got), plain(want))
			}

			again := newHouse()
			again.must(t, "POST", "/v2/pods", shown)
			if got := again.must(t, "GET", "/v2/pods/shop/pair", ""); got != shown {
				t.Errorf("sent again, it is\n     %s\nwant %s", got, shown)
			}
			group := h.must(t, "GET", "/v2/groups", "")
			var plan struct{ Steps []any }
			json.Unmarshal([]byte(h.must(t, "PUT", "/v2/groups?force=true&dryRun=true", group)), &plan)
			for _, step := range plan.Steps {
				if text := plain(step); text != `{"actions":[{"action":"ScalePod","pod":"/shop/pair"}]}` {
					t.Errorf("its group, sent again, is changed: %s", text)
				}
			}
		})
	}
}
