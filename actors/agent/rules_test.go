package agent

import (
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// The names of command executors are those of Mesos, because its web UI shows them.
func TestCommandExecutorName(t *testing.T) {
	for _, c := range []struct {
		command *mesos.CommandInfo
		want    string
	}{
		{&mesos.CommandInfo{Value: proto.String("sleep 1000")}, "(Command: sh -c 'sleep 1000')"},
		{&mesos.CommandInfo{Value: proto.String("exactly 15 long")}, "(Command: sh -c 'exactly 15 long')"},
		{&mesos.CommandInfo{Value: proto.String("sixteen long one")}, "(Command: sh -c 'sixteen long...')"},
		{&mesos.CommandInfo{}, "(Command: NO COMMAND)"},
		{&mesos.CommandInfo{Shell: proto.Bool(false)}, "(Command: NO EXECUTABLE)"},
		{&mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("ls"), Arguments: []string{"ls", "-l"}}, "(Command: [ls, ls, -l])"},
	} {
		task := &mesos.TaskInfo{TaskId: taskID("t1"), Command: c.command}
		got := commandExecutorInfo(&mesos.FrameworkInfo{}, task)
		if want := "Command Executor (Task: t1) " + c.want; got.GetName() != want {
			t.Errorf("got %s, want %s", got.GetName(), want)
		}
		// lint:ignore SA1019 Mesos still sets it
		if got.GetSource() != "t1" || got.GetExecutorId().GetValue() != "t1" || got.GetCommand().Value != nil {
			t.Errorf("source, ID or command differ from the task's: %v", got)
		}
	}
}

// Changes of flags after which an agent keeps its ID.
func TestReconfigurationPolicies(t *testing.T) {
	const before = `hostname: "h" port: 5051 resources { name: "cpus" type: SCALAR scalar { value: 4 } }
		attributes { name: "rack" type: TEXT text { value: "r1" } } attributes { name: "slots" type: RANGES ranges { range { begin: 1 end: 3 } } }`
	for _, c := range []struct {
		change, now     string
		equal, additive bool
	}{
		{"nothing", before, true, true},
		{"the order", `hostname: "h" port: 5051 attributes { name: "slots" type: RANGES ranges { range { begin: 1 end: 3 } } }
			attributes { name: "rack" type: TEXT text { value: "r1" } } resources { name: "cpus" type: SCALAR scalar { value: 4 } }`, true, true},
		{"more cpus", strings.Replace(before, "value: 4", "value: 5", 1), false, true},
		{"another resource", before + ` resources { name: "gpus" type: SCALAR scalar { value: 1 } }`, false, true},
		{"another attribute", before + ` attributes { name: "zone" type: TEXT text { value: "z" } }`, false, true},
		{"wider ranges", strings.Replace(before, "end: 3", "end: 9", 1), false, true},
		{"a domain", before + ` domain { fault_domain { region { name: "r" } zone { name: "z" } } }`, false, true},
		{"fewer cpus", strings.Replace(before, "value: 4", "value: 3", 1), false, false},
		{"narrower ranges", strings.Replace(before, "end: 3", "end: 2", 1), false, false},
		{"another rack", strings.Replace(before, "r1", "r2", 1), false, false},
		{"another host", strings.Replace(before, `"h"`, `"g"`, 1), false, false},
		{"an address instead of a name", strings.Replace(before, `"h"`, `"10.0.0.1"`, 1), false, false},
		{"another port", strings.Replace(before, "5051", "5052", 1), false, false},
		{"no attributes", `hostname: "h" port: 5051 resources { name: "cpus" type: SCALAR scalar { value: 4 } }`, false, false},
	} {
		old, now := &mesos.AgentInfo{}, &mesos.AgentInfo{}
		for text, into := range map[string]*mesos.AgentInfo{before: old, c.now: now} {
			if err := prototext.Unmarshal([]byte(text), into); err != nil {
				t.Fatalf("%s: %v", c.change, err)
			}
		}
		if c.change == "nothing" {
			now = proto.CloneOf(old)
		}
		for policy, allowed := range map[string]bool{reconfigurationEqual: c.equal, reconfigurationAdditive: c.additive} {
			if err := compatible(policy, old, now); (err == nil) != allowed {
				t.Errorf("%s under %s: got %v, want allowed %t", c.change, policy, err, allowed)
			}
		}
	}
}

// Limits of an executor's container for different limits of its tasks.
func TestExecutorLimits(t *testing.T) {
	type limits = map[string]*mesos.Value_Scalar
	value := func(f float64) *mesos.Value_Scalar { return &mesos.Value_Scalar{Value: &f} }
	for _, c := range []struct {
		name  string
		cfs   bool
		tasks []limits
		want  map[string]float64
	}{
		{"no task has limits", true, []limits{nil, nil}, map[string]float64{}},
		{"all have", false, []limits{{"mem": value(200)}, {"mem": value(300)}}, map[string]float64{"mem": 532}},
		{"one counts with its request", false, []limits{{"mem": value(200)}, nil}, map[string]float64{"mem": 296}},
		{"a cpu request is a limit under CFS", true, []limits{{"cpus": value(2)}, nil}, map[string]float64{"cpus": 3.25}},
		{"and none otherwise", false, []limits{{"cpus": value(2)}, nil}, map[string]float64{}},
		{"no limit at all", true, []limits{{"mem": value(math.Inf(1))}}, map[string]float64{"mem": math.Inf(1)}},
	} {
		a := New(&local.AgentConfig{CgroupsEnableCfs: c.cfs})
		e := &executor{framework: newFramework(&mesos.FrameworkInfo{}),
			info: &mesos.ExecutorInfo{Resources: []*mesos.Resource{scalar("cpus", 0.25), scalar("mem", 32)}}}
		for i, l := range c.tasks {
			id := string(rune('a' + i))
			e.tasks.Set(id, newTask(e, &mesos.TaskInfo{TaskId: taskID(id), Limits: l,
				Resources: []*mesos.Resource{scalar("cpus", 1), scalar("mem", 64)}}, nil, 0))
		}
		got := a.limits(e)
		if len(got) != len(c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
		for name, want := range c.want {
			if got[name] != want {
				t.Errorf("%s: %s: got %v, want %v", c.name, name, got[name], want)
			}
		}
	}
}

// Under the policy resize, an agent keeps its ID if only amounts shrink.
func TestResizePolicy(t *testing.T) {
	info := func(text string) *mesos.AgentInfo {
		parsed, err := resources.Parse(text, "*")
		if err != nil {
			t.Fatal(err)
		}
		return &mesos.AgentInfo{Hostname: new("h"), Resources: parsed.Protos()}
	}
	const before = "cpus:4;cpus(db):2;mem:4096;disk:1000;gpus:1;ports:[31000-32000]"
	for change, allowed := range map[[2]string]bool{
		{"disk:1000", "disk:2000"}: true, {"disk:1000", "disk:10"}: true, {"cpus:4", "cpus:1"}: true, {"mem:4096", "mem:512"}: true,
		{"gpus:1;", ""}: true, {"cpus(db):2", "cpus(db):1"}: true, {"32000", "33000"}: true,
		{"cpus(db):2;", ""}: false, {"32000", "31500"}: false,
	} {
		if err := compatible(reconfigurationResize, info(before), info(strings.Replace(before, change[0], change[1], 1))); (err == nil) != allowed {
			t.Errorf("%q: got %v, want allowed %t", change, err, allowed)
		}
	}
}
