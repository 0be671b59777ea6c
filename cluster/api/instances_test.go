package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// TestStoredDataOfFrameworks tests which principals can access the data that the masters' quorum stores for frameworks.
// ops has all permissions, web may register frameworks, and guest may only view the cluster.
func TestStoredDataOfFrameworks(t *testing.T) {
	guard := sightGuard(t, access.MasterEndpoints)
	guard.Authenticators[access.Scheduler] = guard.Authenticators[access.ReadWrite]
	rules, err := access.ParseACLs(`{"permissive": false,
		"register_frameworks": [{"principals": {"values": ["ops"]}, "roles": {"type": "ANY"}}, {"principals": {"values": ["web"]}, "roles": {"values": ["web"]}}],
		"run_tasks": [{"principals": {"values": ["ops"]}, "users": {"type": "ANY"}}],
		"teardown_frameworks": [{"principals": {"values": ["ops"]}, "framework_principals": {"type": "ANY"}}],
		"view_frameworks": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}], "view_tasks": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}],
		"view_executors": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}], "view_flags": [{"principals": {"type": "ANY"}, "flags": {"type": "ANY"}}],
		"view_roles": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}], "get_quotas": [{"principals": {"type": "ANY"}, "roles": {"type": "ANY"}}],
		"get_maintenance_schedules": [{"principals": {"type": "ANY"}, "machines": {"type": "ANY"}}]}`)
	if err != nil {
		t.Fatal(err)
	}
	guard.Authorizer = rules
	node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) { return &local.RegistryCopied{}, nil })
	var asked []string // principals whose requests reached the quorum
	m := NewMaster(MasterConfig{
		Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, Build: goldenBuild, Access: guard,
		Quorum: func(_ context.Context, question actors.Message) (actors.Message, error) {
			switch question := question.(type) {
			case *local.RegisterInstance:
				asked = append(asked, question.Principal)
				return &local.InstanceRegistered{}, nil
			case *local.ReadEntries:
				asked = append(asked, question.Principal)
				return &local.EntriesFetched{}, nil
			case *local.ChangeEntries:
				asked = append(asked, question.Principal)
				return &local.EntriesStored{}, nil
			case *local.ReleaseFramework:
				return &local.EntriesStored{}, nil
			}
			return &local.FrameworkDataCopied{}, nil
		},
	})
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: sightFacts()})
	for _, test := range []struct {
		method, path, body string
		ops, web, guest    int
	}{
		{http.MethodPost, "/instances", `{"stand":{"framework":"marathon","principal":"forged","version":"0.4.0+6","instance":{"id":"a","ip":0,"port":0}}}`, 200, 200, 403},
		{http.MethodPost, "/instances", `{"read":{"framework":"marathon","principal":"forged"}}`, 200, 200, 403},
		{http.MethodPost, "/instances", `{"change":{"framework":"marathon","principal":"forged"}}`, 200, 200, 403},
		{http.MethodPost, "/release-framework", `{"framework":"marathon"}`, 200, 403, 403},
		{http.MethodGet, "/registry/backup", "", 200, 403, 403},
	} {
		for name, want := range map[string]int{"ops": test.ops, "web": test.web, "guest": test.guest} {
			asked = nil
			response := request(m, test.method, test.path, test.body, "Authorization", as(name), "Content-Type", "application/json")
			if response.StatusCode != want {
				t.Errorf("%s %s by %s: got %d, want %d: %s", test.path, test.body, name, response.StatusCode, want, bodyOf(t, response))
			}
			if got := strings.Join(asked, ","); got != "" && got != name {
				t.Errorf("%s: the quorum was asked for %q instead of %q", test.body, got, name)
			}
		}
	}
}

// Masters record which instances of schedulers are running, also if these elect their leader in ZooKeeper and the masters
// store nothing for them.
func TestInstancesAreRecorded(t *testing.T) {
	node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) { return nil, nil })
	services := &operator.Services{}
	m := NewMaster(MasterConfig{Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, Build: goldenBuild, Services: services})
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: sightFacts()})
	for _, test := range []struct {
		more   string
		status int
		want   string
	}{
		{``, 404, "[]"},
		{`,"elected_elsewhere":true,"version":"0.3.0+5"`, 403, "[{instance marathon s2:8080 0001-01-01 00:00:00 +0000 UTC 0.3.0+5}]"},
		{`,"elected_elsewhere":true,"version":"0.4.0+6"`, 200, "[{instance marathon s2:8080 0001-01-01 00:00:00 +0000 UTC 0.4.0+6}]"},
		{`,"elected_elsewhere":true,"leaves":true`, 200, "[]"},
	} {
		body := `{"stand":{"framework":"marathon","instance":{"id":"a","ip":0,"port":8080,"hostname":"s2"}` + test.more + `}}`
		response := request(m, http.MethodPost, "/instances", body, "Content-Type", "application/json")
		if known := fmt.Sprint(services.All()); response.StatusCode != test.status || known != test.want {
			t.Errorf("%s: got %d, and %s is known: %s", body, response.StatusCode, known, bodyOf(t, response))
		}
	}
}

// An instance on a revoked host can only leave the election, although its credential is valid.
func TestInstanceOnRevokedHost(t *testing.T) {
	node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) { return nil, nil })
	m := NewMaster(MasterConfig{
		Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, Build: goldenBuild,
		IsRevoked: func(hostname string) bool { return hostname == "revoked" },
		Quorum:    func(context.Context, actors.Message) (actors.Message, error) { return &local.InstanceRegistered{}, nil },
	})
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: sightFacts()})
	for _, test := range []struct {
		host   string
		leaves bool
		want   int
	}{{"other", false, http.StatusOK}, {"revoked", false, http.StatusForbidden}, {"revoked", true, http.StatusOK}} {
		body := fmt.Sprintf(`{"stand":{"framework":"marathon","version":"0.4.0+6","leaves":%v,"instance":{"id":"a","hostname":%q,"ip":0,"port":0}}}`,
			test.leaves, test.host)
		if response := request(m, http.MethodPost, "/instances", body, "Content-Type", "application/json"); response.StatusCode != test.want {
			t.Errorf("%+v: status %d", test, response.StatusCode)
		}
	}
}

// Marathon learns which ports the firewalls of registered agents close.
func TestFirewallsForMarathon(t *testing.T) {
	node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) { return nil, nil })
	m := NewMaster(MasterConfig{Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, Build: goldenBuild})
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: sightFacts()})
	agent := proto.CloneOf(m.view.Agents(nil)[0].Fact)
	closed := resources.Ranges{{Begin: 81, End: 999}}.Proto()
	agent.Host = &routing.HostReport{Machine: "edge", ClosedWebPorts: []uint32{443}, ClosedRanges: closed}
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Agent{Agent: agent}}}})
	for framework, want := range map[string]bool{"marathon": true, "chronos": false} {
		body := bodyOf(t, request(m, http.MethodPost, "/instances", `{"versions":{"framework":"`+framework+`"}}`, "Content-Type", "application/json"))
		if strings.Contains(string(body), `"firewalls":[{"host":"edge","closed_ports":[443],"closed_ranges":{"range":[{"begin":81,"end":999}]}}]`) != want {
			t.Errorf("%s gets %s", framework, body)
		}
	}
}

// Marathon learns whether the new rules for ports change anything on the hosts. Without a report, it must assume so.
func TestPortFiltersForMarathon(t *testing.T) {
	for _, c := range []struct {
		host                          *routing.HostReport
		version                       string
		firewalledOpen, privateClosed bool
	}{
		{nil, "0.5.0+7", false, false},
		{&routing.HostReport{}, "0.5.0+7", true, false},
		{&routing.HostReport{HasFirewall: true}, "0.5.0+7", false, true},
		{&routing.HostReport{ClosesPrivatePorts: true}, "0.5.0+7", true, true},
		{&routing.HostReport{ClosesPrivatePorts: true}, "0.4.0+6", false, true},
	} {
		node := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) { return nil, nil })
		m := NewMaster(MasterConfig{Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, Build: goldenBuild})
		agent := &local.AgentChanged{
			Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("S1")}, Hostname: new("host1")}, Host: c.host, TroupeVersion: c.version,
		}
		facts := []*local.MasterFact{{Fact: &local.MasterFact_Agent{Agent: agent}}}
		m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: facts})
		if open, closed := m.view.PortFilters(); open != c.firewalledOpen || closed != c.privateClosed {
			t.Errorf("%v of %s: got %t, %t", c.host, c.version, open, closed)
		}
	}
}
