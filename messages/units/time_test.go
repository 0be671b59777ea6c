package units_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/units"
)

// Dates without a time zone use that of this machine, like the output of commands. Times without a date refer to the
// given day, as in recordings.
func TestParseTime(t *testing.T) {
	defer func(usual *time.Location) { time.Local = usual }(time.Local)
	time.Local = time.FixedZone("here", 2*60*60)
	for text, want := range map[string]string{
		"2030-01-31T22:00:00Z":        "2030-01-31T22:00:00Z",
		"2030-01-31 22:00:00+01:00":   "2030-01-31T21:00:00Z",
		"2030-01-31T22:00:00.000250Z": "2030-01-31T22:00:00.00025Z",
		"2030-01-31T22:00Z":           "2030-01-31T22:00:00Z",
		"2030-01-31 22:00:00":         "2030-01-31T20:00:00Z",
		"2030-01-31T22:00":            "2030-01-31T20:00:00Z",
		"2030-01-31 22:00":            "2030-01-31T20:00:00Z",
		"2030-01-31 22:00 UTC":        "2030-01-31T22:00:00Z",
		"2030-01-31 22:00:07 UTC":     "2030-01-31T22:00:07Z",
		"22:00":                       "2026-05-04T22:00:00Z",
		"22:00:07.5":                  "2026-05-04T22:00:07.5Z",
	} {
		at, err := units.ParseTime(text, time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC))
		if got := at.UTC().Format(time.RFC3339Nano); err != nil || got != want {
			t.Errorf("%s: %s, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "2030-01-31", "31/01/2030 22:00", "2030-02-30 22:00", "1900000000", "25:00"} {
		if at, err := units.ParseTime(text, time.Now()); err == nil || !strings.Contains(err.Error(), "2030-01-31 22:00") {
			t.Errorf("%q: %v, %v", text, at, err)
		}
	}
}
