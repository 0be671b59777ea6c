package apply

import "testing"

func TestRenameWithOtherChanges(t *testing.T) {
	database := func(image, cmd, mode string, shared bool) object {
		return object{"cmd": cmd, "container": object{"docker": object{"image": image}, "volumes": []any{
			object{"containerPath": "/data", "mode": mode, "persistent": object{"name": "data", "shared": shared}},
		}}}
	}
	stored := map[string]map[string]any{"/db": database("postgres:17", "", "RW", true)}
	for name, test := range map[string]struct {
		after   object
		refused bool
	}{
		"other flags":   {database("postgres:17", "postgres -N 200", "RW", false), true},
		"mirror":        {database("mirror:5000/library/postgres@sha256:1a", "", "RW", false), true},
		"other program": {database("restic", "", "RW", false), false},
		"reader":        {database("postgres:17", "", "RO", false), false},
		"shared":        {database("postgres:17", "", "RW", true), false},
	} {
		created := []change{{Kind: app, ID: "/pg", Action: create, after: test.after}}
		if err := checkRenames(created, []change{{Kind: app, ID: "/db", Action: keep}}, stored); (err != nil) != test.refused {
			t.Errorf("%s: got %v, want a refusal: %t", name, err, test.refused)
		}
		if err := checkRenames(created, []change{{Kind: app, ID: "/db", Action: remove}}, stored); err != nil {
			t.Errorf("%s, with --prune: %v", name, err)
		}
	}
}

func TestHostPathOfAnotherGroup(t *testing.T) {
	writer := func(image, hostPath, mode, host string) object {
		fields := object{"container": object{"docker": object{"image": image}, "volumes": []any{object{"containerPath": "/data", "hostPath": hostPath, "mode": mode}}}}
		if host != "" {
			fields["constraints"] = []any{[]any{"@hostname", "LIKE", host}}
		}
		return fields
	}
	for name, test := range map[string]struct {
		before, after object
		warnings      int
	}{
		"copy":          {nil, writer("postgres:18", "/srv/pg/", "RW", ""), 1},
		"changed path":  {writer("postgres", "/srv/copy", "RW", ""), writer("postgres", "/srv/pg", "RW", "host1"), 1},
		"existing pair": {writer("postgres", "/srv/pg", "RW", ""), writer("postgres:18", "/srv/pg", "RW", ""), 0},
		"other host":    {nil, writer("postgres", "/srv/pg", "RW", "host2"), 0},
		"other program": {nil, writer("restic", "/srv/pg", "RW", ""), 0},
		"reader":        {nil, writer("postgres", "/srv/pg", "RO", ""), 0},
	} {
		changes := []change{{Kind: app, ID: "/copy/db", after: test.after}}
		warnOfSharedPaths(changes, nil, map[string]map[string]any{"/shop/db": writer("postgres:17", "/srv/pg", "RW", "host1"), "/copy/db": test.before})
		if got := changes[0].Warnings; len(got) != test.warnings {
			t.Errorf("%s: got %q, want %d warnings", name, got, test.warnings)
		}
	}
}
