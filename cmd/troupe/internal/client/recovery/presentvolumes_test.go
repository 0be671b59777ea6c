package recovery

import (
	"cmp"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	frameworksdk "github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// stateWith returns the state of a Marathon instance with generations of /data.
func stateWith(t *testing.T, frameworkID string, volumes ...string) statestore.Backup {
	state := &local.FrameworkData{Framework: "marathon", Entries: []*local.Entry{{Key: frameworksdk.KeyFrameworkID, Value: []byte(frameworkID)}}}
	for _, text := range volumes {
		volume := &marathon.VolumeRecord{}
		if err := prototext.Unmarshal([]byte(text), volume); err != nil {
			t.Fatal(err)
		}
		volume.Name, volume.Uuid = "/data", volume.Id
		if err := putVolume(state, volume); err != nil {
			t.Fatal(err)
		}
	}
	return statestore.Backup{Frameworks: []*local.FrameworkData{state}}
}

func volumesIn(t *testing.T, state statestore.Backup) string {
	var texts []string
	if err := each(&state.Frameworks[0].Entries, keyVolume, func(volume *marathon.VolumeRecord) bool {
		texts = append(texts, volume.Id+":"+volume.State.String())
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return strings.Join(texts, " ")
}

// Without the record of its deletion, Marathon would adopt a generation whose disk returns.
func TestDeletionsAreRemembered(t *testing.T) {
	for frameworkID, want := range map[string]string{
		"f":     "a:DELETED b:DELETED c:DELETED d:CURRENT e:DELETED",
		"other": "a:DELETED b:DELETED d:CURRENT",
	} {
		state := stateWith(t, "f", `id: "a" state: DELETED`, `id: "b" state: DELETING`, `id: "c" state: REPLACED`, `id: "d" state: CURRENT`)
		present := stateWith(t, frameworkID, `id: "c" state: DELETED`, `id: "d" state: DELETED`, `id: "e" state: DELETED`, `id: "f" state: CURRENT`)
		if err := adapt(&state, present, nil, "/backups", &snapshots.Recovery{}); err != nil || volumesIn(t, state) != want {
			t.Errorf("with the present framework %s: got %s, %v", frameworkID, volumesIn(t, state), err)
		}
	}
}

// The saved state has a volume without a snapshot, and the cluster has continued on another generation since.
func TestVolumeWithoutSnapshotKeepsItsFiles(t *testing.T) {
	const keep = "keep its present files"
	for name, c := range map[string]struct {
		saved, frameworkID string
		isDrill            bool
		current, action    string
	}{
		"former host":    {`agent_id: "old" used: true`, "f", false, "present", keep},
		"unused then":    {`agent_id: "old"`, "f", false, "present", keep},
		"present host":   {`agent_id: "new" used: true`, "f", false, "present", keep},
		"after a drill":  {`agent_id: "old" used: true`, "f", true, "saved", "none: it has no snapshot"},
		"other cluster":  {`agent_id: "new" used: true`, "other", false, "saved", "return to generation 1"},
		"later decision": {`agent_id: "old" used: true decision: 3`, "f", false, "saved", "none: it has no snapshot"},
	} {
		agents := map[string]string{"new": "new1"}
		p := Plan{rollsBack: true, Resumed: true, State: stateWith(t, "f", `id: "saved" state: CURRENT generation: 1 `+c.saved)}
		present := stateWith(t, c.frameworkID, `id: "present" state: CURRENT generation: 2 agent_id: "new" used: true decision: 2`)
		if err := adapt(&p.State, present, agents, "/backups", &snapshots.Recovery{}); err != nil {
			t.Fatal(err)
		}
		current, _ := read(present)
		p.contents, _ = read(p.State)
		p.contents.agents = agents
		if err := cmp.Or(p.chooseVolumes(nil, nil), p.keepPresentFiles(present.Frameworks, c.isDrill)); err != nil {
			t.Fatal(err)
		}
		p.findDisplaced(current.volumes)
		if got, action := volumesIn(t, p.State), p.volumes[0].action(); got != c.current+":CURRENT" || action != c.action || (len(p.warnings) == 0) != (action == keep) {
			t.Errorf("%s: the state has %s, the action is %q, and the warnings are %q", name, got, action, p.warnings)
		}
	}
}
