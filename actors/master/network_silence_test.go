package master

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

func TestSilentAgents(t *testing.T) {
	for name, test := range map[string]struct {
		failed                      map[string]string // the hosts whose probes fail, by router
		disconnected, missing, want string
		age                         time.Duration
	}{
		"no fault":              {},
		"stopped agent":         {disconnected: "a", want: "a"},
		"power failure":         {failed: map[string]string{"b": "a", "c": "a"}, want: "a"},
		"blocked tunnel":        {failed: map[string]string{"a": "b c", "b": "a", "c": "a"}, want: "a"},
		"one broken link":       {failed: map[string]string{"a": "b", "b": "a"}},
		"outdated report":       {failed: map[string]string{"a": "b"}, disconnected: "a c", want: "a c"},
		"new leader":            {missing: "a"},
		"lost with the leader":  {missing: "a", failed: map[string]string{"b": "a", "c": "a"}, want: "a"},
		"agent hasn't returned": {missing: "a", age: time.Minute, want: "a"},
	} {
		m, ids := &Master{}, []string{"a", "b", "c"}
		for _, id := range ids {
			if id == test.missing {
				continue
			}
			report := &routing.RouterReport{}
			for other := range strings.FieldsSeq(test.failed[id]) {
				report.FailedProbes = append(report.FailedProbes, &routing.FailedProbe{AgentId: other})
			}
			m.agents.Put(&agent{id: id, connected: !strings.Contains(test.disconnected, id)})
			m.network.routers.Set(id, &router{report: report})
		}
		silent := m.silentAgents(m.startTime.Add(test.age), map[string]*wire.AgentList{"/db": {Ids: ids}})
		if got := strings.Join(silent["/db"].Ids, " "); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
