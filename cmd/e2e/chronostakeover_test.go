package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// envelope encodes a value like libmesos: mesos.internal.state.Entry.
func envelope(name, value string) []byte {
	var entry []byte
	for number, part := range []string{name, "0123456789abcdef", value} {
		entry = protowire.AppendBytes(protowire.AppendTag(entry, protowire.Number(number+1), protowire.BytesType), []byte(part))
	}
	return entry
}

// The original Chronos has stored jobs in ZooKeeper, including a damaged one and a running one. `troupe chronos` with
// the same path waits until the original has stopped, continues with the same framework ID, and prevents the original
// from leading when it is started later.
func TestTakeOverChronos(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	master, _ := cluster(t, 1)
	dir := processtest.TempDir(t)
	url := zktest.Start(t, 1).URL("/chronos/state")
	session, ensemble := openZooKeeper(t, url)

	// The original was a framework with a running task.
	s := subscribe(t, master, inProtobuf, devInfo("chronos"))
	due := time.Now().Add(-time.Minute).UnixMilli()
	running := fmt.Sprintf("ct:%d:0:long:", due)
	release := filepath.Join(dir, "release")
	s.launch(s.offer(), shellTask(t, running, "until [ -e "+release+" ]; do sleep 0.05; done"))
	s.expect(running, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	framework := s.id.GetValue()

	const common = `"shell":true,"epsilon":"PT60S","async":false,"executor":"","retries":2,"owner":"","cpus":0.1,"disk":1,"mem":32,"disabled":false,"softError":false,"uris":[],"fetch":[],"environmentVariables":[],"arguments":[],"highPriority":false,"runAsUser":"","constraints":[]`
	next := time.Now().UTC().AddDate(1, 0, 0).Format("2006-01-02T15:04:05.000Z")
	for name, value := range map[string]string{
		"frameworkId": string(protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), framework)),
		"J_yearly":    `{"name":"yearly","command":"true",` + common + `,"successCount":7,"errorCount":2,"errorsSinceLastSuccess":0,"lastSuccess":"2026-01-01T02:00:00.000Z","lastError":"","schedule":"R5/` + next + `/P1Y","scheduleTimeZone":"Mars/Olympus"}`,
		"J_long":      `{"name":"long","command":"echo again >> ` + filepath.Join(dir, "again") + `",` + common + `,"successCount":0,"errorCount":0,"schedule":"R0/` + next + `/PT1H","scheduleTimeZone":""}`,
		"J_after":     `{"name":"after","command":"true",` + common + `,"parents":["long"]}`,
		"J_broken":    `{"name":"broken","comm`,
		"J_idle":      `{"name":"idle","command":"",` + common + `,"schedule":"R/` + next + `/P1Y"}`,
		"T_ct:1:0:x:": `{}`,
	} {
		node := ensemble.Join("state", name)
		if err := session.MakePath(ensemble.Join("state")); err != nil {
			t.Fatal(err)
		}
		if _, err := session.Conn.Create(node, envelope(name, value), 0, ensemble.ACL()); err != nil {
			t.Fatal(err)
		}
	}
	stand := func(id string) string {
		t.Helper()
		if err := session.MakePath(ensemble.Join("candidate")); err != nil {
			t.Fatal(err)
		}
		made, err := session.Conn.Create(ensemble.Join("candidate", "_c_"+id+"-latch-"), []byte("old.example.com:4400"), zk.FlagEphemeral|zk.FlagSequence, ensemble.ACL())
		if err != nil {
			t.Fatal(err)
		}
		return made
	}
	leads := stand("former")

	hosts, path, _ := strings.Cut(strings.TrimPrefix(url, "zk://"), "/")
	chronos := start(t, "chronos", "--master="+master.address, "--zk_hosts="+hosts, "--zk_path=/"+path)
	says := func(text string) {
		t.Helper()
		eventually(t, "the log says "+text, func() error {
			if !strings.Contains(chronos.log.String(), text) {
				return errors.New("not yet")
			}
			return nil
		})
	}
	says(`"leader":"old.example.com:4400"`)
	if err := session.Conn.Delete(leads, -1); err != nil {
		t.Fatal(err)
	}

	var found struct {
		FrameworkID string
		Jobs        []struct {
			Job struct {
				Name, Schedule, ScheduleTimeZone string
				SuccessCount                     int
			}
			Runs []struct{ TaskID string }
		}
	}
	eventually(t, "the jobs are imported, and running tasks are known", func() error {
		if err := chronos.get("/v1/scheduler/runs", &found); err != nil {
			return err
		}
		if len(found.Jobs) != 3 || len(found.Jobs[1].Runs) != 1 {
			return fmt.Errorf("found %+v", found)
		}
		return nil
	})
	if found.FrameworkID != framework {
		t.Errorf("the framework ID changed: %s, before: %s", found.FrameworkID, framework)
	}
	if got := found.Jobs[2].Job; got.Name != "yearly" || got.Schedule != "R5/"+next+"/P1Y" || got.SuccessCount != 7 || got.ScheduleTimeZone != "UTC" {
		t.Errorf("one job is %+v", got)
	}
	if got := found.Jobs[1].Runs[0].TaskID; got != running {
		t.Errorf("%s is running instead of %s", got, running)
	}
	says("J_broken")
	says("job 'idle' needs a command")
	for _, name := range []string{"J_broken", "J_yearly", "frameworkId"} {
		if there, _, err := session.Conn.Exists(ensemble.Join("state", name)); err != nil || !there {
			t.Errorf("%s was deleted: %v", name, err)
		}
	}

	// Another instance of the original joins the election behind it.
	later := stand("later")
	all, _, err := session.Conn.Children(ensemble.Join("candidate"))
	if err != nil || len(all) != 2 {
		t.Fatal(all, err)
	}
	for _, name := range all {
		if name[strings.LastIndex(name, "-"):] > later[strings.LastIndex(later, "-"):] {
			t.Errorf("%s precedes %s", later, name)
		}
	}

	// The running task finishes, is counted, and its job is not due again. Its dependent jobs run.
	write(t, release, "")
	ran(t, chronos, "after", 1)

	// A deleted job remains deleted after a restart.
	chronos.request("DELETE", "/v1/scheduler/job/yearly", "", 204, nil)
	if err := session.Conn.Delete(later, -1); err != nil {
		t.Fatal(err)
	}
	chronos.kill(syscall.SIGKILL)
	chronos.restart()
	eventually(t, "it is the leader again", func() error { return chronos.get("/v1/scheduler/runs", &found) })
	if len(found.Jobs) != 2 {
		t.Errorf("jobs after a restart: %+v", found.Jobs)
	}
}
