package schedule_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/schedule"
)

func moment(t *testing.T, text string) time.Time {
	t.Helper()
	at, err := time.Parse("2006-01-02T15:04:05.999Z07:00", text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// Each row contains the successive runs without any delays.
func TestRuns(t *testing.T) {
	const now = "2026-03-01T00:00:00Z"
	for _, c := range []struct{ why, text, zone, want string }{
		{"days of UTC", "R/2026-03-28T02:30:00Z/P1D", "", "2026-03-28T02:30:00Z 2026-03-29T02:30:00Z 2026-03-30T02:30:00Z"},
		{"a clock put forward: the gap, and then the old time again", "R/2026-03-28T02:30:00/P1D", "Europe/Berlin",
			"2026-03-28T02:30:00+01:00 2026-03-29T03:30:00+02:00 2026-03-30T02:30:00+02:00"},
		{"a clock put back: the first of two", "R/2026-10-24T02:30:00/P1D", "Europe/Berlin",
			"2026-10-24T02:30:00+02:00 2026-10-25T02:30:00+02:00 2026-10-26T02:30:00+01:00"},
		{"hours are as long as ever", "R/2026-10-25T01:30:00/PT1H", "Europe/Berlin",
			"2026-10-25T01:30:00+02:00 2026-10-25T02:30:00+02:00 2026-10-25T02:30:00+01:00 2026-10-25T03:30:00+01:00"},
		{"24 hours are not a day", "R/2026-03-28T02:30:00/PT24H", "Europe/Berlin",
			"2026-03-28T02:30:00+01:00 2026-03-29T03:30:00+02:00 2026-03-30T03:30:00+02:00"},
		{"days and hours", "R/2026-03-28T01:30:00/P1DT1H", "Europe/Berlin",
			"2026-03-28T01:30:00+01:00 2026-03-29T03:30:00+02:00 2026-03-30T03:30:00+02:00"},
		{"a gap of half an hour", "R/2026-10-03T02:15:00/P1D", "Australia/Lord_Howe",
			"2026-10-03T02:15:00+10:30 2026-10-04T02:45:00+11:00 2026-10-05T02:15:00+11:00"},
		{"half an hour that comes twice", "R/2026-04-04T01:45:00/P1D", "Australia/Lord_Howe",
			"2026-04-04T01:45:00+11:00 2026-04-05T01:45:00+11:00 2026-04-06T01:45:00+10:30"},
		{"half hours across such a gap", "R/2026-10-04T01:45:00/PT30M", "Australia/Lord_Howe",
			"2026-10-04T01:45:00+10:30 2026-10-04T02:45:00+11:00 2026-10-04T03:15:00+11:00"},
		{"a gap of two hours", "R/2026-03-28T02:30:00/P1D", "Antarctica/Troll",
			"2026-03-28T02:30:00+00:00 2026-03-29T04:30:00+02:00 2026-03-30T02:30:00+02:00"},
		{"a gap at midnight", "R/2026-04-23T00:00:00/P1D", "Africa/Cairo",
			"2026-04-23T00:00:00+02:00 2026-04-24T01:00:00+03:00 2026-04-25T00:00:00+03:00"},
		{"a month that begins the day of the change", "R/2026-02-28T02:30:00/P1M", "America/New_York",
			"2026-02-28T02:30:00-05:00 2026-03-28T02:30:00-04:00"},
		{"a zone replaces the offset", "R/2026-06-01T12:00:00Z/P1W", "America/New_York", "2026-06-01T12:00:00-04:00 2026-06-08T12:00:00-04:00"},
		{"an offset without a zone stays", "R/2026-03-28T12:00:00+01:00/P1D", "", "2026-03-28T12:00:00+01:00 2026-03-29T12:00:00+01:00"},
		{"a name of the JVM", "R/2026-06-01T12:00:00Z/P1D", "PST", "2026-06-01T12:00:00-07:00"},
		{"the last day of each month", "R/2026-01-31T00:00:00Z/P1M", "", "2026-01-31T00:00:00Z 2026-02-28T00:00:00Z 2026-03-31T00:00:00Z 2026-04-30T00:00:00Z"},
		{"a leap day", "R/2028-02-29T00:00:00Z/P1Y", "", "2028-02-29T00:00:00Z 2029-02-28T00:00:00Z 2030-02-28T00:00:00Z 2031-02-28T00:00:00Z 2032-02-29T00:00:00Z"},
		{"parts together", "R/2026-03-01T00:00:00.250Z/P1DT1H30M0.5S", "", "2026-03-01T00:00:00.25Z 2026-03-02T01:30:00.75Z"},
		{"from now on", "R//PT30S", "", "2026-03-01T00:00:00Z 2026-03-01T00:00:30Z"},
		{"once, now", "R1//P", "", "2026-03-01T00:00:00Z"},
		{"a basic date alone", "R/2026-05-05/P1D", "", "2026-05-05T00:00:00Z"},

		{"cron in UTC", "30 2 * * *", "", "2026-03-01T02:30:00Z 2026-03-02T02:30:00Z"},
		{"cron in a gap runs once, an hour later", "30 2 28-30 3 *", "Europe/Berlin",
			"2026-03-28T02:30:00+01:00 2026-03-29T03:30:00+02:00 2026-03-30T02:30:00+02:00"},
		{"cron runs once in an hour that comes twice", "30 2 24-26 10 *", "Europe/Berlin",
			"2026-10-24T02:30:00+02:00 2026-10-25T02:30:00+02:00 2026-10-26T02:30:00+01:00"},
		{"but each hour, where that is what it says", "30 * 25 10 *", "Europe/Berlin",
			"2026-10-25T00:30:00+02:00 2026-10-25T01:30:00+02:00 2026-10-25T02:30:00+02:00 2026-10-25T02:30:00+01:00 2026-10-25T03:30:00+01:00"},
		{"cron by the clock, if minutes or hours begin with a star: not in a gap", "*/20 2 28-30 3 *", "Europe/Berlin",
			"2026-03-28T02:00:00+01:00 2026-03-28T02:20:00+01:00 2026-03-28T02:40:00+01:00 2026-03-30T02:00:00+02:00"},
		{"and twice in an hour that comes twice", "*/30 2 25 10 *", "Europe/Berlin",
			"2026-10-25T02:00:00+02:00 2026-10-25T02:30:00+02:00 2026-10-25T02:00:00+01:00 2026-10-25T02:30:00+01:00"},
		{"cron in a gap of half an hour", "15 2 3-5 10 *", "Australia/Lord_Howe",
			"2026-10-03T02:15:00+10:30 2026-10-04T02:45:00+11:00 2026-10-05T02:15:00+11:00"},
		{"cron in half an hour that comes twice", "45 1 4-6 4 *", "Australia/Lord_Howe",
			"2026-04-04T01:45:00+11:00 2026-04-05T01:45:00+11:00 2026-04-06T01:45:00+10:30"},
		{"cron by the clock in half an hour that comes twice", "*/15 1 5 4 *", "Australia/Lord_Howe",
			"2026-04-05T01:00:00+11:00 2026-04-05T01:15:00+11:00 2026-04-05T01:30:00+11:00 2026-04-05T01:45:00+11:00 " +
				"2026-04-05T01:30:00+10:30 2026-04-05T01:45:00+10:30 2027-04-05T01:00:00+10:30"},
		{"cron by the clock in a gap of half an hour", "*/15 2 4 10 *", "Australia/Lord_Howe",
			"2026-10-04T02:30:00+11:00 2026-10-04T02:45:00+11:00 2027-10-04T02:00:00+11:00"},
		{"cron in a gap of two hours", "30 2 28-30 3 *", "Antarctica/Troll",
			"2026-03-28T02:30:00+00:00 2026-03-29T04:30:00+02:00 2026-03-30T02:30:00+02:00"},
		{"cron in a gap at midnight", "0 0 23-25 4 *", "Africa/Cairo",
			"2026-04-23T00:00:00+02:00 2026-04-24T01:00:00+03:00 2026-04-25T00:00:00+03:00"},
		{"cron in the last hour of a day, which comes twice", "30 23 29-30 10 *", "Africa/Cairo",
			"2026-10-29T23:30:00+03:00 2026-10-30T23:30:00+02:00"},
		{"a nickname in a gap at midnight", "@daily", "Africa/Cairo", "2026-03-02T00:00:00+02:00 2026-03-03T00:00:00+02:00"},
		{"several times in a gap", "0,30 2 29 3 *", "Europe/Berlin", "2026-03-29T03:00:00+02:00 2026-03-29T03:30:00+02:00"},
		{"a time in a gap and the one an hour later", "30 2,3 29 3 *", "Europe/Berlin", "2026-03-29T03:30:00+02:00 2027-03-29T02:30:00+02:00"},
		{"either day is enough", "0 0 13 * 5", "", "2026-03-06T00:00:00Z 2026-03-13T00:00:00Z 2026-03-20T00:00:00Z"},
		{"both days, if the day of the month begins with a star", "0 0 */2 * 1", "", "2026-03-09T00:00:00Z 2026-03-23T00:00:00Z"},
		{"or the weekday", "0 0 1-7 * */7", "", "2026-04-05T00:00:00Z 2026-05-03T00:00:00Z"},
		{"a later star doesn't count", "0 0 1,* * 5", "", "2026-03-02T00:00:00Z 2026-03-03T00:00:00Z"},
		{"names, ranges and steps", "0 9-17/4 * * mon-fri", "", "2026-03-02T09:00:00Z 2026-03-02T13:00:00Z 2026-03-02T17:00:00Z 2026-03-03T09:00:00Z"},
		{"Sunday is 7, too", "0 0 * * 7", "", "2026-03-08T00:00:00Z"},
		{"a nickname", "@monthly", "", "2026-04-01T00:00:00Z 2026-05-01T00:00:00Z"},
	} {
		t.Run(c.why, func(t *testing.T) {
			s, err := schedule.Parse(c.text, c.zone, moment(t, now))
			if err != nil {
				t.Fatal(err)
			}
			next, ok := s.First(moment(t, now))
			for want := range strings.FieldsSeq(c.want) {
				if !ok || !next.Equal(moment(t, want)) {
					t.Fatalf("got %v, want %s", next, want)
				}
				next, _, ok = s.Skip(next, next)
			}
		})
	}
}

// A delayed scheduler starts a single run for all missed ones.
func TestMissedRuns(t *testing.T) {
	for _, c := range []struct {
		text, due, now, next string
		passed               int64
	}{
		{"R/2026-03-01T00:00:00Z/PT1M", "2026-03-01T00:00:00Z", "2026-03-01T01:00:30Z", "2026-03-01T01:01:00Z", 60},
		{"R/2026-03-01T00:00:00Z/PT1M", "2026-03-01T00:05:00Z", "2026-03-01T00:05:59Z", "2026-03-01T00:06:00Z", 0},
		{"R/2026-01-31T00:00:00Z/P1M", "2026-01-31T00:00:00Z", "2026-04-01T00:00:00Z", "2026-04-30T00:00:00Z", 2},
		{"R/1980-01-01T00:00:00Z/PT1S", "1980-01-01T00:00:00Z", "2026-01-01T00:00:00Z", "2026-01-01T00:00:01Z", 1451692800},
		{"*/10 * * * *", "2026-03-01T00:00:00Z", "2026-03-01T01:05:00Z", "2026-03-01T01:10:00Z", 6},
		// Setting the clock back doesn't make earlier runs due again.
		{"R/2026-03-01T00:00:00Z/PT1M", "2026-03-01T00:05:00Z", "2026-03-01T00:00:00Z", "2026-03-01T00:06:00Z", 0},
	} {
		s, err := schedule.Parse(c.text, "", moment(t, c.now))
		if err != nil {
			t.Fatal(err)
		}
		next, passed, ok := s.Skip(moment(t, c.due), moment(t, c.now))
		if !ok || !next.Equal(moment(t, c.next)) || passed != c.passed {
			t.Errorf("%s from %s at %s: next %v, %d missed; want %s and %d", c.text, c.due, c.now, next, passed, c.next, c.passed)
		}
	}
}

func TestInvalidSchedules(t *testing.T) {
	for _, c := range []struct{ text, zone, want string }{
		{"", "", "expected R<number of runs>"},
		{"tomorrow", "", "expected R<number of runs>"},
		{"R/2026-03-01T00:00:00Z", "", "expected R<number of runs>"},
		{"Rx/2026-03-01T00:00:00Z/P1D", "", "'Rx' is not a valid number of runs"},
		{"R-1/2026-03-01T00:00:00Z/P1D", "", "'R-1' is not a valid number of runs"},
		{"R/2026-02-30T00:00:00Z/P1D", "", "the time '2026-02-30T00:00:00Z' doesn't exist"},
		{"R/2026-03-01 00:00/P1D", "", "is not a valid time"},
		{"R/1969-03-01T00:00:00Z/P1D", "", "is before 1970"},
		{"R/2026-03-01T00:00:00Z/1D", "", "expected R<number of runs>"},
		{"R/2026-03-01T00:00:00Z/P", "", "shorter than a second"},
		{"R/2026-03-01T00:00:00Z/P1DT", "", "is not a valid ISO 8601 duration"},
		{"R/2026-03-01T00:00:00Z/P-1D", "", "is not a valid ISO 8601 duration"},
		{"R/2026-03-01T00:00:00Z/PT0S", "", "shorter than a second"},
		{"R/2026-03-01T00:00:00Z/PT0.1S", "", "shorter than a second"},
		{"R/2026-03-01T00:00:00Z/P99999999999Y", "", "is too long"},
		{"R/2026-03-01T00:00:00Z/P1D", "Mars/Olympus", "unknown time zone 'Mars/Olympus'"},
		{"R/2026-03-01T00:00:00Z/P1D", "../etc/passwd", "unknown time zone"},
		{"0 2 * * *", "America", "unknown time zone 'America'"},
		{"61 * * * *", "", "is not a valid cron expression"},
		{"0 0 30 2 *", "", "is not a valid cron expression"},
		{"@reboot", "", "is not a valid cron expression"},
		{"@every 5s", "", "is not a valid cron expression"},
		{"TZ=UTC 0 2 * *", "", "is not a valid cron expression"},
	} {
		if _, err := schedule.Parse(c.text, c.zone, time.Unix(1, 0)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q in %q: got %v, want %s", c.text, c.zone, err, c.want)
		}
	}
}

func TestText(t *testing.T) {
	now := moment(t, "2026-03-01T00:00:00Z")
	s, err := schedule.Parse("R5//PT1M", "Europe/Berlin", now)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := s.Begun(), "R5/2026-03-01T01:00:00.000+01:00/PT1M"; got != want {
		t.Errorf("the started schedule is %s, want %s", got, want)
	}
	if got, want := s.Text(3, now.Add(time.Hour)), "R3/2026-03-01T02:00:00.000+01:00/PT1M"; got != want {
		t.Errorf("the remaining schedule is %s, want %s", got, want)
	}
}

// The remaining schedule after a gap contains the original local time, since clients can send it back later.
func TestTextInGap(t *testing.T) {
	next := moment(t, "2026-03-29T03:30:00+02:00")
	for given, want := range map[string]string{
		"R/2026-03-01T02:30:00/P1D":   "R/2026-03-29T02:30:00.000+01:00/P1D",
		"R/2026-03-01T03:30:00/P1D":   "R/2026-03-29T03:30:00.000+02:00/P1D",
		"R/2026-03-01T02:30:00/PT24H": "R/2026-03-29T03:30:00.000+02:00/PT24H",
	} {
		s, err := schedule.Parse(given, "Europe/Berlin", next)
		if err != nil {
			t.Fatal(err)
		}
		got := s.Text(schedule.Forever, next)
		if got != want {
			t.Errorf("%s continues with %s, want %s", given, got, want)
		}
		again, err := schedule.Parse(got, "Europe/Berlin", next)
		if err != nil {
			t.Fatal(err)
		}
		if first, _ := again.First(next); !first.Equal(next) {
			t.Errorf("%s begins at %v, want %v", got, first, next)
		}
	}
}

// There are no runs after the last year with four digits, for any period.
func TestLastRun(t *testing.T) {
	for _, text := range []string{"R/9999-12-31T00:00:00Z/P1D", "R/2026-01-01T00:00:00Z/P9000Y", "R/2026-01-01T00:00:00Z/PT900000H", "R1/2026-01-01T00:00:00Z/PT0S"} {
		s, err := schedule.Parse(text, "", time.Unix(1, 0))
		if err != nil {
			t.Fatal(err)
		}
		due, ok := s.First(time.Unix(1, 0))
		for n := 0; ok; n++ {
			if due, _, ok = s.Skip(due, due); n > 100 {
				t.Fatalf("%s does not end and is at %v", text, due)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("R5/2026-03-28T02:30:00Z/P1D", "Europe/Berlin", int64(1_800_000_000))
	f.Add("30 2 * * 1-5", "America/New_York", int64(1_800_000_000))
	f.Fuzz(func(t *testing.T, text, zone string, seconds int64) {
		now := time.Unix(seconds%(1<<36), 0)
		s, err := schedule.Parse(text, zone, now)
		if err != nil {
			return
		}
		due, ok := s.First(now)
		if !ok {
			return
		}
		next, _, ok := s.Skip(due, now)
		if ok && !next.After(due) {
			t.Errorf("%s: %v follows %v", text, next, due)
		}
	})
}
