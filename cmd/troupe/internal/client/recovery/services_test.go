package recovery

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	frameworksdk "github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/service"
)

func encodedEntry(key string, message proto.Message) *local.Entry {
	value, _ := proto.Marshal(message)
	return &local.Entry{Key: key, Value: value}
}

// serviceEntry returns the masters' entry of a service, as a backup of version 0.4.0 has it.
func serviceEntry(kind, id string) *local.Entry {
	info := &mesos.FrameworkInfo{Name: &kind, User: new("root"), Id: &mesos.FrameworkID{Value: &id}}
	service.Declare(info, kind)
	return encodedEntry(keyFramework+id, &local.RegisteredFramework{Info: info, References: references.State_MISSING})
}

func serviceData(kind, id string, entries ...*local.Entry) *local.FrameworkData {
	return &local.FrameworkData{Framework: kind, Entries: append(entries, &local.Entry{Key: frameworksdk.KeyFrameworkID, Value: []byte(id)})}
}

func describeServices(entries []*local.Entry) string {
	var all []string
	_ = each(&entries, keyFramework, func(f *local.RegisteredFramework) bool {
		all = append(all, fmt.Sprint(f.Info.Id.GetValue(), " ", f.References, " removed=", f.UnregisteredTime != nil))
		return false
	})
	_ = each(&entries, keyReference, func(one *references.Stored) bool {
		all = append(all, fmt.Sprint(one.FrameworkId, " ", one.Group, " ", one.Definition.Secrets))
		return false
	})
	return strings.Join(all, "; ")
}

// A backup of version 0.4.0 has no references, and can contain a second Marathon from an earlier restore.
func TestServicesOfFormerBackup(t *testing.T) {
	job := func(id uint32, secret string) *local.Entry {
		spec := &batch.Job{Group: "/lab", SecretEnv: map[string]string{"KEY": secret}}
		return encodedEntry(fmt.Sprintf("%s%010d", keyBatchJob, id), &batch.Submission{Id: id, Job: spec})
	}
	backup := statestore.Backup{
		Entries: []*local.Entry{serviceEntry(service.Batch, "queue"), serviceEntry(service.Marathon, "apps"), serviceEntry(service.Marathon, "leftover")},
		Frameworks: []*local.FrameworkData{
			serviceData(service.Marathon, "apps"),
			serviceData(service.Batch, "queue", job(1, "lab/ended"), encodedEntry(keyBatchJob+"0000000001/progress", &batch.Progress{Ended: 1}), job(2, "lab/key")),
		},
	}
	err := AdaptServices(&backup)
	if got, want := describeServices(backup.Entries), "apps MISSING removed=false; queue COMPLETE removed=false; queue /lab [lab/key]"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if err := registrar.Check(backup.Entries); err != nil {
		t.Error(err)
	}
}

// The tasks of another Chronos would run next to the restored ones. A service that the backup lacks can get its state back later.
func TestReplacedServiceIsRemoved(t *testing.T) {
	night := encodedEntry(keyJob+"night", &chronos.JobRecord{})
	present := statestore.Backup{
		Entries:    []*local.Entry{serviceEntry(service.Chronos, "later")},
		Frameworks: []*local.FrameworkData{serviceData(service.Chronos, "later", night)},
	}
	for want, saved := range map[string][]*local.FrameworkData{"later MISSING removed=true": {serviceData(service.Chronos, "saved")}, "": nil} {
		backup := statestore.Backup{Frameworks: saved}
		if StopReplaced(io.Discard, &backup, present); describeServices(backup.Entries) != want {
			t.Errorf("got %q, want %q", describeServices(backup.Entries), want)
		}
	}
}

func TestAbsentServices(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"frameworks": [{"name": "marathon", "connected": true}, {"name": "troupe-batch", "connected": false}]}`)
	}))
	defer server.Close()
	master := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
	state := statestore.Backup{Entries: []*local.Entry{serviceEntry(service.Marathon, "a"), serviceEntry(service.Batch, "b"), serviceEntry(service.Chronos, "c")}}
	got := AbsentServices(t.Context(), master, state)
	if len(got) != 2 || !strings.Contains(got[0], "`troupe host add --batch`") || !strings.Contains(got[1], "troupe-chronos") {
		t.Errorf("got %q", got)
	}
}

func TestPlanNamesSetsWithoutHosts(t *testing.T) {
	apps := map[string]*marathon.App{
		"/db":     {Members: new(int32(3))},
		"/shared": {Members: new(int32(3)), MemberPolicy: &marathon.MemberPolicy{ShareHosts: new(true)}},
		"/web":    {Instances: new(int32(3))},
	}
	for awaited, want := range map[string]int{"": 1, "spare old1": 1, "old1 old2": 0} {
		p := Plan{contents: &contents{apps: apps, agents: map[string]string{"S1": "spare"}}}
		p.findCrowdedSets(strings.Fields(awaited))
		if len(p.Obstacles) != want || slices.ContainsFunc(p.Obstacles, func(text string) bool { return !strings.Contains(text, "shareHosts") }) {
			t.Errorf("with --wait_for=%s: got %q", awaited, p.Obstacles)
		}
	}
}
