package hosttest

import (
	"fmt"
	"testing"
)

// verdict is a testing.TB that records how the test ended.
type verdict struct {
	testing.TB
	ended string
}

func (v *verdict) Helper() {}

func (v *verdict) Fatalf(format string, args ...any) { v.end("failed: "+format, args) }
func (v *verdict) Skipf(format string, args ...any)  { v.end("skipped: "+format, args) }

// end records only the first result, because a real test would stop there.
func (v *verdict) end(format string, args []any) {
	if v.ended == "" {
		v.ended = fmt.Sprintf(format, args...)
	}
}

func TestNeed(t *testing.T) {
	Long(t) // With -short, Need always skips.
	for _, c := range []struct{ ci, missing, ended string }{
		{"true", "java", "failed: this test needs java"},
		{"", "java", "skipped: this test needs java"},
		{"true", "", ""},
		{"", "", ""},
	} {
		t.Setenv("CI", c.ci)
		var v verdict
		Need(&v, c.missing)
		if v.ended != c.ended {
			t.Errorf("CI=%q, missing %q: %q", c.ci, c.missing, v.ended)
		}
	}
}

func TestSlow(t *testing.T) {
	const skipped = "skipped: slow test; run it with: task slow AREA=hosts"
	for area, want := range map[string]string{"": skipped, "webui": skipped, "hosts": ""} {
		t.Setenv("TROUPE_SLOW", area)
		var v verdict
		if Slow(&v, "hosts"); v.ended != want {
			t.Errorf("with the area %q: %q", area, v.ended)
		}
	}
}
