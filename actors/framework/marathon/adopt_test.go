package marathon

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// An app imported from another program equals an app created by a client, and its instance has the current
// configuration.
func TestAdopted(t *testing.T) {
	const first, second = "2026-01-01T00:00:00.000Z", "2026-01-02T00:00:00.000Z"
	version := func(at string, instances int32) *pb.App {
		return &pb.App{
			Id: new("/web"), Cmd: new("serve"), Instances: &instances, Version: new(at), VersionInfo: &pb.VersionInfo{LastScalingAt: new(at), LastConfigChangeAt: new(first)},
			PortDefinitions: []*pb.PortDefinition{{Port: new(int32(10005))}}, HealthChecks: []*pb.HealthCheck{{}},
		}
	}
	entries := Adopt(Config{Role: "dev"},
		[]*pb.AppRecord{{Id: new("/web"), Running: new(second), Versions: []*pb.App{version(first, 1), version(second, 2)}}},
		[]*pb.GroupRecord{{Id: "/prod"}},
		[]*pb.InstanceRecord{{Task: &pb.Task{Id: new("web.1"), AppId: new("/web"), Version: new(first)}}})
	keys := []string{"marathon/app/web", "marathon/group/prod", "marathon/instance/web.1"}
	if len(entries) != len(keys) {
		t.Fatalf("got %v", entries)
	}
	decode := func(entry *local.Entry, into proto.Message) {
		t.Helper()
		if err := proto.Unmarshal(entry.Value, into); err != nil {
			t.Fatal(err)
		}
	}
	for i, key := range keys {
		if entries[i].Key != key {
			t.Errorf("an entry has the name %s, want %s", entries[i].Key, key)
		}
	}
	record, whole := &pb.AppRecord{}, &pb.InstanceRecord{}
	decode(entries[0], record)
	decode(entries[2], whole)
	a := &app{record: record}
	now := a.definition()
	isNormal := now.GetRules() == 3 && now.Networks[0].GetMode() == definition.ModeHost
	if now.GetRole() != "dev" || !isNormal || now.PortDefinitions[0].GetPort() != 10005 {
		t.Errorf("the app is %v", now)
	}
	i := New(Config{}).restoreInstance(a, whole)
	if i.stale(a.current()) || i.made.healthChecks != 1 || i.made.servicePorts[0] != 10005 || i.made.role != "dev" {
		t.Errorf("the instance is %+v", i.made)
	}
}
