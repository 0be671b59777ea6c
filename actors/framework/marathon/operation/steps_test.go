package operation

import (
	"strings"
	"testing"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
)

// definitions is a Cluster whose latest definitions are those of its apps.
type definitions struct{ *state }

func (c definitions) Definition(id string) *pb.App { return c.apps[id].GetApp() }

func statesOf(op *pb.Operation) string {
	var states []string
	for _, s := range op.Steps {
		states = append(states, s.State.String())
	}
	return strings.Join(states, " ")
}

func TestStepsFollowParts(t *testing.T) {
	const steps = `steps {when: START, step {kind: PAUSE_JOBS}, state: SUCCEEDED} steps {apps: "/shop/web"} steps {apps: "/shop/other"}
		steps {when: FAILURE, apps: "/shop/web"} steps {when: LAST}`
	for name, test := range map[string]struct {
		part    string
		cluster oneApp
		want    string
	}{
		"succeeded":  {"state: SUCCEEDED", oneApp{}, "DUE DUE SKIPPED WAITING"},
		"failed":     {"state: FAILED", oneApp{}, "SKIPPED DUE DUE SKIPPED"},
		"refused":    {"state: REFUSED, refusal {}", oneApp{}, "SKIPPED SKIPPED DUE SKIPPED"},
		"deploying":  {"state: DEPLOYING", oneApp{}, "WAITING WAITING WAITING WAITING"},
		"stalled":    {"state: DEPLOYING, failure {kind: STALLED}", oneApp{}, "WAITING DUE WAITING WAITING"},
		"canary":     {"state: PAUSED", oneApp{latest: web("new", 1), condition: Paused}, "WAITING DUE WAITING WAITING"},
		"promoted":   {"state: PAUSED", oneApp{latest: web("new", 1)}, "DUE DUE SKIPPED WAITING"},
		"unpromoted": {"state: PAUSED", oneApp{latest: web("old", 1)}, "SKIPPED DUE DUE SKIPPED"},
	} {
		op := parse(t, &pb.Operation{}, `parts {targets {id: "/shop/web", version: "new"} `+test.part+"}"+steps)
		for _, s := range op.Steps[1:] {
			s.Step = &references.Step{}
		}
		(&operation{op, withoutTimers{test.cluster}}).advanceSteps(nil)
		if got := strings.TrimPrefix(statesOf(op), "SUCCEEDED "); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

type withoutTimers struct{ Cluster }

func (withoutTimers) WakeAfter(time.Duration) {}

// A tag moves before the jobs change, and a job is removed only after the others have changed. The operation ends with its last step.
func TestStepsFollowEachOther(t *testing.T) {
	for refusal, want := range map[string]string{"": "SUCCEEDED SUCCEEDED FAILED", "no": "SUCCEEDED FAILED SKIPPED"} {
		c, op := stateOf(t), parse(t, &pb.Operation{}, `request {} steps {step {kind: MOVE_TAG}} steps {step {}} steps {when: LAST, step {}}`)
		if advance(op, c, nil); statesOf(op) != "DUE WAITING WAITING" {
			t.Fatalf("got %s at the start", statesOf(op))
		}
		Finish(op.Steps[0], &references.StepResult{})
		if advance(op, c, nil); statesOf(op) != "SUCCEEDED DUE WAITING" || op.EndedAt != "" {
			t.Fatalf("got %v after the tag", op)
		}
		Finish(op.Steps[1], &references.StepResult{Refusal: refusal})
		advance(op, c, nil)
		c.now = c.now.Add(stepLifetime)
		if advance(op, c, nil); statesOf(op) != want || op.EndedAt == "" {
			t.Errorf("got %v, want %s", op, want)
		}
	}
}

func TestFirstStepPrecedesParts(t *testing.T) {
	for refusal, want := range map[string]pb.Part_State{"": pb.Part_DEPLOYING, "no": pb.Part_SKIPPED} {
		c := stateOf(t)
		op := parse(t, &pb.Operation{}, `request {} parts {targets {id: "/web", change {}}} steps {when: FIRST, step {kind: MOVE_TAG}}`)
		advance(op, c, nil)
		Finish(op.Steps[0], &references.StepResult{Refusal: refusal})
		advance(op, c, func(Step) (*pb.AppsChanged, *pb.Refused) { return nil, nil })
		if got := op.Parts[0].State; got != want {
			t.Errorf("after the refusal %q: got %v, want %v", refusal, got, want)
		}
	}
}

func TestLaterStepsTakeOver(t *testing.T) {
	for later, want := range map[string]string{
		`kind: PAUSE_JOBS, group: "/shop"`:               "SKIPPED WAITING WAITING",
		`kind: PAUSE_JOBS, group: "/shop2"`:              "WAITING WAITING WAITING",
		`kind: MOVE_TAG, subject: "web:latest@sha256:2"`: "WAITING SKIPPED WAITING",
		`subject: "report"`:                              "WAITING WAITING SKIPPED",
		`kind: DELETE_JOBS, group: "/shop"`:              "SKIPPED SKIPPED SKIPPED",
	} {
		earlier := parse(t, &pb.Operation{}, `steps {step {kind: RESUME_JOBS, group: "/shop"}}
			steps {step {kind: MOVE_TAG, group: "/shop", subject: "web:latest@sha256:1"}} steps {step {group: "/shop", subject: "report"}}`)
		if Supersede(earlier, parse(t, &pb.Operation{}, "steps {step {"+later+"}}")); statesOf(earlier) != want {
			t.Errorf("after %s: got %s, want %s", later, statesOf(earlier), want)
		}
	}
}

func TestDeletionStopsDependentsFirst(t *testing.T) {
	c := definitions{stateOf(t, `id: "/shop/db"`, `id: "/shop/cache"`, `id: "/shop/api", dependencies: "/shop/db"`,
		`id: "/shop/web", dependencies: ["/shop/api", "/shop/db"]`)}
	request := &pb.StartOperation{Kind: pb.StartOperation_DELETE, Group: "/shop", Remove: c.Apps("/shop")}
	deletion, refused := New(request, nil, c)
	if want := "-/shop/cache -/shop/web | -/shop/api after [0] [] | -/shop/db after [1] []"; refused != nil || outline(deletion) != want {
		t.Fatalf("got %q, %v, want %q", outline(deletion), refused, want)
	}

	open := parse(t, &pb.Operation{}, `parts {state: FAILING, targets {id: "/shop/db"}} parts {targets {id: "/shop/new"}} parts {targets {id: "/other"}}`)
	Supersede(open, deletion)
	for n, want := range []pb.Part_State{pb.Part_FAILED, pb.Part_SKIPPED, pb.Part_WAITING} {
		if got := open.Parts[n].State; got != want {
			t.Errorf("part %d of the open change is %v, want %v", n, got, want)
		}
	}

	deletion.Parts[0].State, request.Remove = pb.Part_DEPLOYING, []string{"/shop/api", "/shop/db"}
	if repeated, _ := New(request, nil, c); !RepeatsDeletion(deletion, repeated) {
		t.Error("a repeated deletion doesn't wait for the apps that are stopping")
	}
}
