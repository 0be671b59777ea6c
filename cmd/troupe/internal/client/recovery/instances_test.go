package recovery

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	frameworksdk "github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
)

func TestKeepInstances(t *testing.T) {
	encode := func(message proto.Message, text string) []byte {
		if err := prototext.Unmarshal([]byte(text), message); err != nil {
			t.Fatal(err)
		}
		value, err := proto.Marshal(message)
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	// state has the app /web in one version, with running instances.
	state := func(framework, version, fields string, tasks ...string) []*local.FrameworkData {
		entries := []*local.Entry{{Key: frameworksdk.KeyFrameworkID, Value: []byte(framework)}, {Key: keyApp + "/web", Value: encode(&marathon.AppRecord{},
			fmt.Sprintf(`id: "/web" running: %[1]q versions {version: %[1]q version_info {last_config_change_at: %[1]q} %[2]s}`, version, fields))}}
		for _, id := range tasks {
			entries = append(entries, &local.Entry{Key: keyInstance + id, Value: encode(&marathon.InstanceRecord{},
				fmt.Sprintf(`configuration: %[1]q task {id: %[2]q app_id: "/web" state: "TASK_RUNNING" version: %[1]q}`, version, id))})
		}
		return []*local.FrameworkData{{Entries: entries}}
	}
	const volume = `container {volumes {persistent {name: "data"}}}`
	for _, test := range []struct {
		name, saved string
		present     []*local.FrameworkData
		want        string
		warns       bool
	}{
		{name: "unknown", want: "a@1 b@1"},
		{name: "unchanged", present: state("f", "1", "", "a", "b"), want: "a@1 b@1"},
		{name: "one replaced", present: state("f", "1", "", "a", "c"), want: "a@1 c@1"},
		{name: "updated", present: state("f", "2", `cmd: "new"`, "c", "d"), want: "c@1,leaving d@1,leaving"},
		{name: "other ports", present: state("f", "2", `port_definitions {port: 1}`, "c"), want: "a@1 b@1", warns: true},
		{name: "volume", saved: volume, present: state("f", "2", volume, "c"), want: "a@1 b@1", warns: true},
		{name: "other cluster", present: state("g", "2", "", "c"), want: "a@1 b@1"},
	} {
		backup := statestore.Backup{Frameworks: state("f", "1", test.saved, "a", "b")}
		var warnings strings.Builder
		KeepInstances(&warnings, &backup, test.present)
		var instances []string
		err := each(&backup.Frameworks[0].Entries, keyInstance, func(instance *marathon.InstanceRecord) bool {
			text := instance.Task.GetId() + "@" + instance.Task.GetVersion()
			if instance.Leaving != nil {
				text += ",leaving"
			}
			instances = append(instances, text)
			return true
		})
		if got := strings.Join(instances, " "); err != nil || got != test.want || strings.Contains(warnings.String(), ": /web\n") != test.warns {
			t.Errorf("%s: got %q, %v and the warning %q; want %q", test.name, got, err, warnings.String(), test.want)
		}
	}
}

func TestWarnOfLaterInstances(t *testing.T) {
	for key, warns := range map[string]bool{keyApp + "/web": true, keyJob + "report": false} {
		var out strings.Builder
		WarnOfLaterInstances(&out, statestore.Backup{Frameworks: []*local.FrameworkData{{Entries: []*local.Entry{{Key: key}}}}})
		if (out.Len() > 0) != warns {
			t.Errorf("a backup with %s: got %q", key, &out)
		}
	}
}

// Without its seal, an app whose update has failed would be restored with the failed version.
// Without its stop, requests would wake it.
func TestSealsAndStopsRemain(t *testing.T) {
	entries := []*local.Entry{{Key: "marathon/lost/operation/1"}, {Key: "marathon/lost/seal/db"}, {Key: "marathon/lost/message/web"}}
	err := adaptMarathon(&entries, nil, false)
	if err != nil || len(entries) != 2 || entries[0].Key != "marathon/lost/message/web" || entries[1].Key != "marathon/lost/seal/db" {
		t.Errorf("got %v, %v, want only the stop and the seal", entries, err)
	}
}
