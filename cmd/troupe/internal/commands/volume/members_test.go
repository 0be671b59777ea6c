package volume

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/snapshots"
)

func replicatedDatabase(t *testing.T) (b beforeRestore) {
	const apps = `[{"id": "/shop/db", "members": 3, "container": {"volumes": [
		{"persistent": {"name": "data"}}, {"persistent": {"name": "log"}}, {"persistent": {"name": "certs"}, "mode": "RO"}]}}]`
	if err := errors.Join(json.Unmarshal([]byte(apps), &b.apps), json.Unmarshal([]byte(apps), &b.sets)); err != nil {
		t.Fatal(err)
	}
	for _, mount := range []string{"certs", "data", "log"} {
		for _, name := range appid.Volumes("/shop/db", mount, 3) {
			b.volumes = append(b.volumes, marathonapi.Volume{ID: name, Name: name, MemberOf: "/shop/db"})
		}
	}
	return b
}

func TestNameOfMemberMeansItsVolumes(t *testing.T) {
	b := replicatedDatabase(t)
	b.volumes = append(b.volumes, marathonapi.Volume{Name: "/shop/db-2"})
	for name, want := range map[string]string{"/shop/db-1": "/shop/data-1 /shop/log-1", "/shop/log-1": "/shop/log-1", "/shop/db-2": "", "/shop/db-3": ""} {
		if got := strings.Join(b.memberVolumes(name), " "); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestWholeSetGetsNewestHealthySnapshot(t *testing.T) {
	status := &snapshots.Status{Settings: &snapshots.Settings{}, Snapshots: []*snapshots.Snapshot{
		{Id: "aaaaaaaa", Volume: "/shop/data-0", Time: 1}, {Id: "bbbbbbbb", Volume: "/shop/data-1", Time: 2},
		{Id: "cccccccc", Volume: "/shop/data-2", Time: 3, Behind: true}, {Id: "dddddddd", Volume: "/shop/log-2", Time: 4},
	}}
	users := restoreplan.Define(replicatedDatabase(t).apps)
	for choice, want := range map[string]string{"latest": "/shop/data-1", "2020-01-01 10:00": "/shop/data-1", "aaaaaaaa": "/shop/data-0", "unknown": "/shop/data-0"} {
		if got := chooseMember(status, users, "/shop/data-0", choice); got != want {
			t.Errorf("%s: got %s, want %s", choice, got, want)
		}
	}
}
