package definition

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// define returns the normal form of the app /shop/web with these fields.
func define(t *testing.T, fields string) *pb.App {
	t.Helper()
	request := &pb.AppChange{App: &pb.App{}}
	if err := protojson.Unmarshal([]byte("{"+fields+"}"), request.App); err != nil {
		t.Fatal(err)
	}
	return NewSettings("", "bridge", "").Complete(Change{ID: "/shop/web"}, request, "*")
}

func TestNormalFormIsStable(t *testing.T) {
	for _, fields := range []string{
		`"cmd": "serve", "uris": ["http://h/a.tgz"], "healthChecks": [{"portName": "default"}]`,
		`"container": {"docker": {"image": "web", "network": "BRIDGE"}}`,
		`"members": 3, "container": {"volumes": [{"containerPath": "/data", "persistent": {"name": "data"}}]}`,
		`"pod": {"containers": [{"name": "main", "endpoints": [{"name": "http"}]}]}`,
	} {
		first := define(t, fields)
		again := NewSettings("", "bridge", "").Complete(Change{ID: first.GetId(), Before: first}, &pb.AppChange{App: first, Whole: true}, "*")
		if first.GetMem() != 128 || len(PortsOf(first)) != 1 || !proto.Equal(first, again) {
			t.Errorf("%s: got %v, and then %v", fields, first, again)
		}
	}
}

func TestPartialChangeKeepsOtherFields(t *testing.T) {
	before := define(t, `"cmd": "serve", "mem": 64`)
	request := &pb.AppChange{App: &pb.App{Args: []string{"run"}}, Fields: []string{"args"}}
	after := NewSettings("", "", "").Complete(Change{ID: before.GetId(), Before: before}, request, "*")
	if after.GetMem() != 64 || after.Cmd != nil || len(after.Args) != 1 {
		t.Errorf("got %v", after)
	}
	if before.GetCmd() != "serve" || request.App.Mem != nil {
		t.Errorf("the inputs were modified: %v, %v", before, request)
	}
}

func TestValidateNamesTheField(t *testing.T) {
	const volume = `"container": {"volumes": [{"containerPath": "/data", "persistent": {"name": "data"}}]}`
	for fields, want := range map[string][]string{
		`"cmd": "serve"`:                                 nil,
		`"cmd": " ", "mem": -1`:                          {"/cmd", "/mem"},
		`"cmd": "a", "env": {"A": {"secret": "b"}}`:      {"/env/A"},
		`"cmd": "a", "constraints": [["rack", "IS"]]`:    {"/constraints(0)"},
		`"cmd": "a", "healthChecks": [{"portIndex": 1}]`: {"/healthChecks(0)/portIndex"},
		`"instances": 2, ` + volume:                      {"/instances"},
		`"autoscale": {"max": 2, "cpus": 1}, ` + volume:  {"/autoscale/max"},
		`"members": 3, ` + volume:                        {"/healthChecks"},
		`"pod": {"scaling": {"instances": -1}}`:          {"/scaling/instances", "/containers"},
	} {
		problems := &refusal.Problems{}
		Settings{}.Validate(problems, define(t, fields))
		var got []string
		for _, problem := range problems.Refusal().GetDetails() {
			got = append(got, problem.Path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got errors at %q, want %q", fields, got, want)
		}
	}
}

func TestComparisons(t *testing.T) {
	for _, c := range []struct {
		before, after string
		want          [3]bool // SameExceptInstances, SameExceptSize, SameConfiguration
	}{
		{`"instances": 1`, `"instances": 2`, [3]bool{true, true, true}},
		{`"pod": {}`, `"pod": {"scaling": {"instances": 2}}`, [3]bool{true, true, true}},
		{`"members": 3`, `"members": 4`, [3]bool{false, true, true}},
		{`"priority": 1`, `"priority": 2`, [3]bool{false, false, true}},
		{`"mem": 1`, `"mem": 2`, [3]bool{false, false, false}},
	} {
		before, after := define(t, c.before), define(t, c.after)
		if got := [3]bool{SameExceptInstances(before, after), SameExceptSize(before, after), SameConfiguration(before, after)}; got != c.want {
			t.Errorf("%s and %s: got %v, want %v", c.before, c.after, got, c.want)
		}
	}
}

func TestIsChecked(t *testing.T) {
	for fields, want := range map[string][2]bool{ // during a deployment, and without one
		`"cmd": "serve"`: {false, false},
		`"healthChecks": [{"protocol": "IMAGE"}]`: {false, false},
		`"readinessChecks": [{}]`:                 {true, false},
		`"healthChecks": [{}]`:                    {true, true},
	} {
		app := define(t, fields)
		if got := [2]bool{app.IsChecked(true), app.IsChecked(false)}; got != want {
			t.Errorf("%s: got %v, want %v", fields, got, want)
		}
	}
}

func TestOnlyChangesGetThePresentRules(t *testing.T) {
	before := define(t, `"cmd": "serve"`)
	before.Rules = new(int32(2))
	for command, want := range map[string]int32{"serve": 2, "serve more": PresentRules} {
		request := &pb.AppChange{App: &pb.App{Cmd: &command, Instances: new(int32(3))}, Fields: []string{"cmd", "instances"}, Whole: true}
		if got := NewSettings("", "bridge", "").Complete(Change{ID: before.GetId(), Before: before}, request, "*").GetRules(); got != want {
			t.Errorf("%s: got the rules %d, want %d", command, got, want)
		}
	}
}
