package effects

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// app returns a definition. Each mount is SOURCE:PATH with an optional :RO or :shared; an absolute source is a path of the host.
func app(t *testing.T, id, image, fields string, mounts ...string) *pb.App {
	t.Helper()
	var volumes []string
	for _, mount := range mounts {
		parts := append(strings.Split(mount, ":"), "")
		source := fmt.Sprintf(`"persistent": {"name": %q, "shared": %t}`, parts[0], parts[2] == "shared")
		if strings.HasPrefix(mount, "/") {
			source = fmt.Sprintf(`"hostPath": %q`, parts[0])
		}
		volumes = append(volumes, fmt.Sprintf(`{%s, "containerPath": %q, "mode": %q}`, source, parts[1], map[bool]string{false: "RW", true: "RO"}[parts[2] == "RO"]))
	}
	a := &pb.App{}
	text := fmt.Sprintf(`{%s "id": %q, "container": {"docker": {"image": %q}, "volumes": [%s]}}`, fields, id, image, strings.Join(volumes, ","))
	if err := protojson.Unmarshal([]byte(text), a); err != nil {
		t.Fatal(err)
	}
	return a
}

// planOf returns the plan of an app. Its volumes are empty unless an existing app has them.
func planOf(after *pb.App, existing ...*pb.App) *pb.AppsPlanned {
	c := &pb.PlannedChange{After: after}
	for _, mount := range appdata.Mounts(after) {
		has := func(a *pb.App) bool { _, writes := appdata.MountOf(a, mount.Name); return writes }
		c.Volumes = append(c.Volumes, &pb.VolumeEffect{Name: mount.Name, Empty: !slices.ContainsFunc(existing, has)})
	}
	if i := slices.IndexFunc(existing, func(a *pb.App) bool { return a.GetId() == after.GetId() }); i >= 0 {
		c.Before = existing[i]
	}
	return &pb.AppsPlanned{Changes: []*pb.PlannedChange{c}}
}

func warningsOf(plan *pb.AppsPlanned) (texts []string) {
	for _, effect := range plan.Changes[0].Warnings {
		texts = append(texts, effect.Text)
	}
	return texts
}

func TestSecondWriter(t *testing.T) {
	existing := []*pb.App{app(t, "/db", "postgres:17", "", "data:/data:shared")}
	for name, test := range map[string]struct {
		after   *pb.App
		refused bool
	}{
		"other flags":   {app(t, "/pg", "postgres:17", `"cmd": "postgres -N 200",`, "data:/data"), true},
		"mirror":        {app(t, "/pg", "mirror:5000/library/postgres@sha256:1a", "", "data:/data"), true},
		"other program": {app(t, "/pg", "restic", "", "data:/data"), false},
		"other path":    {app(t, "/pg", "postgres:17", "", "data:/backups"), false},
		"reader":        {app(t, "/pg", "postgres:17", "", "data:/data:RO"), false},
		"shared":        {app(t, "/pg", "postgres:17", "", "data:/data:shared"), false},
	} {
		if got := Add(planOf(test.after, existing...), existing, nil, []string{"/db"}); (got != nil) != test.refused {
			t.Errorf("%s: got %v, want a refusal: %t", name, got, test.refused)
		}
		if got := Add(planOf(test.after, existing...), existing, []string{"/db"}, nil); got != nil {
			t.Errorf("%s, with its removal: %v", name, got)
		}
		if got := Add(planOf(test.after, existing...), existing, nil, nil); got != nil {
			t.Errorf("%s, in another group: %v", name, got)
		}
	}
}

func TestFormerApps(t *testing.T) {
	const (
		bridge = `"networks": [{"mode": "container/bridge"}],`
		empty  = "starts without the data of /db, which stays in the volume /db; to continue with it, first copy it to /pg with"
	)
	db, files := app(t, "/db", "store", bridge, "db:/data"), app(t, "/db", "store", "", "/srv/db:/data")
	many := []*pb.App{app(t, "/a", "a", "", "a:/a"), app(t, "/b", "b", "", "b:/b"), app(t, "/c", "c", "", "c:/c"), db}
	for name, test := range map[string]struct {
		existing      []*pb.App
		after         *pb.App
		removed, kept string // the beginning of the only warning
	}{
		"empty volume":          {[]*pb.App{db}, app(t, "/pg", "store:2", "", "pg:/data"), empty, empty},
		"other program":         {[]*pb.App{db}, app(t, "/pg", "other", "", "pg:/data"), empty, ""},
		"other path":            {[]*pb.App{db}, app(t, "/pg", "store", "", "pg:/files"), empty, ""},
		"no volume":             {[]*pb.App{db}, app(t, "/pg", "store", ""), "starts without the data of /db, because it lacks the volume /db", ""},
		"unrelated":             {[]*pb.App{db}, app(t, "/web", "web", ""), "", ""},
		"host name":             {[]*pb.App{db}, app(t, "/pg", "other", bridge, "db:/data"), "gets another host name than /db", ""},
		"members":               {[]*pb.App{app(t, "/db", "store", `"members": 3,`, "db:/data")}, app(t, "/pg", "other", `"members": 3,`, "db:/data"), "replaces all members of /db", ""},
		"network of the host":   {[]*pb.App{db}, app(t, "/pg", "other", "", "db:/data"), "", ""},
		"path of the host":      {[]*pb.App{files}, app(t, "/pg", "store:2", "", "/srv/db/:/data"), "writes to /srv/db at the same time as /db", "writes to /srv/db at"},
		"reader of such a path": {[]*pb.App{files}, app(t, "/pg", "store", "", "/srv/db:/data:RO"), "", ""},
		"all left volumes": {many, app(t, "/pg", "store", "", "pg:/data"), "starts without the data of /a, which stays in the volume /a, of /b, which stays in the " +
			"volume /b, of /c, which stays in the volume /c, and of further volumes; to", empty},
	} {
		var ids []string
		for _, a := range test.existing {
			ids = append(ids, a.GetId())
		}
		check := func(remove, unlisted []string, want string) {
			plan := planOf(test.after, test.existing...)
			Add(plan, test.existing, remove, unlisted)
			if got := warningsOf(plan); len(got) != min(1, len(want)) || !strings.HasPrefix(strings.Join(got, ""), want) {
				t.Errorf("%s, removing %v: got %q, want %q", name, remove, got, want)
			}
		}
		check(ids, nil, test.removed)
		check(nil, ids, test.kept)
	}
}

func TestHostPathOfAnotherGroup(t *testing.T) {
	on := func(host string) string { return `"constraints": [["@hostname", "LIKE", "` + host + `"]],` }
	writer := func(image, fields, mount string) *pb.App { return app(t, "/copy/db", image, fields, mount) }
	for name, test := range map[string]struct {
		before, after *pb.App
		warnings      int
	}{
		"copy":          {nil, writer("postgres:18", "", "/srv/pg/:/data"), 1},
		"changed path":  {writer("postgres", "", "/srv/copy:/data"), writer("postgres", on("host1"), "/srv/pg:/data"), 1},
		"existing pair": {writer("postgres", "", "/srv/pg:/data"), writer("postgres:18", "", "/srv/pg:/data"), 0},
		"other host":    {nil, writer("postgres", on("host2"), "/srv/pg:/data"), 0},
		"several hosts": {nil, writer("postgres", on("host.*"), "/srv/pg:/data"), 1},
		"other program": {nil, writer("restic", "", "/srv/pg:/data"), 0},
		"reader":        {nil, writer("postgres", "", "/srv/pg:/data:RO"), 0},
	} {
		existing := []*pb.App{app(t, "/shop/db", "postgres:17", on("host1"), "/srv/pg:/data")}
		if test.before != nil {
			existing = slices.Insert(existing, 0, test.before)
		}
		plan := planOf(test.after, existing...)
		if Add(plan, existing, nil, nil); len(warningsOf(plan)) != test.warnings {
			t.Errorf("%s: got %q, want %d warnings", name, warningsOf(plan), test.warnings)
		}
	}
}
