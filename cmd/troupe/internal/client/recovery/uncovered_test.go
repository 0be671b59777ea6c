package recovery

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func TestUncoveredServices(t *testing.T) {
	entries := func(key string, value proto.Message) []*local.Entry {
		encoded, err := proto.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		return []*local.Entry{{Key: key, Value: encoded}}
	}
	registered := func(removed *mesos.TimeInfo, names ...string) (all []*local.Entry) {
		for _, name := range names {
			all = append(all, entries(keyFramework+name, &local.RegisteredFramework{Info: &mesos.FrameworkInfo{Name: &name, User: new("")}, UnregisteredTime: removed})...)
		}
		return all
	}
	present := []*local.FrameworkData{
		{Framework: "marathon", Entries: entries(keyApp+"/web", &marathon.AppRecord{Id: new("/web"), Versions: []*marathon.App{{}}})},
		{Framework: "chronos", Entries: entries(keyJob+"nightly", &chronos.JobRecord{Job: &chronos.Job{Name: "nightly"}})},
		{Framework: "troupe-batch", Entries: []*local.Entry{{Key: keyBatchJob + "1"}, {Key: keyBatchJob + "2"}}},
	}
	all := registered(nil, "marathon", "chronos", "troupe-batch", "spark")
	empty := []*local.FrameworkData{{Framework: "marathon"}, {Framework: "chronos"}, {Framework: "troupe-batch"}}
	kept := []string{"marathon, which keeps", "chronos, which keeps", "troupe-batch, which keeps"}
	erased := []string{"marathon; the restore erases these apps: /web", "chronos; the restore erases these jobs: nightly", "troupe-batch; the restore erases its 2 jobs"}
	for name, test := range map[string]struct {
		backup        statestore.Backup
		present, want []*local.FrameworkData
		unreadable    error
		says          []string
	}{
		"state in other storage":  {backup: statestore.Backup{Entries: all}, present: present, want: present, says: kept},
		"still in other storage":  {backup: statestore.Backup{Entries: all}},
		"empty services":          {backup: statestore.Backup{Entries: all, Frameworks: empty}, present: present, want: empty},
		"later services":          {present: present, says: erased},
		"later, unused services":  {present: empty},
		"removed services":        {backup: statestore.Backup{Entries: registered(&mesos.TimeInfo{Nanoseconds: new(int64(1))}, "marathon")}, present: present, says: erased},
		"complete and unreadable": {backup: statestore.Backup{Entries: all, Frameworks: empty}, unreadable: errors.New("no leader"), want: empty},
		"unreadable":              {backup: statestore.Backup{Entries: all}, unreadable: errors.New("no leader"), says: []string{"marathon; if", "chronos; if", "troupe-batch; if"}},
	} {
		var out strings.Builder
		KeepUncovered(&out, &test.backup, test.present)
		WarnOfErased(&out, test.backup, test.present, test.unreadable)
		if !slices.EqualFunc(test.backup.Frameworks, test.want, func(a, b *local.FrameworkData) bool { return proto.Equal(a, b) }) {
			t.Errorf("%s: restores %v, want %v", name, test.backup.Frameworks, test.want)
		}
		if strings.Count(out.String(), "lacks the state") != len(test.says) ||
			slices.ContainsFunc(test.says, func(text string) bool { return !strings.Contains(out.String(), text) }) {
			t.Errorf("%s: printed %q, want %q", name, &out, test.says)
		}
	}
}
