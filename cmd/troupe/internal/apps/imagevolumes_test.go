package apps

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
)

// An update warns if the new image keeps its files in a folder that the app's volume doesn't cover.
func TestMovedImageVolumes(t *testing.T) {
	declared := map[string][]string{"pg:17": {"/pg/data", "/tmp"}, "pg:17.1": {"/pg/data", "/tmp"}, "pg:18": {"/pg", "/tmp"}, "pg@sha256:18": {"/pg"}}
	lookUp := func(image string) ([]string, error) {
		if declared[image] == nil {
			return nil, errors.New("unknown image")
		}
		return declared[image], nil
	}
	app := func(image, volume string) (fields map[string]any) {
		if err := json.Unmarshal(fmt.Appendf(nil, `{"container": {"docker": {"image": %q}, "volumes": [%s]}}`, image, volume), &fields); err != nil {
			t.Fatal(err)
		}
		return fields
	}
	const data, outer, readOnly = `{"containerPath": "/pg/data", "mode": "RW"}`, `{"containerPath": "/pg", "mode": "RW"}`, `{"containerPath": "/conf", "mode": "RO"}`
	for name, test := range map[string]struct {
		change PlannedService
		want   []string
	}{
		"moved":         {PlannedService{Before: app("pg:17", data), After: app("pg:18", data)}, []string{"/pg"}},
		"pulled":        {PlannedService{Before: app("pg:17", data), After: app("pg:17", data), NewImages: []string{"pg@sha256:18"}}, []string{"/pg"}},
		"same folders":  {PlannedService{Before: app("pg:17", data), After: app("pg:17.1", data)}, nil},
		"covered":       {PlannedService{Before: app("pg:17", outer), After: app("pg:18", outer)}, nil},
		"without data":  {PlannedService{Before: app("pg:17", readOnly), After: app("pg:18", readOnly)}, nil},
		"new app":       {PlannedService{After: app("pg:18", data)}, nil},
		"unknown image": {PlannedService{Before: app("pg:17", data), After: app("pg:19", data)}, nil},
	} {
		if got := test.change.movedImageVolumes(lookUp); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
