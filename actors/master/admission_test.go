package master

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

func TestLargeCompletedTaskKeepsItsOwner(t *testing.T) {
	task := &mesos.Task{User: new("www"), Labels: &mesos.Labels{Labels: []*mesos.Label{
		{Key: new("note"), Value: new(strings.Repeat("x", 1<<20))}, {Key: new(secrets.GroupLabel), Value: new("/shop")},
	}}}
	if abridged(task) != task {
		t.Error("a task that isn't confined was abridged")
	}
	task.Labels.Labels = append(task.Labels.Labels, &mesos.Label{Key: new(rights.ConfinedLabel), Value: new("true")})
	if kept := abridged(task); proto.Size(kept) > 100 || rights.TaskOwner(kept, nil) != rights.TaskOwner(task, nil) || len(task.Labels.Labels) != 3 {
		t.Errorf("kept %d bytes of a task of %v", proto.Size(kept), rights.TaskOwner(kept, nil))
	}
}

func TestReportsOfConfinedFrameworksAreAttributed(t *testing.T) {
	f := &framework{id: "F", info: &mesos.FrameworkInfo{Labels: secrets.Scope{Group: "/lab"}.AddTo(nil)}}
	reported := []*trouble.Trouble{{
		Kind: "agent_unreachable", Severity: trouble.Severity_CRITICAL, Text: "lost\nnext: x", Affected: []string{"app /shop/web"}, Next: "troupe volume delete shop/data",
	}}
	attribute(reported, f)
	want := &trouble.Trouble{
		Kind: "group_framework", Severity: trouble.Severity_WARNING, Text: `a deployer's framework in /lab reports: "lost\nnext: x"`, Step: reason.Do(reason.Explain, "F"),
		Summary: "a deployer's framework in /lab reports a problem", Output: `"lost\nnext: x"`,
	}
	if !proto.Equal(reported[0], want) {
		t.Errorf("got %v", reported[0])
	}
}

func TestWhoMayJoinNetwork(t *testing.T) {
	m := &Master{config: &local.MasterConfig{ServicePrincipals: []string{"marathon"}}}
	of := func(principal string) *framework {
		return &framework{info: &mesos.FrameworkInfo{Principal: &principal}}
	}
	limited := rights.Levels(map[string]rights.Level{"/shop": rights.Viewer})
	if err := m.mayJoinNetwork(of("marathon"), limited); err != nil {
		t.Errorf("a service: %v", err)
	}
	if err := m.mayJoinNetwork(of("ops"), nil); err != nil {
		t.Errorf("an unlimited credential: %v", err)
	}
	if err := m.mayJoinNetwork(of("guest"), limited); err == nil || !strings.Contains(err.Error(), "not in --service_principals") {
		t.Errorf("a limited credential: got %v, want a refusal", err)
	}
}

// A deployer's framework can read the volume of a task without an image, but can't write to it.
func TestConfinedFrameworkCannotWriteToVolumeOfHostTask(t *testing.T) {
	mount := func(readOnly bool) *mesos.ContainerInfo {
		return &mesos.ContainerInfo{Volumes: []*mesos.Volume{namedvolume.Mount{ID: "v"}.At("data", readOnly)}}
	}
	confined := &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
	acc := &acceptance{m: &Master{}, framework: &framework{info: &mesos.FrameworkInfo{Labels: confined}}, agent: &agent{machine: &machine{}}}
	acc.agent.checkpointed = resources.New(&mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(1.0)},
		Disk: &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new("v")}},
		Reservations: []*mesos.Resource_ReservationInfo{{
			Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("shop"), Labels: namedvolume.Label{Name: "/shop/data", Generation: 1}.Proto(),
		}},
	})
	for _, labels := range []*mesos.Labels{confined, nil} {
		acc.agent.tasks.add(&task{proto: &mesos.Task{Labels: labels, Container: mount(true)}})
		for _, readOnly := range []bool{true, false} {
			if err := acc.resolveVolumes(&mesos.TaskInfo{Container: mount(readOnly)}); (err != nil) != (labels == nil && !readOnly) {
				t.Errorf("next to a task with the labels %v, read-only %t: %v", labels, readOnly, err)
			}
		}
	}
}
