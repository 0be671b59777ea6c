package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// On a cluster in which each agent is unavailable to a framework for a different reason, `troupe why` lists all reasons
// and reflects changes.
func TestWhy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	whitelist := filepath.Join(dir, "whitelist")
	if err := os.WriteFile(whitelist, []byte("plain\ngpu\nabroad\nreserved\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms", inRegion("eu"), "--whitelist="+whitelist)
	explain := func(name string) string {
		t.Helper()
		result := troupe(t, []string{"MESOS_MASTER=" + master.address}, "why", "-o", "json", name)
		var answer struct {
			Explanations []struct {
				Reasons []struct{ Cause, Text string }
			}
		}
		if err := json.Unmarshal([]byte(result.stdout), &answer); err != nil {
			return result.String()
		}
		var causes []string
		for _, explanation := range answer.Explanations {
			for _, reason := range explanation.Reasons {
				causes = append(causes, reason.Cause)
			}
		}
		return strings.Join(causes, " ")
	}
	because := func(name, want string) {
		t.Helper()
		eventually(t, name+" is explained by "+want, func() error {
			if got := explain(name); got != want {
				return fmt.Errorf("it is explained by %s", got)
			}
			return nil
		})
	}
	call := func(body string) {
		t.Helper()
		if status, text := post(t, "http://"+master.address+"/api/v1", inJSON, []byte(body)); status != http.StatusOK {
			t.Fatalf("%s answered %d: %s", body, status, text)
		}
	}

	eventually(t, "the master is leading", func() error {
		metrics := map[string]float64{}
		if err := master.get("/metrics/snapshot", &metrics); err != nil || metrics["master/elected"] != 1 {
			return fmt.Errorf("it does not: %v", err)
		}
		return nil
	})
	picky := devInfo("picky")
	picky.FailoverTimeout = proto.Float64(1000)
	s := subscribe(t, master, inJSON, picky)
	because("picky", "no_agents")
	for host, args := range map[string][]string{
		"plain": nil, "unlisted": nil, "gpu": {"--resources=cpus:1;mem:64;gpus:1"}, "abroad": {inRegion("us")}, "reserved": {"--resources=cpus(ops):1;mem(ops):64;disk(ops):64;ports(ops):[1-2]"},
	} {
		startIn(t, master, append([]string{"--hostname=" + host}, args...)...)
	}
	master.awaitAgents(5)
	because("unlisted", "whitelist")
	because("reserved", "reserved")
	because("gpu", "gpu")
	because("abroad", "region")
	because("plain", "held")
	because("picky", "whitelist reserved gpu region offered")

	// A command that fails repeatedly. Its framework declines the remaining resources, so that everything is in one
	// offer.
	longTime := &mesos.Filters{RefuseSeconds: proto.Float64(1000)}
	for _, id := range []string{"first", "second"} {
		task := shellTask(t, id, "exit 3")
		offer := s.offer()
		task.Name, task.AgentId = proto.String("fragile"), offer.AgentId
		s.must(&schedulerv1.Call{Type: schedulerv1.Call_ACCEPT.Enum(), Accept: &schedulerv1.Call_Accept{
			OfferIds: []*mesos.OfferID{offer.Id}, Filters: longTime, Operations: []*mesos.Offer_Operation{{
				Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{task}},
			}},
		}})
		s.expect(id, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FAILED)
	}
	because("fragile", "failed")
	because("second", "failed")

	offer := s.offer()
	s.must(&schedulerv1.Call{Type: schedulerv1.Call_DECLINE.Enum(), Decline: &schedulerv1.Call_Decline{
		OfferIds: []*mesos.OfferID{offer.Id}, Filters: longTime,
	}})
	because("picky", "whitelist reserved gpu region filter")
	because("plain", "filter")
	s.simple(schedulerv1.Call_SUPPRESS)
	because("picky", "suppressed")

	call(`{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"dev","limits":{"cpus":{"value":0},"mem":{"value":0}}}]}}`)
	s.simple(schedulerv1.Call_REVIVE)
	because("plain", "quota")
	call(`{"type":"DEACTIVATE_AGENT","deactivate_agent":{"agent_id":{"value":"` + offer.GetAgentId().GetValue() + `"}}}`)
	because("plain", "deactivated")
	because("picky", "whitelist deactivated reserved gpu region")

	s.hangUp()
	because("picky", "inactive")
	if status, text := post(t, "http://"+master.address+"/teardown", "text/plain", []byte("frameworkId="+s.id.GetValue())); status != http.StatusOK {
		t.Fatalf("teardown answered %d: %s", status, text)
	}
	because("picky", "ended")
	because("plain", "deactivated no_frameworks")
	if result := troupe(t, nil, "why", "--master="+master.address, "nobody"); !strings.Contains(result.stderr, "no framework, task or agent nobody") {
		t.Errorf("output for an unknown name: %s", result)
	}
}

// An app or a job that would fit on an agent is not advised to use larger ones.
func TestWhyNamesHoldersAndQuotas(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--registry=in_memory")
	start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--resources=cpus:4;mem:1024;mem(db):4096;disk:4096", "--registration_backoff_factor=10ms")
	marathon := startMarathon(t, master)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+t.TempDir())
	expect := func(want string, args ...string) {
		t.Helper()
		eventually(t, fmt.Sprint(args, " prints ", want), func() error {
			got := troupe(t, []string{"MESOS_MASTER=" + master.address}, args...)
			return errorUnless(strings.Contains(got.stdout, want) && !strings.Contains(got.stdout, "larger agents"), got)
		})
	}
	explains := func(id, fields, want string) {
		t.Helper()
		marathon.request("POST", "/v2/apps", `{"id": "`+id+`", "cmd": "exec sleep 1000", `+fields+`}`, http.StatusCreated, nil)
		expect(want, "why", id)
	}
	explains("/lab/first", `"cpus": 3, "role": "lab"`, "1 of 1 instances are running")
	explains("/second", `"cpus": 2`, "it needs cpus:2, which on 1 agent would fit without the running tasks: framework marathon uses 3 in role lab")
	explains("/large", `"cpus": 0.1, "mem": 2048`, "it needs mem:2048, which on 1 agent would fit without the reservations of other roles: db")

	expect("quota of role lab", "quota", "set", "lab", "--limit=cpus:3.25")
	const limited = "it needs cpus:0.5, and the quota of role lab has a limit of cpus:3.25, of which it uses 3"
	explains("/lab/third", `"cpus": 0.5, "role": "lab"`, limited)

	job := func(name, cpus string) {
		definition := strings.Replace(fmt.Sprintf(confinedJob, name, "/lab"), "{", `{"confined": true, "cpus": `+cpus+`, `, 1)
		chronos.request("POST", "/v1/scheduler/iso8601", definition, http.StatusNoContent, nil)
	}
	job("huge", "3.5")
	expect("job huge can't run: it requests cpus:3.5", "trouble", "--output=json") // Chronos knows the quota now.
	job("report", "0.5")
	chronos.request("PUT", "/v1/scheduler/job/report", "", http.StatusNoContent, nil)
	expect(limited, "why", "report")

	expect("quota of role web", "quota", "set", "web", "--guarantee=cpus:0.75")
	explains("/fourth", `"cpus": 0.5`, "the free resources are kept for role web")
}

// The master has no information about apps: `troupe why` asks the Marathon among its frameworks, or the specified one.
func TestWhyApp(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	why := func(want string, more []string, args ...string) {
		t.Helper()
		eventually(t, fmt.Sprint(args, " is explained by ", want), func() error {
			if got := troupe(t, append(more, "MESOS_MASTER="+master.address), append([]string{"why"}, args...)...); !strings.Contains(got.String(), want) {
				return fmt.Errorf("it says %v", got)
			}
			return nil
		})
	}
	why("no Marathon among the frameworks", nil, "/big")
	work := t.TempDir()
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(work, "open"))
	for _, app := range []string{
		`{"id":"/shop/big","cmd":"true","cpus":1000,"mem":32}`, `{"id":"/fragile","cmd":"exit 3","cpus":0.1,"mem":32,"backoffSeconds":1000,"maxLaunchDelaySeconds":3000}`,
		`{"id":"/idle","cmd":"true","instances":0}`, `{"id":"/web","cmd":"exec sleep 1000","cpus":0.1,"mem":32}`,
	} {
		marathon.request("POST", "/v2/apps", app, http.StatusCreated, nil)
	}
	why("app /shop/big: 0 of 1 instances are running, and 1 waits to be launched.\n- ", nil, "/shop/big")
	why("offers had too few CPUs\n  Request less", nil, "shop/big")
	why("its instances fail, so the next one is delayed for ", nil, "/fragile")
	why("ended as TASK_FAILED: Command exited with status 3", nil, "/fragile")
	why(`"cause": "suspended"`, nil, "--output=json", "/idle")
	why("app /web: 1 of 1 instances are running.\n", nil, "/web")
	why("App '/none' does not exist", nil, "/none")
	why("app /fragile: ", nil, "fragile") // Its tasks have this name, too.
	why("The task is TASK_RUNNING", nil, "web.instance-")

	// An update that needs the port of the old instance, and one that would not fit without it either.
	const port = 31100
	file := filepath.Join(work, "fixed.json")
	apply := func(cpus float64, args ...string) string {
		write(t, file, fmt.Sprintf(`{"id":"/fixed","cmd":"exec sleep 1000","cpus":%v,"mem":32,"requirePorts":true,"portDefinitions":[{"port":%d}]}`, cpus, port))
		return troupe(t, []string{"MESOS_MASTER=" + master.address}, append(args, file)...).String()
	}
	apply(0.1, "apply")
	if got := apply(1000, "plan"); !strings.Contains(got, "1 instance is replaced") || strings.Contains(got, "upgradeStrategy") {
		t.Errorf("plan of an app that is too large: %s", got)
	}
	needed := fmt.Sprintf("the new instance needs the port %d of the old instance fixed.instance-", port)
	if got := apply(0.2, "apply", "--detach"); !strings.Contains(got, needed) || !strings.Contains(got, "upgradeStrategy") {
		t.Errorf("plan of an app with a fixed port: %s", got)
	}
	why(needed, nil, "/fixed")

	// Credentials are only sent to the specified Marathon, not to any framework with that name.
	marathon.kill(syscall.SIGTERM)
	locked := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(work, "locked"), "--http_credentials=ops:secret")
	credential := filepath.Join(work, "credential")
	write(t, credential, "ops secret\n")
	proof := []string{"MARATHON_CREDENTIAL=" + credential}
	why("401", proof, "/none")
	why("App '/none' does not exist", proof, "--marathon="+locked.address, "/none")
}

// A drained host is named for the apps that could run on it. Their last output is still found.
func TestWhyNamesDrainedHost(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--registry=in_memory")
	for _, host := range []string{"host1", "host2"} {
		start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname="+host, "--registration_backoff_factor=10ms")
	}
	c := &volumeCluster{t: t, master: master, marathon: startMarathon(t, master)}
	for id, host := range map[string]string{"pinned": "host2", "typo": "host9"} {
		c.marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": %q, "cmd": "echo hello; exec sleep 1000", "cpus": 0.1, "mem": 32,
			"constraints": [["hostname", "IS", %q]]}`, id, host), http.StatusCreated, nil)
	}
	c.await("hello", "app", "logs", "pinned")
	c.succeeds("", "drain", "host2")
	c.await("agent host2 is drained and gets no tasks\n  To use it again: troupe reactivate host2", "why", "/pinned")
	c.await("^app /typo: .*\n- .*its constraints exclude\n.*\n$", "why", "/typo")
	c.succeeds("hello", "app", "logs", "pinned")
}
