package compose

import (
	"errors"
	"os"
	"testing"
)

func TestAdjustEffects(t *testing.T) {
	t.Chdir(t.TempDir())
	const file = `{name: shop, volumes: {fixed: {name: everywhere}, plain: {}},
		services: {db: {image: a, volumes: ["./new:/new", "./old:/old", "fixed:/fixed", "plain:/plain"]}}}`
	if err := errors.Join(os.WriteFile("compose.yaml", []byte(file), 0o600), os.WriteFile("new", nil, 0o600), os.WriteFile("old", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	volumes := []Volume{{ID: "/shop/old", Name: "/shop/old"}}
	p := translated(t, "compose.yaml", Existing{Volumes: volumes})
	if _, err := p.PlanVolumes(t.Context(), withVolumes{volumes: volumes}); err != nil {
		t.Fatal(err)
	}
	for effect, want := range map[VolumeEffect]string{
		{Name: "/shop/new", Text: "is empty", Empty: true}:    "",
		{Name: "/shop/new", Text: "has data"}:                 "",
		{Name: "/shop/new", Text: "is shared", Warning: true}: "! is shared",
		{Name: "/shop/old", Text: "has data"}:                 "! has data, not the files of ./old",
		{Name: "/shop/fixed", Text: "is empty", Empty: true}:  "! is empty; unlike in Docker, its name everywhere doesn't give it the data of another project's volume",
		{Name: "/shop/fixed", Text: "has data"}:               "has data",
		{Name: "/shop/plain", Text: "is empty", Empty: true}:  "is empty",
	} {
		got := ""
		for _, adjusted := range p.AdjustEffects("/shop/db", []VolumeEffect{effect}) {
			if got = adjusted.Text; adjusted.Warning {
				got = "! " + got
			}
		}
		if got != want {
			t.Errorf("%+v: got %q, want %q", effect, got, want)
		}
	}
}
