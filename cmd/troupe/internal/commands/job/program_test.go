package job

import "testing"

// The commands are from crontabs in Debian packages and from users.
func TestProgramNames(t *testing.T) {
	for command, want := range map[string]string{
		"/usr/local/bin/backup --all":                                                                                              "backup",
		"cd /srv && ./report.sh > /dev/null":                                                                                       "report.sh",
		"test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }":                                             "run-parts",
		"test -x /usr/sbin/anacron || ( cd / && run-parts --report /etc/cron.daily )":                                              "run-parts",
		"[ -x /usr/lib/php/sessionclean ] && if [ ! -d /run/systemd/system ]; then /usr/lib/php/sessionclean; fi":                  "sessionclean",
		`if [ -x /usr/share/mdadm/checkarray ] && [ $(date +%d) -le 7 ]; then /usr/share/mdadm/checkarray --cron --all --idle; fi`: "checkarray",
		"command -v debian-sa1 > /dev/null && debian-sa1 1 1":                                                                      "debian-sa1",
		"nice -n 19 ionice -c3 /opt/bin/index":                                                                                     "index",
		"flock -n /run/lock/sync timeout -k 5 10m rsync -a /a /b":                                                                  "rsync",
		`sudo -u www-data /bin/bash -c "cd /var/www && php -q artisan schedule:run"`:                                               "artisan",
		"/usr/bin/python3 -u /opt/etl/load.py --day":                                                                               "load.py",
		"python3 -m http.server":                                                                                                   "http.server",
		"java -Xmx1g -jar /opt/report.jar":                                                                                         "report.jar",
		"PATH=/opt/bin:$PATH LANG=C exec report":                                                                                   "report",
		". /etc/profile; sleep 30; curl -s https://example.com/ping":                                                               "curl",
		"sleep 10":                   "sleep",
		`perl -e "print 1; print 2"`: "perl",
		"'/opt/my tools/clean up'":   "clean-up",
		"":                           "job",
	} {
		if got := nameOf(command); got != want {
			t.Errorf("the name of %s is %s, want %s", command, got, want)
		}
	}
}
