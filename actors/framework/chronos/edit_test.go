package chronos_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/actortest"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// An edit makes only its own changes, whatever a colleague has done since it began. Its plan has the same result.
func TestStaleEdits(t *testing.T) {
	const base, deletion = `"name": "report", "command": "report", "schedule": "@daily", "mem": 32`, "delete"
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(base) }
	for _, test := range []struct {
		name, edited    string
		others          []string
		merged, refusal string
	}{
		{"disabled", with("32", "64"), []string{base + `, "disabled": true`}, with("32", "64") + `, "disabled": true`, ""},
		{"default", base + `, "retries": 5, "cpus": 0.1`, []string{base + `, "cpus": 2`}, base + `, "retries": 5, "cpus": 2`, ""},
		{"other field", with("@daily", "@hourly"), []string{with("32", "64")}, with("@daily", "@hourly", "32", "64"), ""},
		{"parents since", with("32", "64"), []string{with(`"schedule": "@daily"`, `"parents": ["backup"]`)},
			with(`"schedule": "@daily"`, `"parents": ["backup"]`, "32", "64"), ""},
		{"same field", with("32", "64"), []string{with("32", "48")}, "",
			"job 'report' was changed during your edit, and now has another value for mem; edit it again"},
		{"invalid", with("32", "-1"), nil, "", "mem of job 'report' is -1; expected 0 or more"},
		{"renamed", with(`"name": "report"`, `"name": "backup"`), nil, "", "an edit can't rename the job 'report' to 'backup'"},
		{"deleted", with("32", "64"), []string{deletion}, "", "job 'report' was deleted during your edit"},
		{"deleted and created again", with("32", "64"), []string{deletion, with("@daily", "@hourly")}, with("@daily", "@hourly", "32", "64"), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := &world{t: t, now: actortest.Epoch}
			w.start(false)
			for _, members := range append([]string{`"name": "backup", "command": "save", "schedule": "@daily"`, base}, test.others...) {
				if members == deletion {
					w.receive(client, &pb.DeleteJob{Name: "report"})
				} else {
					w.receive(client, putJob(t, members))
				}
			}
			edit := putJob(t, test.edited)
			edit.Base = putJob(t, base).Job
			planned := w.plan(edit, nil)
			w.out.Reset()
			w.receive(client, edit)
			if planned.Refused != test.refusal || !strings.Contains(w.out.String(), test.refusal) {
				t.Fatalf("got %q for the plan and %q for the change, want %q", planned.Refused, w.out.String(), test.refusal)
			}
			if test.refusal != "" {
				return
			}
			want := w.plan(putJob(t, test.merged), nil)
			if !proto.Equal(want.Before, want.After) || !proto.Equal(planned.After, want.After) {
				t.Errorf("planned %v and stored %v, want %v", planned.After, want.Before, want.After)
			}
		})
	}
}

// The plan of an edit would show a viewer the values of a job, if the edit moved it into a group in which the viewer deploys.
func TestEditsNeedDeployers(t *testing.T) {
	inGroup := func(group string) *pb.PutJob {
		return putJob(t, `"name": "report", "command": "report", "environmentVariables": [{"name": "TROUPE_GROUP", "value": "`+group+`"}]`)
	}
	w := &world{t: t, now: actortest.Epoch}
	w.start(false)
	w.receive(client, inGroup("/shop"))
	edit := inGroup("/blog")
	edit.Base = inGroup("/shop").Job
	levels := rights.Levels(map[string]rights.Level{"/shop": rights.Viewer, "/blog": rights.Deployer})
	if planned := w.plan(edit, &local.Caller{Principal: "eve", Rights: levels}); !strings.Contains(planned.Refused, "/shop") {
		t.Errorf("got %v, want a refusal because of /shop", planned)
	}
}

func (w *world) plan(put *pb.PutJob, caller *local.Caller) *pb.PlannedJob {
	return actortest.SentOf[*pb.JobsPlanned](w.rt.Receive(client, &pb.PlanJobs{Jobs: []*pb.PutJob{put}, Caller: caller}))[0].Jobs[0]
}

func putJob(t *testing.T, members string) *pb.PutJob {
	job := &pb.Job{}
	if err := protojson.Unmarshal([]byte("{"+members+"}"), job); err != nil {
		t.Fatal(err)
	}
	return &pb.PutJob{Job: job, Dependent: len(job.Parents) > 0}
}
