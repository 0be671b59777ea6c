package apply

import (
	"fmt"
	"testing"
)

// An unchanged release step runs in each deployment that needs it, and after the changes of its own dependencies.
func TestChangesWithOneStepAreConnected(t *testing.T) {
	needing := func(ids ...any) object { return object{"dependencies": ids} }
	releases := []releaseStep{{"/s/migrate", needing("/s/schema")}, {"/s/schema", needing("/s/db")}, {id: "/t/steps/one"}}
	changes := []change{
		{ID: "/s/web", after: needing("/s/migrate")},
		{ID: "/s/worker", after: needing("/s/migrate")},
		{ID: "/s/report", after: needing("/s/schema")},
		{ID: "/s/db"},
		{ID: "/s/front", after: needing("/s/cache")},
		{ID: "/s/back", after: needing("/s/cache")},
		{ID: "/t/a", after: needing("/t/steps")},
		{ID: "/t/b", after: needing("/t/steps/one")},
	}
	for i := range changes {
		changes[i].findSteps(changes[i].after, releases)
	}
	var got [][]string
	for _, connected := range connect(changes) {
		var ids []string
		for _, c := range connected {
			ids = append(ids, c.ID)
		}
		got = append(got, ids)
	}
	if want := "[[/s/web /s/worker /s/report /s/db] [/s/front] [/s/back] [/t/a /t/b]]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
