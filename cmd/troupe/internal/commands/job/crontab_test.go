package job

import (
	"reflect"
	"strings"
	"testing"
)

func TestCrontab(t *testing.T) {
	const text = `# m h dom mon dow command
MAILTO=ops@example.com
PATH = "/usr/local/bin:/usr/bin:/bin"
TZ=UTC

30 2 * * *	/usr/local/bin/backup --all
0 * * * 1-5 cd /srv && ./report.sh > /dev/null 2>&1
@daily find /tmp -mtime +7 -delete
CRON_TZ=Asia/Tokyo
SHELL=/bin/bash
0 9 1 * * mail joe@example.com%Hello,%it's the first.%
0 9 1 * * date +\%F
*/5 * * * * find /srv -newer mark
`
	jobs, err := crontab{zone: "Europe/Berlin"}.read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	environment := []variable{{"PATH", "/usr/local/bin:/usr/bin:/bin"}, {"TZ", "UTC"}}
	want := []definition{
		{Name: "backup", Command: "/usr/local/bin/backup --all", Shell: true, Schedule: "30 2 * * *", ScheduleTimeZone: "Europe/Berlin"},
		{Name: "report.sh", Command: "cd /srv && ./report.sh > /dev/null 2>&1", Shell: true, Schedule: "0 * * * 1-5", ScheduleTimeZone: "Europe/Berlin"},
		{Name: "find-", Command: "find /tmp -mtime +7 -delete", Shell: true, Schedule: "@daily", ScheduleTimeZone: "Europe/Berlin"},
		{Name: "mail", Command: "/bin/bash", Arguments: []string{"-c", `printf '%s\n' 'Hello,` + "\n" + `it'\''s the first.` + "\n" + `' | { mail joe@example.com; }`},
			Schedule: "0 9 1 * *", ScheduleTimeZone: "Asia/Tokyo"},
		{Name: "date", Command: "/bin/bash", Arguments: []string{"-c", "date +%F"}, Schedule: "0 9 1 * *", ScheduleTimeZone: "Asia/Tokyo"},
		{Name: "find-", Command: "/bin/bash", Arguments: []string{"-c", "find /srv -newer mark"}, Schedule: "*/5 * * * *", ScheduleTimeZone: "Asia/Tokyo"},
	}
	if len(jobs) != len(want) {
		t.Fatalf("got %d jobs, want %d", len(jobs), len(want))
	}
	for i, job := range jobs {
		if prefix, isShared := strings.CutSuffix(want[i].Name, "-"); isShared && strings.HasPrefix(job.Name, prefix+"-") && len(job.Name) == len(prefix)+7 {
			want[i].Name = job.Name
		}
		want[i].Owner, want[i].EnvironmentVariables, want[i].Description = "ops@example.com", environment, job.Description
		if !reflect.DeepEqual(job, want[i]) {
			t.Errorf("got  %+v\nwant %+v", job, want[i])
		}
	}
	if jobs[2].Name == jobs[5].Name {
		t.Errorf("two jobs have the name %s", jobs[2].Name)
	}
}

func TestSystemCrontab(t *testing.T) {
	jobs, err := crontab{users: true}.read(strings.NewReader("17 * * * * root run-parts /etc/cron.hourly\n"))
	if err != nil || len(jobs) != 1 || jobs[0].RunAsUser != "root" || jobs[0].Name != "run-parts" || jobs[0].Command != "run-parts /etc/cron.hourly" {
		t.Errorf("got %+v, %v", jobs, err)
	}
}

// All errors are reported at once, with their lines.
func TestInvalidCrontab(t *testing.T) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		_, err := crontab{}.read(strings.NewReader(strings.Join([]string{"@reboot serve", "61 * * * * never", "", "* * * *", "CRON_TZ=Mars", "0 0 * * * true", ""}, end)))
		for _, want := range []string{"line 1: @reboot is not supported", "line 2: '61 * * * *' is not a valid cron expression", "line 4: expected five time fields", "line 6: unknown time zone 'Mars'"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("lines that end with %q: got %v, want %s", end, err, want)
			}
		}
	}
}
