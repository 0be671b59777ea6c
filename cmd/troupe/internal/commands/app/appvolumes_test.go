package app

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestVolumeFlag(t *testing.T) {
	const existing = `"container": {"volumes": [{"containerPath": "/a", "persistent": {"name": "old", "size": 5}}]}`
	const anonymous = `"container": {"volumes": [{"containerPath": "/data", "persistent": {"name": "db-data-688f8d73"}}]}`
	for _, test := range []struct{ has, flags, want string }{
		{"", "/a:2GB", `"containerPath":"/a","mode":"RW","persistent":{"name":"db","size":2048}}]},"id":"shop/db","unreachableStrategy":"disabled"`},
		{"", "data:/a:ro", `"mode":"RO","persistent":{"name":"data"}`},
		{"", "data:files:64", `"containerPath":"files","mode":"RW","persistent":{"name":"data","size":64}`},
		{existing, "/a/:10MB", `[{"containerPath":"/a","mode":"RW","persistent":{"name":"old","size":10}}]},"id":"shop/db"}`},
		{existing, "/b", `"size":5}},{"containerPath":"/b","mode":"RW","persistent":{"name":"db"}}`},
		{anonymous, "extra:/extra", `"unreachableStrategy":"disabled","upgradeStrategy":{"maximumOverCapacity":0,`},
		{anonymous, "own:/data", `"unreachableStrategy":"disabled"`},
		{anonymous, "/data:10MB", `"size":10}}]},"id":"shop/db"}`},
		{"", "/a /b", "a second volume needs a name"},
		{"", "/srv:/a", "a path of the host needs hostPath"},
		{"", "data:/a:big", `invalid size "big"`},
		{"", "data:", "expected [NAME:]PATH[:SIZE]"},
	} {
		app := map[string]any{"id": "shop/db"}
		if err := json.Unmarshal([]byte("{"+test.has+"}"), &app); err != nil {
			t.Fatal(err)
		}
		err := addVolumes(app, strings.Fields(test.flags))
		got, _ := json.Marshal(app)
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), test.want) {
			t.Errorf("%s: got %s, want %s", test.flags, got, test.want)
		}
	}
}
