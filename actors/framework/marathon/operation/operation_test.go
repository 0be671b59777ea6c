package operation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// state is a Cluster whose apps a test sets. Each has an earlier version 1.
type state struct {
	Cluster
	now  time.Time
	apps map[string]*pb.AppStatus
	// replaced contains the predecessors of apps that have no earlier version.
	replaced map[string]*pb.App
}

func parse[M proto.Message](t *testing.T, into M, text string) M {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), into); err != nil {
		t.Fatal(err)
	}
	return into
}

func stateOf(t *testing.T, definitions ...string) *state {
	s := &state{apps: map[string]*pb.AppStatus{}}
	for _, text := range definitions {
		app := parse(t, &pb.App{}, text)
		s.apps[app.GetId()] = &pb.AppStatus{App: app, Running: app.GetInstances()}
	}
	return s
}

func (s *state) Now() time.Time                   { return s.now }
func (s *state) WakeAfter(time.Duration)          {}
func (s *state) DescribeChecks(string) string     { return "" }
func (s *state) App(id string) *pb.AppStatus      { return s.apps[id] }
func (s *state) Deployments() []*pb.Deployment    { return nil }
func (s *state) Deployment(string) *pb.Deployment { return nil }
func (s *state) Abort(string) *pb.Abort           { return nil }
func (s *state) Releases(string) []string         { return nil }
func (s *state) Images(*pb.App) []string          { return nil }
func (s *state) Definition(id string) *pb.App     { return s.apps[id].GetApp() }
func (s *state) Former(string) []*pb.App {
	return slices.DeleteFunc(slices.Collect(maps.Values(s.replaced)), isNil)
}
func (s *state) HasActiveRelease(string) bool { return false }

func isNil(a *pb.App) bool { return a == nil }

func (s *state) Version(id, version string) *pb.App {
	return ordered.First(s.History(id).Versions, func(def *pb.App) bool { return def.GetVersion() == version })
}

func (s *state) Apps(group string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.apps)), func(id string) bool { return !appid.Inside(id, group) })
}

func (s *state) History(id string) History {
	if _, isNew := s.replaced[id]; isNew || s.apps[id] == nil {
		return History{}
	}
	return History{Versions: []*pb.App{s.apps[id].App, {Id: &id, Version: new("1"), Cmd: new("earlier"), Instances: new(int32(2))}}}
}

// outline returns the parts with their apps, and the parts and apps for which they wait. A minus marks a removal.
func outline(op *pb.Operation) string {
	var parts []string
	for _, part := range op.Parts {
		var words []string
		for _, t := range part.Targets {
			words = append(words, map[bool]string{true: "-"}[isRemoved(t)]+t.Id)
		}
		if len(part.After)+len(part.Awaited) > 0 {
			words = append(words, fmt.Sprint("after ", part.After, part.Awaited))
		}
		parts = append(parts, strings.Join(words, " "))
	}
	return strings.Join(parts, " | ")
}

func TestPartsOfApply(t *testing.T) {
	const data = `container { volumes { persistent { name: "data" } } }`
	const service = `labels { key: "TROUPE_COMPOSE" value: "1" } instances: 1`
	const code = `container { docker { image: "troupe.internal/s/app:main" } }`
	for name, test := range map[string]struct {
		stored, planned, remove []string
		want                    string
	}{
		"an unchanged release step connects its users and its dependencies": {
			stored: []string{`id: "/s/migrate" dependencies: "/s/schema"`, `id: "/s/schema" dependencies: "/s/db"`},
			planned: []string{
				`after { id: "/s/web" dependencies: "/s/migrate" } releases: ["/s/migrate", "/s/schema"]`, `after { id: "/s/report" dependencies: "/s/schema" }`,
				`after { id: "/s/db" }`, `after { id: "/s/front" dependencies: "/s/cache" }`, `after { id: "/s/back" dependencies: "/s/cache" }`,
				`after { id: "/t/a" dependencies: "/t/steps" } releases: "/t/steps/one"`, `after { id: "/t/b" dependencies: "/t/steps/one" }`,
			},
			want: "/s/web /s/report /s/db | /s/front | /s/back | /t/a /t/b",
		},
		"a predecessor is removed with its successor, and another app last": {
			stored:  []string{`id: "/s/db" ` + data, `id: "/s/old"`},
			planned: []string{`after { id: "/s/pg" ` + data + ` }`, `after { id: "/s/web" }`},
			remove:  []string{"/s/db", "/s/old", "/s/missing"},
			want:    "/s/pg -/s/db | /s/web | -/s/old after [0 1] []",
		},
		"a worker waits for the release of its pushed code": {
			planned: []string{
				`before { id: "/s/worker" ` + code + ` } after { id: "/s/worker" ` + code + ` } new_images: "troupe.internal/s/app:main@sha256:2"`,
				`after { id: "/s/web" release { cmd: "migrate" } ` + code + ` }`,
				`before { id: "/s/beat" ` + code + ` } after { id: "/s/beat" mem: 64 ` + code + ` }`,
			},
			want: "/s/web | /s/beat | /s/worker after [0] []",
		},
		"a service waits for the health of an unchanged one": {
			stored:  []string{`id: "/s/db" health_checks {} ` + service},
			planned: []string{`after { id: "/s/web" dependencies: "/s/db" ` + service + ` }`},
			want:    "/s/web after [] [/s/db]",
		},
	} {
		request := &pb.StartOperation{Remove: test.remove}
		var planned []*pb.PlannedChange
		for _, text := range test.planned {
			planned, request.Changes = append(planned, parse(t, &pb.PlannedChange{}, text)), append(request.Changes, &pb.AppChange{})
		}
		if op, refused := New(request, planned, stateOf(t, test.stored...)); refused != nil || outline(op) != test.want {
			t.Errorf("%s: got %s, %v\nwant %s", name, outline(op), refused, test.want)
		}
	}
}

func TestPartsOfGroups(t *testing.T) {
	stack := func(instances string) *state {
		return stateOf(t, `id: "/s/api" dependencies: "/s/db" `+instances, `id: "/s/db" `+instances, `id: "/s/web" dependencies: "/s/api" `+instances, `id: "/t/other"`)
	}
	for _, test := range []struct{ request, instances, want string }{
		{`kind: STOP group: "s"`, "instances: 1", "/s/web | /s/api after [0] [] | /s/db after [1] []"},
		{`kind: RESTART group: "s"`, "instances: 1", "/s/db | /s/api after [0] [] | /s/web after [1] []"},
		{`kind: START group: "s"`, "", "/s/db /s/api /s/web"},
		{`kind: START apps: "/s/api"`, "", "/s/db /s/api"},
		{`kind: RESTART apps: "/s/api"`, `labels { key: "TROUPE_COMPOSE" value: "1" } version_info {}`, "/s/db /s/api"},
	} {
		if op, refused := New(parse(t, &pb.StartOperation{}, test.request), nil, stack(test.instances)); refused != nil || outline(op) != test.want {
			t.Errorf("%s: got %s, %v\nwant %s", test.request, outline(op), refused, test.want)
		}
	}
}

// The waiting parts of a stop end when the group is started again.
func TestLaterOperationTakesOver(t *testing.T) {
	s := stateOf(t, `id: "/s/db" instances: 1`, `id: "/s/web" dependencies: "/s/db" instances: 1`)
	stop, _ := New(&pb.StartOperation{Kind: pb.StartOperation_STOP, Group: "/s"}, nil, s)
	start, _ := New(&pb.StartOperation{Kind: pb.StartOperation_START, Apps: []string{"/s/db"}}, nil, s)
	if !Supersede(stop, start) || stop.Parts[0].State != pb.Part_WAITING || stop.Parts[1].State != pb.Part_SKIPPED {
		t.Errorf("got %v", stop.Parts)
	}
}

// A removal doesn't outlive a later apply, whose files may contain the app again.
func TestLaterApplyKeepsRemovedApp(t *testing.T) {
	s := stateOf(t, `id: "/s/old"`)
	apply := func(remove ...string) *pb.Operation {
		op, _ := New(&pb.StartOperation{Changes: []*pb.AppChange{{}}, Remove: remove}, []*pb.PlannedChange{{After: reference("/s/web", false)}}, s)
		return op
	}
	pruning := apply("/s/old")
	advance(pruning, s, func(Step) (*pb.AppsChanged, *pb.Refused) { return &pb.AppsChanged{}, nil })
	if !Supersede(pruning, apply()) || pruning.Parts[0].State != pb.Part_DEPLOYING || pruning.Parts[1].State != pb.Part_SKIPPED {
		t.Errorf("got %v", pruning.Parts)
	}
}

// Each case is the state of an app an hour after its update to version 2, with a timeout of a minute.
func TestVerdictAndRollback(t *testing.T) {
	const deploying, volume = `deployments: "d" `, `container { volumes { persistent { name: "data" } } }`
	const starting = deploying + `tasks { state: "TASK_RUNNING" version: "2" }`
	const crashed = deploying + `last_failure { task_id: "t" state: "TASK_FAILED" version: "2" } rollout { failures: 3 }`
	for name, test := range map[string]struct{ fields, status, want string }{
		"complete":                      {"", `tasks { state: "TASK_RUNNING" version: "2" }`, "SUCCEEDED"},
		"crashes":                       {"", crashed, "FAILED CRASHED, restores 1"},
		"crashes on a volume":           {volume, crashed, "FAILED CRASHED, restores 1"},
		"failures of a deleted app":     {"", deploying + `rollout { failures: 3 }`, "FAILED STALLED, restores 1"},
		"never ready":                   {"", starting, "FAILED STALLED, restores 1"},
		"starting on a volume":          {volume, starting, "DEPLOYING STARTING_ON_VOLUME"},
		"starting on a readable volume": {`container { volumes { mode: "RO" persistent { name: "data" } } }`, starting, "FAILED STALLED, restores 1"},
		"unreachable":                   {"", deploying + `tasks { state: "TASK_UNREACHABLE" version: "1" }`, "DEPLOYING LOST_HOST"},
		"old instance doesn't end":      {"", deploying + `tasks { state: "TASK_KILLING" version: "1" }`, "DEPLOYING LOST_HOST"},
		"lost and without another host": {"", deploying + `last_failure { task_id: "t" state: "TASK_GONE" }`, "DEPLOYING LOST_HOST"},
		"stopped while it was failing":  {"instances: 0", strings.TrimPrefix(crashed, deploying), "SUCCEEDED"},
	} {
		s := stateOf(t, `id: "/db" version: "1" instances: 1`)
		change := &pb.AppChange{App: reference("/db", false)}
		op, _ := New(&pb.StartOperation{Kind: pb.StartOperation_CHANGE, Changes: []*pb.AppChange{change}, Rollback: true, Timeout: durationpb.New(time.Minute)}, nil, s)
		var restored string
		send := func(step Step) (*pb.AppsChanged, *pb.Refused) {
			if step.IsAutomatic {
				restored = ", restores " + step.Change.Changes[0].App.GetVersion()
			}
			return &pb.AppsChanged{DeploymentId: "d", Version: "2"}, nil
		}
		advance(op, s, send)
		s.apps["/db"] = parse(t, &pb.AppStatus{}, test.status)
		s.apps["/db"].App = &pb.App{Instances: new(int32(1))}
		proto.Merge(s.apps["/db"].App, parse(t, &pb.App{}, `id: "/db" version: "2" version_info { last_config_change_at: "2" } `+test.fields))
		advance(op, s, send)
		s.now = s.now.Add(time.Hour)
		if op.Parts[0].State == pb.Part_DEPLOYING {
			advance(op, s, send)
		}
		got := op.Parts[0].State.String()
		if part := op.Parts[0]; part.Failure != nil || part.Hold != nil {
			got += " " + cmp.Or(map[bool]string{true: part.Failure.GetKind().String()}[part.Failure != nil], part.Hold.GetKind().String())
		}
		if got += restored; got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

// A database has been renamed, and its client crashes.
func TestRollbackOfRename(t *testing.T) {
	database := func(id, image string) string {
		return fmt.Sprintf(`id: %q version: "1" instances: 1 container { docker { image: %q } volumes { persistent { name: "data" } } }`, id, image)
	}
	for name, test := range map[string]struct {
		image    string
		replaced map[string]*pb.App // by /s/db, whose own deployment is incomplete
		want     string
	}{
		"same image":                {"pg:16", nil, "/s/web /s/db -/s/pg"},
		"another image on the data": {"pg:17", nil, "/s/web"},
		"second rename":             {"pg:16", map[string]*pb.App{"/s/db": parse(t, &pb.App{}, database("/s/first", "pg:16"))}, "/s/web /s/first -/s/pg"},
		"former app never worked":   {"pg:16", map[string]*pb.App{"/s/db": nil}, "/s/web"},
	} {
		s := stateOf(t, database("/s/db", "pg:16"), `id: "/s/web" version: "1" instances: 1`)
		if s.replaced = test.replaced; test.replaced != nil {
			s.apps["/s/db"].Deployments = []string{"earlier"}
		}
		pg, web := parse(t, &pb.App{}, database("/s/pg", test.image)), parse(t, &pb.App{}, `id: "/s/web" instances: 1 dependencies: "/s/pg"`)
		request := &pb.StartOperation{Changes: []*pb.AppChange{{}, {}}, Remove: []string{"/s/db"}, Rollback: true}
		op, _ := New(request, []*pb.PlannedChange{{After: pg}, {Before: s.apps["/s/web"].App, After: web}}, s)
		send := func(Step) (*pb.AppsChanged, *pb.Refused) {
			return &pb.AppsChanged{DeploymentId: "d", Version: "2"}, nil
		}
		advance(op, s, send)
		pg.Version, web.Version = new("2"), new("2")
		s.apps = map[string]*pb.AppStatus{
			"/s/pg":  {App: pg, Deployments: []string{"d"}, Rollout: &pb.Rollout{Ready: 1}},
			"/s/web": {App: web, Deployments: []string{"d"}, Rollout: &pb.Rollout{Failures: Tolerated}, LastFailure: &pb.TaskFailure{Version: new("2")}},
		}
		if advance(op, s, send); outline(op) != "/s/pg /s/web -/s/db | "+test.want {
			t.Errorf("%s: got %s, want the rollback %s", name, outline(op), test.want)
		}
	}
}

func TestSuccessors(t *testing.T) {
	volume := func(fields string) string { return `container { volumes { ` + fields + ` } }` }
	const service, port = ` labels { key: "TROUPE_COMPOSE" value: "1" }`, `container { port_mappings { host_port: 80 } }`
	own, shared, path := volume(`persistent { name: "data" }`), volume(`persistent { name: "data" shared: true }`), volume(`host_path: "/srv/db"`)
	for _, test := range []struct {
		removed, before, after string
		want                   string
	}{
		{own, "", own, "VOLUME"},
		{shared, "", own, "VOLUME"},
		{shared, "", shared, ""},
		{own, own, own, ""},
		{own, "", volume(`mode: "RO" persistent { name: "data" }`), ""},
		{path + service, "", path, "HOST_PATH"},
		{path, "", path, ""},
		{port + service, "", port, "PORT"},
		{`labels { key: "TROUPE_DOMAIN" value: "a.example:80/x/" }`, "", `labels { key: "TROUPE_REDIRECT" value: "b.example, A.example/x" }`, "DOMAIN"},
	} {
		app := func(id, text string) *pb.App { return parse(t, &pb.App{}, `id: "`+id+`" `+text) }
		resource, takes := takeover(app("/s/old", test.removed), app("/s/new", test.before), app("/s/new", test.after))
		if got := map[bool]string{true: resource.String()}[takes]; got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
