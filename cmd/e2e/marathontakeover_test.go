package e2e

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/marathon/former"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Locations of Marathon's data in ZooKeeper. The bucket depends on the key.
const (
	formerVersionNode = "state/internal:storage:version"
	formerTime        = "2026-01-02T03:04:05.12Z" // version of an app, which is part of a node's name
	formerVersion     = "2026-01-02T03:04:05.120Z"
)

// The original Marathon has left an app with a running task. `troupe marathon` with the same --zk waits until the
// original has stopped, continues with the task and the same framework ID, and prevents the original from leading until
// the apps are returned.
func TestTakeOverMarathon(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	master, _ := cluster(t, 1)
	dir := processtest.TempDir(t)
	url := zktest.Start(t, 1).URL("/marathon")
	session, ensemble := openZooKeeper(t, url)

	// The original was a framework with a running task.
	info := devInfo("marathon")
	info.Roles, info.FailoverTimeout, info.Checkpoint = []string{"*"}, new(3600.0), new(true)
	s := subscribe(t, master, inProtobuf, info)
	const instance = "prod_web.instance-0123abcd-0000-1111-2222-0123456789ab"
	const task = instance + "._app.1"
	offer := s.offer()
	s.launch(offer, shellTask(t, task, "echo begun >> "+filepath.Join(dir, "begun")+"; exec sleep 1000"))
	s.expect(task, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)

	encoded := func(message proto.Message) string {
		t.Helper()
		content, err := proto.Marshal(message)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	version := encoded(&former.ZKStoreEntry{
		Name: new("internal:storage:version"), Uuid: []byte("01234567-89ab-cdef-0123-456789abcdef"),
		Value: []byte(encoded(&former.StorageVersion{Major: new(uint32(110)), Minor: new(uint32(100)), Patch: new(uint32(0)), Format: new(uint32(1))})),
	})
	amount := func(name string, value float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &value}}
	}
	app := encoded(&former.ServiceDefinition{
		Id: new("/prod/web"), Cmd: &mesos.CommandInfo{Value: new("exec sleep 1000")}, Instances: new(uint32(1)), Version: new(formerVersion),
		Resources: []*mesos.Resource{amount("cpus", 0.1), amount("mem", 32)}, Role: new("*"),
		LastScalingAt: new(int64(1767323045120)), LastConfigChangeAt: new(int64(1767323045120)),
	})
	for node, content := range map[string]string{
		formerVersionNode:                     version,
		"state/framework-id/b/id":             encoded(s.id),
		"state/apps/4/prod_web":               app,
		"state/apps/4/prod_web/" + formerTime: app,
		"state/group/2/root": encoded(&former.GroupDefinition{Id: new(""), Version: new(formerVersion), Groups: []*former.GroupDefinition{{
			Id: new("prod"), Version: new(formerVersion), Apps: []*former.GroupDefinition_Reference{{Id: new("prod_web"), Version: new(formerVersion)}},
		}}}),
		"state/instance/0/" + instance: fmt.Sprintf(`{"instanceId":{"idString":%q},"agentInfo":{"host":%q,"agentId":%q,"attributes":[]},`+
			`"tasksMap":{%q:{"taskId":%[4]q,"runSpecVersion":%q,"status":{"stagedAt":%[5]q,"startedAt":%[5]q,"condition":"Running",`+
			`"networkInfo":{"hostName":"127.0.0.1","hostPorts":[31000],"ipAddresses":[{"ipAddress":"127.0.0.1","protocol":"IPv4"}]}}}},`+
			`"runSpecVersion":%[5]q,"state":{"condition":"Running","since":%[5]q,"activeSince":%[5]q,"goal":"Running"},"role":"*"}`,
			instance, offer.GetHostname(), offer.GetAgentId().GetValue(), task, formerVersion),
	} {
		if err := session.MakePath(path.Dir(ensemble.Join(node))); err != nil {
			t.Fatal(err)
		}
		if _, err := session.Conn.Create(ensemble.Join(node), []byte(content), 0, ensemble.ACL()); errors.Is(err, zk.ErrNodeExists) {
			_, err = session.Conn.Set(ensemble.Join(node), []byte(content), -1)
			if err != nil {
				t.Fatal(err)
			}
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := session.MakePath(ensemble.Join("leader-curator")); err != nil {
		t.Fatal(err)
	}
	leads, err := session.Conn.Create(ensemble.Join("leader-curator/_c_0-latch-"), []byte("old.example.com:8080"), zk.FlagEphemeral|zk.FlagSequence, ensemble.ACL())
	if err != nil {
		t.Fatal(err)
	}

	marathon := start(t, "marathon", "--master="+master.address, "--zk="+url)
	eventually(t, "it is waiting for the old instance", func() error {
		if !strings.Contains(marathon.log.String(), `"leader":"old.example.com:8080"`) {
			return errors.New("not yet")
		}
		return nil
	})
	if err := session.Conn.Delete(leads, -1); err != nil {
		t.Fatal(err)
	}
	var found struct {
		App struct {
			Version      string
			TasksRunning int
			Tasks        []struct{ ID string }
			Deployments  []any
		}
	}
	runs := func(n int) {
		t.Helper()
		eventually(t, fmt.Sprintf("%d tasks run", n), func() error {
			err := marathon.get("/v2/apps/prod/web", &found)
			if err == nil && (found.App.TasksRunning != n || len(found.App.Deployments) > 0) {
				err = fmt.Errorf("found %+v", found)
			}
			return err
		})
	}
	runs(1)
	if found.App.Tasks[0].ID != task || found.App.Version != formerVersion {
		t.Errorf("took over %+v", found)
	}
	marathon.request("PUT", "/v2/apps/prod/web", `{"instances": 2}`, 200, nil)
	runs(2)
	if found.App.Tasks[0].ID != task && found.App.Tasks[1].ID != task {
		t.Errorf("the old task no longer exists: %+v", found)
	}

	// The original can't lead, whether or not this instance is running.
	stored := func() string {
		t.Helper()
		data, _, err := session.Conn.Get(ensemble.Join(formerVersionNode))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	if stored() == version {
		t.Error("a Marathon instance could become leader")
	}
	if got := troupe(t, nil, "migrate", "back", url); got.status != 1 || !strings.Contains(got.stderr, "1 instances of troupe marathon are running") {
		t.Errorf("back while it runs: %v", got)
	}
	marathon.kill(syscall.SIGKILL)
	marathon.restart()
	runs(2)
	marathon.kill(syscall.SIGTERM)
	eventually(t, "its ZooKeeper session has ended", func() error {
		if got := troupe(t, nil, "migrate", "back", url); got.status != 0 {
			return errors.New(got.stderr)
		}
		return nil
	})
	if stored() != version {
		t.Error("the old instance can't become leader")
	}
	if got := troupe(t, nil, "migrate", "back", url); got.status != 1 {
		t.Errorf("back a second time: %v", got)
	}
	if begun, err := os.ReadFile(filepath.Join(dir, "begun")); string(begun) != "begun\n" {
		t.Errorf("the old task was restarted: %q, %v", begun, err)
	}
}
