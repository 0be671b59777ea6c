package apps

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/namedvolume"
)

// An update warns if the new image keeps its files at another path.
func TestMovedData(t *testing.T) {
	image := func(volume string, env ...string) *namedvolume.ImagePaths {
		return namedvolume.PathsOfImage(map[string]struct{}{volume: {}, "/tmp": {}}, env)
	}
	declared := map[string]*namedvolume.ImagePaths{
		"pg:17": image("/pg/data", "PGDATA=/pg/data", "HOME=/pg/data"), "pg:17.1": image("/pg/data", "PGDATA=/pg/data/", "HOME=/root"),
		"pg:17b": image("/pg/data", "PGDATA=/pg/data/b"), "pg:18": image("/pg"), "pg@sha256:18": image("/pg"),
	}
	lookUp := func(image string) (namedvolume.ImagePaths, error) {
		if declared[image] == nil {
			return namedvolume.ImagePaths{}, errors.New("unknown image")
		}
		return *declared[image], nil
	}
	app := func(image, volume string) (fields map[string]any) {
		if err := json.Unmarshal(fmt.Appendf(nil, `{"container": {"docker": {"image": %q}, "volumes": [%s]}}`, image, volume), &fields); err != nil {
			t.Fatal(err)
		}
		return fields
	}
	const data, outer, readOnly = `{"containerPath": "/pg/data", "mode": "RW"}`, `{"containerPath": "/pg", "mode": "RW"}`, `{"containerPath": "/conf", "mode": "RO"}`
	overriding := app("pg:17b", data)
	overriding["env"] = map[string]any{"PGDATA": "/pg/data"}
	for name, test := range map[string]struct {
		change PlannedService
		want   string
	}{
		"moved":         {PlannedService{Before: app("pg:17", data), After: app("pg:18", data)}, "a VOLUME at /pg,"},
		"pulled":        {PlannedService{Before: app("pg:17", data), After: app("pg:17", data), NewImages: []string{"pg@sha256:18"}}, "a VOLUME at /pg,"},
		"renamed":       {PlannedService{PredecessorImage: "pg:17", After: app("pg:18", data)}, "a VOLUME at /pg,"},
		"variable":      {PlannedService{Before: app("pg:17", data), After: app("pg:17b", data)}, "sets PGDATA to /pg/data/b instead of /pg/data"},
		"own variable":  {PlannedService{Before: app("pg:17", data), After: overriding}, ""},
		"same folders":  {PlannedService{Before: app("pg:17", data), After: app("pg:17.1", data)}, ""},
		"covered":       {PlannedService{Before: app("pg:17", outer), After: app("pg:18", outer)}, ""},
		"without data":  {PlannedService{Before: app("pg:17", readOnly), After: app("pg:18", readOnly)}, ""},
		"new app":       {PlannedService{After: app("pg:18", data)}, ""},
		"unknown image": {PlannedService{Before: app("pg:17", data), After: app("pg:19", data)}, ""},
	} {
		if got := test.change.movedData(lookUp); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
