package marathon_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// An edit makes only its own changes, whatever a colleague has done since it began. Its plan has the same result.
func TestStaleEdits(t *testing.T) {
	const (
		web       = `"cmd": "serve", "mem": 32, "instances": 2, "env": {"A": "1"}`
		automatic = `"cmd": "serve", "autoscale": {"min": 3, "max": 5, "cpus": 0.5}`
		pod       = `"containers": [{"name": "a", "exec": {"command": {"shell": "serve"}}, "resources": {"cpus": 1, "mem": 32}}]`
		deletion  = "delete"
	)
	with := func(former, next string) string { return strings.Replace(web, former, next, 1) }
	for _, test := range []struct {
		name, base, edited string
		others             []string
		want               string // the differences from the colleague's definition, or the refusal
	}{
		{"unchanged", web, web, []string{with("32", "64")}, ""},
		{"scaled", web, with("32", "64"), []string{with(`"instances": 2`, `"instances": 5`)}, "mem: 32 → 64"},
		{"scaled by the edit", web, with(`"instances": 2`, `"instances": 1`), []string{with("32", "64")}, "instances: 2 → 1"},
		{"scaled by both", web, with(`"instances": 2`, `"instances": 1`), []string{with(`"instances": 2`, `"instances": 5`)},
			"/web was changed during your edit, and now has another value for instances; edit it again"},
		{"without a number", web, with(`32, "instances": 2`, "64"), nil, "mem: 32 → 64"},
		{"scaled automatically since", web, with("32", "64"), []string{automatic + `, "mem": 32, "env": {"A": "1"}`}, "mem: 32 → 64"},
		{"outdated computed number", automatic, automatic + `, "instances": 4, "mem": 64`, nil, "mem: 128 → 64"},
		{"other field", web, with(`"mem": 32, `, ""), []string{with("serve", "run")}, "mem: 32 → 128"},
		{"other variable", web, with(`"A": "1"`, `"A": "2"`), []string{with(`"A"`, `"B": "3", "A"`)}, "env.A: 1 → 2"},
		{"other ports", web, with("32", "64"), []string{web + `, "portDefinitions": [{}, {}]`}, "mem: 32 → 64"},
		{"same field", web, with("32", "64"), []string{with("32", "48")},
			"/web was changed during your edit, and now has another value for mem; edit it again"},
		{"same change", web, with("32", "64"), []string{with("32", "64")}, ""},
		{"deleted", web, with("32", "64"), []string{deletion}, "/web was deleted during your edit"},
		{"deleted and created again", web, with("32", "64"), []string{deletion, web},
			"/web was deleted and created again during your edit; edit it again"},
		{"pod", pod, pod + `, "user": "a"`, []string{pod + `, "scaling": {"instances": 3}`}, "pod.user: none → a; user: none → a"},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newEditWorld(t)
			kind := map[bool]string{false: "app", true: "pod"}[test.base == pod]
			find := func() *pb.App { return w.find(&pb.FindApps{Id: "/web", Pods: kind == "pod"}) }
			w.receive(client, putWeb(t, kind, test.base))
			base := find().GetVersion()
			for _, other := range test.others {
				w.rt.AdvanceWithStore(time.Second, w.see)
				if other == deletion {
					change := &pb.AppChange{Kind: pb.AppChange_DELETE, App: &pb.App{Id: new("/web")}}
					w.receive(client, &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{change}})
				} else {
					w.receive(client, putWeb(t, kind, other))
				}
			}
			edit := func(dryRun bool) actortest.Effects {
				request := putWeb(t, kind, test.edited)
				request.DryRun, request.Changes[0].Declared, request.Changes[0].BaseVersion = dryRun, true, base
				effects := w.rt.Receive(client, request)
				w.see(effects)
				return effects
			}
			plan, change := edit(true), edit(false)
			if refused := append(actortest.SentOf[*pb.Refused](plan), actortest.SentOf[*pb.Refused](change)...); len(refused) > 0 {
				if len(refused) != 2 || refused[0].Message != test.want || refused[1].Message != test.want {
					t.Errorf("got the refusals %v, want %q", refused, test.want)
				}
				return
			}
			planned := actortest.SentOf[*pb.AppsPlanned](plan)[0].Changes[0]
			for _, after := range []*pb.App{planned.After, find()} {
				if got := differencesOf(planned.Before, after); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			}
		})
	}
}

// An edit needs its version, and even its plan needs the permission to see the values of variables.
func TestRefusedEdits(t *testing.T) {
	w := newEditWorld(t)
	w.receive(client, putWeb(t, "app", `"cmd": "serve"`))
	for level, want := range map[rights.Level]int32{rights.Viewer: 403, rights.Deployer: 412} {
		request := putWeb(t, "app", `"cmd": "run"`)
		request.DryRun, request.Changes[0].BaseVersion = true, "2025-01-01T00:00:00.000Z"
		request.Caller = &local.Caller{Principal: "eve", Rights: rights.Levels(map[string]rights.Level{"/": level})}
		if refused := actortest.SentOf[*pb.Refused](w.rt.Receive(client, request)); len(refused) != 1 || refused[0].Status != want {
			t.Errorf("%v: got %v, want the status %d", level, refused, want)
		}
	}
}

func newEditWorld(t *testing.T) *world {
	w := &world{t: t, kept: map[string][]byte{}}
	w.start(false)
	w.run(t, &datadriven.TestData{Cmd: "versions", Input: fmt.Sprintf(`servers {name: "master" version: %q}`, version.Reported())})
	return w
}

// putWeb returns the request for a whole app or pod with these members.
func putWeb(t *testing.T, kind, members string) *pb.ChangeApps {
	text, change := []byte("{"+members+"}"), &pb.AppChange{App: &pb.App{}, Whole: true}
	var fields map[string]any
	json.Unmarshal(text, &fields)
	for name := range fields {
		change.Fields = append(change.Fields, name)
	}
	if kind == "pod" {
		text = fmt.Appendf(nil, `{"pod": %s}`, text)
	}
	if err := protojson.Unmarshal(text, change.App); err != nil {
		t.Fatal(err)
	}
	change.App.Id = new("/web")
	return &pb.ChangeApps{Force: true, Changes: []*pb.AppChange{change}}
}

func differencesOf(before, after *pb.App) string {
	fieldsOf := func(app *pb.App) (fields map[string]any) {
		json.Unmarshal([]byte(protojson.Format(app)), &fields)
		delete(fields, "version")
		delete(fields, "versionInfo")
		return fields
	}
	var texts []string
	for _, difference := range diff.Differences(fieldsOf(before), fieldsOf(after)) {
		texts = append(texts, difference.String())
	}
	return strings.Join(texts, "; ")
}
