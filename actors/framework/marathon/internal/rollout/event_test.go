package rollout

import (
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A failed update of an earlier Marathon has left a slot empty. The stable version returns only if the slot has no files.
func TestEmptySlotAtUpgrade(t *testing.T) {
	for name, app := range map[string]App[Instance]{
		"counted":    {},
		"member":     {Named: true, Names: []string{"0"}},
		"everyAgent": {Named: true, Elastic: true},
	} {
		for hasFiles, want := range map[bool]int{false: 1, true: 0} {
			r, app := &pb.RolloutRecord{}, app
			app.Wanted, app.Deploying = 1, true
			Handle(r, Adopted[Instance]{App: app, Stable: &pb.AppVersion{Configuration: "1"}, Target: &pb.AppVersion{Configuration: "2"}, HasFiles: hasFiles})
			Handle(r, Failed{Reason: pb.RolloutRecord_CRASHED, Failures: Tolerated})
			if app.Elastic {
				app.Names = []string{"agent"}
			}
			if Handle(r, Observed[Instance]{App: app}); Count(r.Held) != want {
				t.Errorf("%s, files %t: got {%v}, want %d held slots", name, hasFiles, r, want)
			}
		}
	}
}

type fixedInstance Facts

func (i fixedInstance) Facts() Facts { return Facts(i) }

// One of two instances is missing when a canary is promoted. The stable version keeps that slot unless the canary works.
func TestPromotionWithMissingInstance(t *testing.T) {
	stable, target := &pb.AppVersion{Version: "1", Configuration: "1"}, &pb.AppVersion{Version: "2", Configuration: "2"}
	for isReady, want := range map[bool]int{false: 2, true: 1} {
		r := &pb.RolloutRecord{Stable: stable, Target: stable, Phase: pb.RolloutRecord_COMPLETE}
		instances := []fixedInstance{{Configuration: "1", Running: true, Ready: true}, {Configuration: "2", Running: true, Ready: isReady}}
		Handle(r, Begun[fixedInstance]{App: App[fixedInstance]{Instances: instances, Wanted: 2, Deploying: true}, Target: target, Had: 2})
		if Count(r.Held) != want {
			t.Errorf("ready %t: got {%v}, want %d held slots", isReady, r, want)
		}
	}
}

// An update of an app on every agent has failed on the host b, which is then removed. It continues if the target works elsewhere.
func TestFailedHostDisappears(t *testing.T) {
	stable, target := &pb.AppVersion{Version: "1", Configuration: "1"}, &pb.AppVersion{Version: "2", Configuration: "2"}
	old, updated := fixedInstance{Slot: "c", Configuration: "1", Ready: true}, fixedInstance{Slot: "a", Configuration: "2", Ready: true}
	for _, test := range []struct {
		names     []string
		instances []fixedInstance
		want      pb.RolloutRecord_Phase
	}{
		{[]string{"a", "b", "c"}, []fixedInstance{updated, old}, pb.RolloutRecord_FAILED},
		{[]string{"a", "c"}, []fixedInstance{updated, old}, pb.RolloutRecord_PROGRESSING},
		{[]string{"c"}, []fixedInstance{old}, pb.RolloutRecord_FAILED},
	} {
		r := &pb.RolloutRecord{Stable: stable, Target: target, Phase: pb.RolloutRecord_PROGRESSING, Advanced: []string{"a", "b"}}
		hold(r, "c", stable, 1)
		Handle(r, TimedOut{AwaitsTarget: true, Ready: 1})
		app := App[fixedInstance]{Instances: test.instances, Wanted: len(test.names), Named: true, Elastic: true, Names: test.names}
		if Handle(r, Observed[fixedInstance]{App: app}); r.Phase != test.want {
			t.Errorf("hosts %v: got {%v}, want %v", test.names, r, test.want)
		}
	}
}
