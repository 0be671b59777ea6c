package schedule_test

import (
	"testing"

	"github.com/troupe-project/troupe/messages/schedule"
)

func TestWords(t *testing.T) {
	for text, want := range map[string]string{
		"R/2026-01-31T02:05:00Z/P1D":        "every day at 02:05",
		"R5/2026-01-31T02:05:00Z/P2D":       "every 2 days at 02:05",
		"R/2026-01-31T02:05:00Z/P1W":        "every week on Saturday at 02:05",
		"R/2026-01-31T02:05:00Z/P14D":       "every 2 weeks on Saturday at 02:05",
		"R/2026-01-31T02:05:00Z/P1M":        "every month on the 31st at 02:05",
		"R/2026-01-12T02:05:00Z/P1Y":        "every year on 12 January at 02:05",
		"R/2026-01-31T02:05:00Z/P1M2D":      "every 1 month and 2 days at 02:05",
		"R//PT1M":                           "every minute",
		"R//PT1H30M":                        "every 1 hour and 30 minutes",
		"R//PT1.5S":                         "every 1.5 seconds",
		"R1/2026-01-31T02:05:00Z/P1D":       "once",
		"R1/2026-01-31T02:05:00Z/PT0S":      "once",
		"* * * * *":                         "every minute",
		"*/5 * * * *":                       "every 5 minutes",
		"0 * * * *":                         "every hour",
		"17 * * * *":                        "every hour at 17 past",
		"0 */6 * * *":                       "every 6 hours",
		"30 2 * * *":                        "every day at 02:30",
		"0 8,12,18 * * *":                   "every day at 08:00, 12:00 and 18:00",
		"30 2 * * 1-5":                      "on Monday to Friday at 02:30",
		"30 2 * * sat,sun":                  "on Saturday and Sunday at 02:30",
		"0 0 * * 0":                         "on Sunday at 00:00",
		"0 0 1,15 * *":                      "on the 1st and 15th of each month at 00:00",
		"0 0 13 * 5":                        "on the 13th or on Friday of each month at 00:00",
		"0 0 */10 * 1":                      "on the 1st, 11th, 21st and 31st of each month at 00:00, but only on Monday",
		"0 0 1-7 * */6":                     "on the 1st to 7th of each month at 00:00, but only on Saturday and Sunday",
		"0 0 1-31 * 1":                      "every day at 00:00",
		"0 0 1 3,6 *":                       "on the 1st in March and June at 00:00",
		"*/10 9-17 * * 1-5":                 "every 10 minutes from 09:00 to 17:50 on Monday to Friday",
		"0 9-17 * * *":                      "every hour from 09:00 to 17:00",
		"@daily":                            "every day at 00:00",
		"@hourly":                           "every hour",
		"@yearly":                           "on the 1st in January at 00:00",
		"1,2,3,5,8,13,21,34 1,5,9,22 * * *": "",
		"*/7 * * * *":                       "",
	} {
		s, err := schedule.Parse(text, "", moment(t, "2026-03-01T00:00:00Z"))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Words(); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
