package snapshotapi

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/version"
)

func TestHostsOfPaths(t *testing.T) {
	framework := &mesos.FrameworkID{Value: new("F")}
	facts := []*local.MasterFact{{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
		Framework: &mesos.FrameworkInfo{Id: framework, Name: new("apps"), User: new("root")}, Connected: true,
	}}}}
	for host, reported := range map[string]string{"a": version.Reported(), "b": version.Reported(), "old": "0.4.0+6"} {
		facts = append(facts, &local.MasterFact{Fact: &local.MasterFact_Agent{Agent: &local.AgentChanged{
			Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &host}, Hostname: &host}, Connected: true, TroupeVersion: reported,
		}}})
	}
	group := &references.Group{Name: "/", Definitions: []*references.Definition{{Id: "/confined", HostPaths: []string{"/root"}}}}
	for _, at := range []string{"/anchored", "/job", "/moved", "/moved/inner", "/stopped", "/unused"} {
		group.Definitions = append(group.Definitions, &references.Definition{Id: at, HostAccess: "mounts", HostPaths: []string{at}})
	}
	published := &local.ReferencesChanged{FrameworkId: "F", Group: group}
	facts = append(facts, &local.MasterFact{Fact: &local.MasterFact_References{References: published}})
	const running, killed, finished = mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_KILLED, mesos.TaskState_TASK_FINISHED
	for i, task := range []struct {
		path, host string
		state      mesos.TaskState
	}{
		{"/moved", "a", killed}, {"/moved", "b", running}, {"/moved/inner", "b", running}, {"/stopped", "a", killed}, {"/stopped", "b", killed},
		{"/job", "a", finished}, {"/job", "old", finished}, {"/one-off", "a", running},
	} {
		id, shelf := fmt.Sprint(i), local.TaskChanged_ACTIVE
		if task.state.IsTerminal() {
			shelf = local.TaskChanged_COMPLETED
		}
		facts = append(facts, &local.MasterFact{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{Shelf: shelf, Task: &mesos.Task{
			TaskId: &mesos.TaskID{Value: &id}, FrameworkId: framework, AgentId: &mesos.AgentID{Value: &task.host}, State: &task.state,
			Container: &mesos.ContainerInfo{Volumes: []*mesos.Volume{{HostPath: &task.path, Mode: mesos.Volume_RW.Enum()}}},
			Statuses: []*mesos.TaskStatus{{
				State: running.Enum(), Timestamp: new(float64(i + 1)),
				ContainerStatus: &mesos.ContainerStatus{ContainerId: &mesos.ContainerID{Value: &id}},
			}},
		}}}})
	}
	cluster := view.NewOfMaster(time.Now)
	cluster.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: facts})
	anchor := &snapshots.Volume{Agent: &snapshots.Agent{Id: "b"}, Apps: []string{"/anchored"}}
	var got []string
	for _, v := range New(Config{View: cluster}).surveyPaths(t.Context(), &snapshots.Surveyed{Volumes: []*snapshots.Volume{anchor}}) {
		got = append(got, fmt.Sprint(snapshots.PathName(v.Agent.GetHost(), v.Path), v.Containers, v.Problem != ""))
	}
	const want = "b:/anchored[] false, a:/job[] false, old:/job[] true, b:/moved[1 2] false, b:/moved/inner[1 2] false, " +
		"b:/stopped[] false, :/unused[] false"
	if strings.Join(got, ", ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), want)
	}
}
