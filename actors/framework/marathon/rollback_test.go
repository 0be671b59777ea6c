package marathon_test

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/version"
)

// liveShop is the project /shop on one host. The command of a service decides what its instances do: bad exits at once, sick is unhealthy,
// slow stays in its grace period, and all others are healthy.
type liveShop struct {
	*world
	started int // the number of tasks that have got their first status
	ended   map[int]bool
}

func startShop(t *testing.T) *liveShop {
	s := &liveShop{world: &world{t: t, settings: marathon.Config{PublishReferences: true}}, ended: map[int]bool{}}
	s.start(false)
	s.receive(client, &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "master", Version: version.Reported()}}})
	return s
}

func (s *liveShop) do(format string, args ...any) {
	command, arguments, err := datadriven.ParseLine(fmt.Sprintf(format, args...))
	if err != nil {
		s.t.Fatal(err)
	}
	s.run(s.t, &datadriven.TestData{Cmd: command, CmdArgs: arguments})
}

// pass lets the tasks run for two minutes, which is longer than the timeout of the operations.
func (s *liveShop) pass() {
	for range 24 {
		s.do("offer h1 cpus:4;mem:4096;disk:1000;ports:[31000-31009]")
		for ; s.started < len(s.tasks); s.started++ {
			command := s.tasks[s.started].GetCommand().GetValue()
			states := map[string]string{"bad": "FAILED cause=exited", "sick": "RUNNING unhealthy", "slow": "RUNNING", "migrate": "FINISHED"}
			s.do("update %d %s", s.started+1, cmp.Or(states[command], "RUNNING healthy"))
		}
		for n, task := range s.tasks[:s.started] {
			if s.killed[task.TaskId.GetValue()] && !s.ended[n] {
				s.ended[n] = true
				s.do("update %d KILLED", n+1)
			}
		}
		s.do("wait 5s")
	}
}

// The fields that tests add to a service.
var serviceFields = strings.NewReplacer(
	"+data", `container { volumes { host_path: "/srv/db" container_path: "/db" mode: "RW" } } upgrade_strategy { minimum_health_capacity: 0 maximum_over_capacity: 0 }`,
	"+stops", `upgrade_strategy { minimum_health_capacity: 0 maximum_over_capacity: 0 }`,
	"+release", `release { cmd: "migrate" }`,
	"+huge", `mem: 100000`,
	"+secret", `secrets { key: "key" value { source: "shop/key" } }`,
	"+rotated", `labels { key: "`+pb.SecretsLabel+`" value: "2026-01-01T00:00:01.000Z" }`,
)

// service returns the change for NAME=COMMAND[@IMAGE], followed by fields.
func (s *liveShop) service(text string) *pb.AppChange {
	words := strings.Fields(text)
	name, command, _ := strings.Cut(words[0], "=")
	command, image, _ := strings.Cut(command, "@")
	app := &pb.App{}
	definition := fmt.Sprintf(`id: "/shop/%s" cmd: %q cpus: 0.1 backoff_seconds: 0 labels { key: "TROUPE_COMPOSE" value: "1" }
		health_checks { protocol: "COMMAND" command { value: "check" } } %s`, name, command, serviceFields.Replace(strings.Join(words[1:], " ")))
	if err := prototext.Unmarshal([]byte(definition), app); err != nil {
		s.t.Fatal(err)
	}
	app.Container = cmp.Or(app.Container, &pb.Container{})
	app.Container.Type, app.Container.Docker = new("DOCKER"), &pb.Docker{Image: new(cmp.Or(image, name))}
	for _, existing := range s.apps() {
		if existing.App.GetId() == app.GetId() {
			app.VersionInfo = existing.App.VersionInfo
		}
	}
	return &pb.AppChange{Whole: true, Declared: true, App: app}
}

func (s *liveShop) revisions(request *pb.FindRevisions) *pb.RevisionsFound {
	request.Group = "/shop"
	s.receive(client, request)
	return lastSent[*pb.RevisionsFound](s.world)
}

// send starts an operation, and lets time pass. It returns the refusal, or why a failed change has stayed.
func (s *liveShop) send(request *pb.StartOperation) string {
	request.Timeout, request.Acceptance = durationpb.New(time.Minute), cmp.Or(request.Acceptance, &consequence.Acceptance{})
	if request.Revision != nil {
		request.Revision.Group, request.Revision.Key = "/shop", s.revisions(&pb.FindRevisions{NewKey: true}).Key
	}
	s.sent = nil
	s.receive(client, request)
	if refused := lastSent[*pb.Refused](s.world); refused != nil {
		return cmp.Or(strings.Join(consequence.Keys(refused.Consequences), " "), fmt.Sprint(refused.Message, refused.Details))
	}
	id := lastSent[*pb.OperationsFound](s.world).Operations[0].Id
	s.pass()
	s.receive(client, &pb.FindOperations{Id: id})
	var kept string
	for _, part := range lastSent[*pb.OperationsFound](s.world).Operations[0].Parts {
		kept = cmp.Or(kept, part.Kept, part.Refusal.GetMessage())
	}
	return kept
}

// request returns a revision with services that commas separate. It removes all others.
func (s *liveShop) request(services string) *pb.StartOperation {
	request := &pb.StartOperation{Revision: &pb.RevisionRequest{}}
	for text := range strings.SplitSeq(services, ",") {
		change := s.service(text)
		request.Changes, request.Revision.Apps = append(request.Changes, change), append(request.Revision.Apps, change.App.GetId())
	}
	for _, app := range s.apps() {
		if !slices.Contains(request.Revision.Apps, app.App.GetId()) {
			request.Remove = append(request.Remove, app.App.GetId())
		}
	}
	return request
}

// apply deploys revisions without a rollback.
func (s *liveShop) apply(revisions ...string) {
	s.t.Helper()
	for _, services := range revisions {
		if refusal := s.send(s.request(services)); refusal != "" {
			s.t.Fatalf("%s: %s", services, refusal)
		}
	}
}

func (s *liveShop) apps() []*pb.AppStatus {
	s.receive(client, &pb.FindApps{})
	return lastSent[*pb.AppsFound](s.world).Apps
}

// expect compares the result of send, and the commands of all apps. An exclamation mark follows an app that is still deploying.
func (s *liveShop) expect(got, want, wantApps string) {
	s.t.Helper()
	var apps []string
	for _, app := range s.apps() {
		apps = append(apps, path.Base(app.App.GetId())+"="+app.App.GetCmd()+strings.Repeat("!", len(app.Deployments)))
	}
	if gotApps := strings.Join(apps, " "); !strings.Contains(got, want) || want == "" && got != "" || gotApps != wantApps {
		s.t.Errorf("got %q and the apps %s, want %q and %s", got, gotApps, want, wantApps)
	}
}

func (s *liveShop) rollBack(name string, force bool) string {
	return s.send(&pb.StartOperation{Kind: pb.StartOperation_ROLLBACK, Apps: []string{"/shop/" + name}, Settings: &pb.ChangeApps{Force: force}})
}

func (s *liveShop) cancel(name string, force bool) string {
	deployment := s.deploymentOf("/shop/" + name)
	return s.send(&pb.StartOperation{Kind: pb.StartOperation_ROLLBACK, Deployment: deployment, Settings: &pb.ChangeApps{Force: force}})
}

// rollBackProject also removes the later services.
func (s *liveShop) rollBackProject(_ string, force bool) string {
	plan := s.revisions(&pb.FindRevisions{Rollback: new(uint32)}).GetRollback()
	if plan == nil {
		return lastSent[*pb.Refused](s.world).GetMessage()
	}
	request := &pb.StartOperation{Revision: &pb.RevisionRequest{Restores: plan.Revision.Number}, Settings: &pb.ChangeApps{Force: force}}
	for _, app := range plan.Apps {
		if app.After == nil {
			request.Remove = append(request.Remove, app.Before.GetId())
		}
	}
	return s.send(request)
}

// waysBack are the requests for a rollback.
var waysBack = map[string]func(s *liveShop, name string, force bool) string{
	"app": (*liveShop).rollBack, "cancel": (*liveShop).cancel, "project": (*liveShop).rollBackProject,
}

func TestDefaultRollback(t *testing.T) {
	for name, test := range map[string]struct {
		before      []string
		change      string
		secrets     []string // of the revision
		stored      []string // secrets that the client has stored at once
		kept, after string
	}{
		"typing error in the database's command": {before: []string{"db=1 +data, web=1"}, change: "db=bad +data, web=2", after: "db=1 web=1"},
		"failing check":                          {before: []string{"db=1, web=1"}, change: "db=2, web=sick", after: "db=1 web=1"},
		"added service":                          {before: []string{"web=1"}, change: "mail=bad, web=2", after: "web=1"},
		"rename":                                 {before: []string{"db=1@pg +data, web=1"}, change: "pg=1 +data, web=bad", after: "db=1 web=1"},
		"release while an old instance serves":   {before: []string{"web=1"}, change: "web=bad +release", after: "web=1"},

		"new secret": {before: []string{"web=1"}, change: "web=bad +secret", stored: []string{"shop/key"}, after: "web=1"},
		"rename with a new secret": {
			before: []string{"db=1@pg +data"}, change: "pg=bad +data +secret", stored: []string{"shop/key"}, after: "db=1",
		},
		"stored secret of the former version": {
			before: []string{"web=1 +secret"}, change: "web=bad +secret", stored: []string{"shop/key"}, kept: "a secret", after: "web=bad!",
		},
		"stored secret of a renamed service": {
			before: []string{"db=1@pg +data +secret"}, change: "pg=bad +data +secret", stored: []string{"shop/key"}, kept: "a secret", after: "pg=bad!",
		},

		"new image on a volume": {
			before: []string{"db=1 +data"}, change: "db=bad@next +data", kept: "a new image has started on the files of /shop/db", after: "db=bad!",
		},
		"new image on the volume of another service": {
			before: []string{"db=1 +data, web=1"}, change: "db=2@next +data, web=bad", kept: "files of /shop/db", after: "db=2 web=bad!",
		},
		"release without old instances": {before: []string{"web=1"}, change: "web=bad +release +stops", kept: "a release has run", after: "web=bad!"},
		"changed secret":                {before: []string{"web=1"}, change: "web=bad", secrets: []string{"shop/key"}, kept: "a secret", after: "web=bad!"},
		"failing before":                {before: []string{"web=1", "web=sick"}, change: "web=bad", kept: "didn't work before", after: "web=bad!"},
		"new project":                   {change: "db=1, web=bad", after: "db=1 web=bad!"},
		"no room":                       {before: []string{"web=1"}, change: "web=2 +huge", after: "web=2!"},
		"grace period":                  {before: []string{"web=1"}, change: "web=slow", after: "web=slow!"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startShop(t)
			s.apply(test.before...)
			request := s.request(test.change)
			request.RollbackIfHarmless, request.Revision.Secrets, request.Secrets = true, test.secrets, test.stored
			s.expect(s.send(request), test.kept, test.after)
			if last := s.revisions(&pb.FindRevisions{}).Revisions[0]; last.State == pb.Revision_COMMITTED {
				t.Errorf("the failed revision is committed: %v", last)
			}
		})
	}
}

// All requests give the same answer.
func TestWaysBackAgree(t *testing.T) {
	for way, back := range waysBack {
		t.Run(way+" of a rename in another deployment", func(t *testing.T) {
			s := startShop(t)
			s.apply("db=1@pg +data, web=1, worker=1", "pg=1 +data, web=bad, worker=2")
			s.expect(back(s, "web", false), "", "db=1 web=1 worker=1")
		})
		t.Run(way+" of a rename after a second attempt", func(t *testing.T) {
			s := startShop(t)
			s.apply("db=1@pg +data, web=1", `pg=1 +data, web=bad dependencies: "/shop/pg"`, `pg=1 +data, web=sick dependencies: "/shop/pg"`)
			s.expect(back(s, "web", false), "", "db=1 web=1")
		})
		t.Run(way+" of a new image on a volume", func(t *testing.T) {
			s := startShop(t)
			s.apply("db=1 +data", "db=bad@next +data")
			s.expect(back(s, "db", false), "revert-image:/shop/db", "db=bad!")
			s.expect(back(s, "db", true), "", "db=1")
		})
		t.Run(way+" of two failed updates", func(t *testing.T) {
			s := startShop(t)
			s.apply("web=1", "web=sick", "web=bad")
			s.expect(back(s, "web", false), "", "web=1")
		})
	}
}

// A rollback needs no force to replace the deployment of its app, which may only be waiting.
func TestRollbackDuringDeployment(t *testing.T) {
	s := startShop(t)
	s.apply("web=1")
	s.receive(client, &pb.StartOperation{Kind: pb.StartOperation_CHANGE, Changes: []*pb.AppChange{s.service("web=2 +huge")}})
	s.expect(s.rollBack("web", false), "", "web=1")
}

func TestRevisionRecordsWhatRan(t *testing.T) {
	s := startShop(t)
	update := func(service string) {
		s.send(&pb.StartOperation{Kind: pb.StartOperation_CHANGE, Changes: []*pb.AppChange{s.service(service)}})
	}
	update("web=1")
	s.apply("web=2")
	s.expect(s.rollBackProject("", false), "", "web=1")
	s.apply("web=3")
	update("web=4")
	s.apply("web=5")
	s.expect(s.rollBackProject("", false), "", "web=4")
	var recorded []uint32
	for _, r := range s.revisions(&pb.FindRevisions{}).Revisions {
		if r.GetRecorded() {
			recorded = append(recorded, r.Number)
		}
	}
	if !slices.Equal(recorded, []uint32{5, 1}) {
		t.Errorf("got the recorded revisions %v, want 5 and 1", recorded)
	}
}

func TestEarlyCrashesRejectVersion(t *testing.T) {
	for name, test := range map[string]struct {
		before, after time.Duration // the crashes
		crashes       int
		want          string
	}{
		"early crashes": {crashes: 2, want: "web=1"},
		"one crash":     {crashes: 1, want: "web=2"},
		"late crashes":  {crashes: 2, before: 10 * time.Minute, want: "web=2"},
		"recovered":     {crashes: 2, after: 10 * time.Minute, want: "web=2"},
	} {
		for _, way := range []string{"app", "project"} {
			t.Run(name+" "+way, func(t *testing.T) {
				s := startShop(t)
				s.apply("web=1", "web=2")
				s.do("wait %v", test.before)
				for range test.crashes {
					s.do("update %d FAILED cause=exited", len(s.tasks))
					s.pass()
				}
				s.do("wait %v", test.after)
				s.apply("web=3")
				s.expect(waysBack[way](s, "web", false), "", test.want)
			})
		}
	}
}

func TestRollbackOfOnlySecret(t *testing.T) {
	const advice = "troupe secret rollback shop/key"
	for _, way := range []string{"app", "project"} {
		t.Run(way+" after a revision", func(t *testing.T) {
			s := startShop(t)
			s.apply("web=1 +secret")
			request := s.request("web=1 +secret +rotated")
			request.Revision.Secrets = []string{"shop/key"}
			s.send(request)
			s.expect(waysBack[way](s, "web", false), advice, "web=1")
		})
	}
	for _, way := range []string{"app", "cancel"} {
		t.Run(way+" after a restart", func(t *testing.T) {
			s := startShop(t)
			s.apply("web=1 +secret", "web=2 +secret")
			s.receive(client, &pb.StartOperation{Kind: pb.StartOperation_RESTART, Apps: []string{"/shop/web"}, Secrets: []string{"shop/key"}})
			s.do("offer h1 cpus:4;mem:4096;disk:1000;ports:[31000-31009]")
			s.do("update %d FAILED cause=exited", len(s.tasks))
			s.expect(waysBack[way](s, "web", false), advice, "web=2!")
		})
	}
}
