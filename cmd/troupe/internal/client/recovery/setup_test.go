package recovery

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

func TestSetupIsKeptOrReported(t *testing.T) {
	state := func(keyID, repository string) []*local.Entry {
		key, _ := proto.Marshal(&local.DataKey{Id: keyID})
		record, _ := proto.Marshal(&snapshots.Record{Settings: &snapshots.Settings{Repository: repository, Secret: snapshots.SecretPrefix + "1"}})
		return []*local.Entry{{Key: keyDataKey, Value: key}, {Key: snapshots.RegistryKey, Value: record}}
	}
	for name, test := range map[string]struct {
		saved, present      []*local.Entry
		repository, warning string
	}{
		"never set up":             {},
		"before the setup":         {nil, state("a", "/new"), "/new", ""},
		"former repository":        {state("a", "/old"), state("a", "/new"), "/new", ""},
		"another key":              {state("b", "/old"), state("a", "/new"), "/old", "/old instead of /new"},
		"another key and no setup": {state("b", "")[:1], state("a", "/new"), "", "no more are saved in /new"},
		"lost registry":            {state("a", "/old"), nil, "/old", "will be saved in /old"},
	} {
		backup, out := statestore.Backup{Entries: test.saved}, &strings.Builder{}
		KeepSetup(&backup, test.present)
		WarnOfSetup(out, backup.Entries, test.present)
		got := recordIn(backup.Entries).Settings.GetRepository()
		if recordIn(backup.Entries).Unverified != (got == "/old") {
			t.Errorf("%s: only the backup's own record must be unverified", name)
		}
		if got != test.repository || !strings.Contains(out.String(), test.warning) || test.warning == "" && out.Len() > 0 {
			t.Errorf("%s: the repository is %q with the output %q, want %q with %q", name, got, out, test.repository, test.warning)
		}
	}
}

func TestRestoredStateDoesNotTrustTheRepository(t *testing.T) {
	with := func(repository, damage string) statestore.Backup {
		record, _ := proto.Marshal(&snapshots.Record{Settings: &snapshots.Settings{Repository: repository}, Damage: damage})
		return statestore.Backup{Entries: []*local.Entry{{Key: snapshots.RegistryKey, Value: record}}}
	}
	for damaged, want := range map[string]string{"/kit": "a pack is missing", "/other": ""} {
		state := with("/kit", "")
		err := adaptRegistry(&state, with(damaged, "a pack is missing"), nil, "/kit", &snapshots.Recovery{})
		if got := recordIn(state.Entries); err != nil || !got.Unverified || got.Damage != want {
			t.Errorf("with damage in %s: %v, %v", damaged, got, err)
		}
	}
}
