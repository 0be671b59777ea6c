package supervision

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
)

func pid(name string) actors.PID { return actors.PID{Name: name, Address: "10.0.0.1:5050"} }

func testTerm() *term {
	return newTerm(&local.TermConfig{
		OwnerPid: pid("node").Text(), AlertSenderPid: pid("sender").Text(), SnapshotRunnerPid: pid("runner").Text(),
		Registrar: &local.RegistrarConfig{}, Allocator: &local.AllocatorConfig{}, Master: &local.MasterConfig{},
	})
}

// Each step is "end" or the name of a child that has stopped, followed by the actor that the term stops in response.
func TestTermStopsChildrenInReverseOrder(t *testing.T) {
	for name, test := range map[string]struct{ steps, cause string }{
		"lost election":   {"end>snapshotter end> snapshotter>alerter alerter>master master>allocator allocator>registrar registrar>term", ""},
		"essential child": {"allocator>snapshotter master> snapshotter>alerter alerter>registrar registrar>term", "allocator"},
		"other children":  {"alerter> snapshotter> master>allocator allocator>registrar registrar>term", "master"},
	} {
		t.Run(name, func(t *testing.T) {
			runtime := actortest.New(pid(Term), testTerm())
			runtime.ThroughImages(func() actors.Actor { return testTerm() })
			runtime.Start()
			for step := range strings.FieldsSeq(test.steps) {
				event, want, _ := strings.Cut(step, ">")
				var msg actors.Message = &local.ActorTerminated{Pid: pid(event).Text()}
				if event == "end" {
					msg = &local.EndTerm{}
				}
				effects, stopped := runtime.Receive(actors.PID{}, msg), ""
				for _, effect := range effects.Only(actortest.Stopped) {
					stopped += effect.PID.Name
				}
				ended := actortest.SentOf[*local.TermEnded](effects)
				if stopped != want || (len(ended) == 1) != (want == Term) || want == Term && actors.NameOf(ended[0].Cause.GetPid()) != test.cause {
					t.Fatalf("step %s has the effects\n%v", step, effects)
				}
			}
		})
	}
}
