package migrate

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Each cluster has one expected finding, and no others.
func TestJudgement(t *testing.T) {
	inZooKeeper := map[string]string{"zk": "zk://user:secret@zk1:2181/mesos", "quorum": "2"}
	ofTroupe := map[string]string{"graphite_reporting_interval": "1mins"}
	for name, test := range map[string]struct {
		found found
		want  []finding
	}{
		"nothing runs": {found{Version: "1.9.0", Flags: inZooKeeper}, nil},
		"masters that are too old": {
			found{Version: "0.28.2", Flags: inZooKeeper},
			[]finding{{impossible, "masters", "Mesos 0.28.2 is too old"}},
		},
		"a flag that Troupe has not, and one that it has": {
			found{Version: "1.9.0", Flags: map[string]string{"zk": "zk://zk1:2181/mesos", "allocator": "other", "max_executors_per_agent": "5", "quorum": "1"}},
			[]finding{{change, "masters", "remove unsupported flags: --allocator"}},
		},
		"a master without ZooKeeper": {
			found{Version: "1.9.0", Flags: map[string]string{"registry": "in_memory"}},
			[]finding{{change, "masters", "with the address of the new master"}},
		},
		"frameworks prove who they are": {
			found{Version: "1.9.0", Flags: map[string]string{"zk": "zk://zk1:2181/mesos", "authenticate_frameworks": "true"}},
			[]finding{{change, "masters", "--credentials"}},
		},
		"what operators decided": {
			found{Version: "1.9.0", Flags: inZooKeeper, registry: &local.Registry{
				Weights: []*mesos.WeightInfo{{Role: new("dev")}}, Gone: []*local.GoneAgent{{}, {}},
			}},
			[]finding{{works, "masters", "2 agents marked gone, 1 weights"}},
		},
		"agents alike are one line": {
			found{Version: "1.9.0", Flags: inZooKeeper, Agents: []agent{{Hostname: "b", Version: "1.9.0"}, {Hostname: "a", Version: "1.9.0"}}},
			[]finding{{works, "2 agents (a…)", "Mesos 1.9.0 registers"}},
		},
		"an agent that is too old": {
			found{Version: "1.9.0", Flags: inZooKeeper, Agents: []agent{{Hostname: "a", Version: "0.28.0"}}},
			[]finding{{impossible, "agent a", "too old for the new masters"}},
		},
		"an agent that knows its master by address, and has a flag that Troupe has not": {
			found{Version: "1.9.0", Flags: inZooKeeper, Agents: []agent{{Hostname: "a", Version: "1.9.0", flags: map[string]string{
				"master": "10.0.0.1:5050", "resource_provider_config_dir": "/etc/providers", "memory_profiling": "false",
			}}}},
			[]finding{
				{works, "agent a", "registers"}, {change, "agent a", "--master is an address"},
				{change, "agent a", "remove unsupported flags: --resource_provider_config_dir"},
			},
		},
		"an agent that does not answer": {
			found{Version: "1.9.0", Flags: inZooKeeper, Agents: []agent{{Hostname: "a", Version: "1.9.0", trouble: errors.New("no")}}},
			[]finding{{works, "agent a", "registers"}, {change, "agent a", "flags are unknown"}},
		},
		"a scheduler on libmesos": {
			found{Version: "1.9.0", Flags: inZooKeeper, Frameworks: []framework{
				{Name: "aurora", PID: "scheduler-1@10.0.0.2:8083", Connected: true, Checkpoint: true, FailoverTimeout: 60, Tasks: []workload{{ID: "t"}}},
			}},
			[]finding{{works, "framework aurora", "must be able to reach 10.0.0.2:8083"}},
		},
		"a scheduler whose tasks may end": {
			found{Version: "1.9.0", Flags: inZooKeeper, Frameworks: []framework{{Name: "job", Connected: true, Tasks: []workload{{ID: "t"}}}}},
			[]finding{{works, "framework job", "over HTTP"}, {change, "framework job", "failover_timeout is 0"}, {change, "framework job", "checkpointing is disabled"}},
		},
		"a scheduler that is away": {
			found{Version: "1.9.0", Flags: inZooKeeper, Frameworks: []framework{{Name: "job", Checkpoint: true, FailoverTimeout: 60, Tasks: []workload{{ID: "t"}}}}},
			[]finding{{change, "framework job", "has 1 tasks"}},
		},
		"a Marathon that is too old for its state to be read": {
			found{Version: "1.9.0", Flags: inZooKeeper, Frameworks: []framework{{Name: "marathon", Connected: true, marathon: &marathon{Version: "1.3.13"}}}},
			[]finding{{works, "framework marathon", "over HTTP"}, {change, "framework marathon", "troupe marathon import"}},
		},
		"masters have moved and need no ZooKeeper, which agents and schedulers of Mesos do": {
			found{Version: "1.12.0", Flags: map[string]string{"graphite_reporting_interval": "1mins", "masters": "a:5050,b:5050,c:5050"},
				Agents: []agent{{Hostname: "b", Version: "1.9.0"}}, Frameworks: []framework{
					{Name: "aurora", PID: "scheduler-1@10.0.0.2:8083", Connected: true}, {Name: "marathon", PID: "framework@10.0.0.3:9000", Connected: true},
				}},
			[]finding{{works, "masters", moved}, {works, "agent b", "registers"}, {change, "agent b", "single master"}, {change, "framework aurora", "single master"}},
		},
		"masters and one of two agents have moved": {
			found{Version: "1.12.0", Flags: ofTroupe, Agents: []agent{{Hostname: "a", Version: "1.12.0", flags: ofTroupe}, {Hostname: "b", Version: "1.9.0"}}, Frameworks: []framework{
				{Name: "aurora", PID: "scheduler-1@10.0.0.2:8083", Connected: true},
			}},
			[]finding{{works, "masters", moved}, {works, "agent b", "registers"}, {works, "agent a", moved}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if test.found.registry == nil {
				test.found.registry = &local.Registry{}
			}
			got, steps := daemons.judge(&test.found)
			if !slices.EqualFunc(got, test.want, func(got, want finding) bool {
				return got.verdict == want.verdict && got.what == want.what && strings.Contains(got.why, want.why)
			}) {
				t.Errorf("got %+v\nwant %+v", got, test.want)
			}
			for _, one := range steps {
				if one.back == "" || strings.Contains(one.do, "secret") {
					t.Errorf("step %+v", one)
				}
			}
		})
	}
}

// During a migration, the command lists the remaining steps.
func TestRemainingSteps(t *testing.T) {
	ofTroupe := map[string]string{"graphite_reporting_interval": "1mins"}
	f := &found{Version: "1.12.0", Flags: ofTroupe, registry: &local.Registry{}, Agents: []agent{{Hostname: "a", flags: ofTroupe}, {Hostname: "b", Version: "1.9.0"}}}
	if _, steps := daemons.judge(f); len(steps) != 1 || steps[0] != replaceAgents {
		t.Errorf("with a Mesos agent: %+v", steps)
	}
	f.Agents = f.Agents[:1]
	if _, steps := daemons.judge(f); len(steps) != 0 {
		t.Errorf("after the migration: %+v", steps)
	}
}

// The check names what would keep troupe agent from starting in the work directory of a Mesos agent.
func TestWorkloadsThatBlockTakeover(t *testing.T) {
	f := &found{}
	err := json.Unmarshal([]byte(`{"slaves": [
			{"id": "S0", "hostname": "a", "version": "1.9.0"}, {"id": "S1", "hostname": "b", "version": "1.9.0"}, {"id": "S2", "hostname": "c"}],
		"frameworks": [{"name": "marathon", "executors": [
			{"executor_id": "instance-shop.1", "type": "DEFAULT", "slave_id": "S0"}, {"executor_id": "instance-shop.2", "type": "DEFAULT", "slave_id": "S2"},
			{"executor_id": "custom", "type": "CUSTOM", "slave_id": "S1"}
		], "tasks": [
			{"id": "shop.1.web", "executor_id": "instance-shop.1", "slave_id": "S0", "container": {"type": "MESOS", "mesos": {"image": {"type": "DOCKER"}}}},
			{"id": "db.1", "executor_id": "", "slave_id": "S0", "container": {"type": "MESOS", "mesos": {"image": {"type": "DOCKER"}}}},
			{"id": "api.1", "executor_id": "", "slave_id": "S0", "container": {"type": "MESOS", "network_infos": [{"name": "blue"}]}},
			{"id": "web.1", "executor_id": "", "slave_id": "S1", "container": {"type": "DOCKER", "network_infos": [{"name": "blue"}]}}
		]}]}`), f)
	if err != nil {
		t.Fatal(err)
	}
	f.Agents[2].flags = map[string]string{"graphite_reporting_interval": "1mins"} // of Troupe
	var got []string
	for _, one := range f.judgeAgents(daemons) {
		if _, what, found := strings.Cut(one.why, "can't take over "); found && one.verdict == change {
			got = append(got, one.what+": "+what)
		}
	}
	if want := []string{
		"agent a: Mesos containers with an image: db.1 of marathon", "agent a: Mesos containers with their own network: api.1 of marathon",
		"agent a: pods: instance-shop.1 of marathon",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
