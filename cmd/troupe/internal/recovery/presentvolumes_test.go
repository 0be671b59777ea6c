package recovery

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	frameworksdk "github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/registry"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// stateWith returns the state of a Marathon instance with generations of /data.
func stateWith(t *testing.T, frameworkID string, volumes ...string) registry.Backup {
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
	return registry.Backup{Frameworks: []*local.FrameworkData{state}}
}

func volumesIn(t *testing.T, state registry.Backup) string {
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
