package explain

import (
	"cmp"
	"testing"

	"github.com/troupe-project/troupe/messages/trouble"
)

func recordedName(ip string) string {
	return map[string]string{"10.0.0.1": "web", "10.0.0.2": "db", "fd00::3": "six", "127.0.0.1": "own"}[ip]
}

func TestNameHosts(t *testing.T) {
	for message, want := range map[string]string{ // Empty: it stays.
		"moving from 10.0.0.1 to 10.0.0.2.":               "moving from web (10.0.0.1) to db (10.0.0.2).",
		"master 10.0.0.1:5050, [fd00::3]:5050; 1 of 3":    "master web (10.0.0.1:5050), six ([fd00::3]:5050); 1 of 3",
		"/shop/db is on 10.0.0.2; start 10.0.0.2":         "/shop/db is on db (10.0.0.2); start 10.0.0.2",
		"run `troupe drain 10.0.0.1 --yes` for 10.0.0.2":  "run `troupe drain 10.0.0.1 --yes` for db (10.0.0.2)",
		"agent db: its host lacks 10.0.0.2":               "",
		"10.0.0.20 10.0.0.1/24 http://10.0.0.1 127.0.0.1": "",
		`--host=10.0.0.1  "to 10.0.0.2 now"`:              "",
		"":                                                "",
	} {
		if got := NameHosts(message, recordedName); got != cmp.Or(want, message) || NameHosts(got, recordedName) != got {
			t.Errorf("%s becomes %s", message, got)
		}
	}
}

func TestProblemsNameTheirHosts(t *testing.T) {
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{{
		Kind: "app_failing", Severity: trouble.Severity_WARNING, Hosts: []string{"10.0.0.2"},
		Summary: "it fails on 10.0.0.2", Text: "it fails on 10.0.0.2: no route to 10.0.0.1", Output: "no route to 10.0.0.1",
	}}
	w := newWorld(t, marathon)
	w.troubles(led)
	all := (&Troubles{Handler: &Handler{View: w.view, JoinedAt: recordedName}}).All(t.Context())
	const want = "marathon: it fails on db (10.0.0.2)"
	if len(all) != 1 || all[0].Summary != want || all[0].Text != want+": no route to 10.0.0.1" {
		t.Errorf("got %v", all)
	}
}
