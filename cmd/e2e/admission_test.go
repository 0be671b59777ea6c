package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// admissionCase is something that a deployer of /shop/dev wants a task to have. Empty fields get values that are allowed.
type admissionCase struct {
	secret, volume, hostPath, parameter, networkGroup string
	hostNetwork, download                             bool
	// refusal is a part of the message; empty if the task is admitted.
	refusal string
	// taskRefusal replaces it for a framework, which can't get more by a grant.
	taskRefusal string
}

var admissionCases = map[string]admissionCase{
	"plain":            {},
	"own-secret":       {secret: "shop/dev/db"},
	"inherited-secret": {secret: "shop/db"},
	"other-secret":     {secret: "blog/db", refusal: "only secrets of its groups"},
	"root-secret":      {secret: "db", refusal: "only secrets of its groups"},
	"escaping-secret":  {secret: "shop/../blog/db", refusal: "only secrets of its groups"},
	"own-volume":       {volume: "/shop/dev/data"},
	"parent-volume":    {volume: "/shop/dumps", refusal: "requires the level deployer for /shop.", taskRefusal: "only the volumes of that group"},
	"other-volume":     {volume: "/blog/posts", refusal: "only volumes of its groups"},
	"host-path":        {hostPath: "/etc", refusal: "can't mount a path of the host"},
	"own-parameter":    {parameter: "workdir"},
	"host-parameter":   {parameter: "pid", refusal: "only the parameters"},
	"subgroup":         {networkGroup: "/shop/dev/ci"},
	"other-group":      {networkGroup: "/blog", refusal: "can't join the network group /blog", taskRefusal: "network groups at or below it"},
	"host-network":     {hostNetwork: true, refusal: "needs the bridge"},
	"download":         {download: true, refusal: "not allowed in a confined task"},
}

// when returns the formatted text if the condition holds.
func when(condition bool, format string, args ...any) string {
	if !condition {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func (c admissionCase) volumes() string {
	return when(c.volume != "", `{"containerPath": "/data", "persistent": {"name": %q}}`, c.volume) +
		when(c.hostPath != "", `{"containerPath": "/host", "hostPath": %q, "mode": "RO"}`, c.hostPath)
}

func (c admissionCase) parameters() string {
	return when(c.parameter != "", `{"key": %q, "value": "/tmp"}`, c.parameter)
}

func (c admissionCase) app(id string) string {
	network := cmp.Or(when(c.hostNetwork, `{"mode": "host"}`),
		when(c.networkGroup != "", `{"mode": "container", "name": "troupe", "labels": {"groups": %q}}`, c.networkGroup), `{"mode": "container/bridge"}`)
	return fmt.Sprintf(`{"id": %q, "instances": 0, "cpus": 0.1, "mem": 32, "networks": [%s], %s%s
		"container": {"docker": {"image": "a", "parameters": [%s]}, "volumes": [%s]}}`, id, network, when(c.download, `"fetch": [{"uri": "file:///a"}],`),
		when(c.secret != "", `"secrets": {"s": {"source": %q}}, "env": {"S": {"secret": "s"}},`, c.secret), c.parameters(), c.volumes())
}

func (c admissionCase) job(name string) string {
	network := cmp.Or(when(c.hostNetwork, `"HOST"`),
		when(c.networkGroup != "", `"USER", "networkInfos": [{"name": "troupe", "labels": [{"key": "groups", "value": %q}]}]`, c.networkGroup), `"BRIDGE"`)
	return fmt.Sprintf(`{"name": %q, "schedule": "0 0 1 1 *", %s "environmentVariables": [{"name": "TROUPE_GROUP", "value": "/shop/dev"}%s],
		"container": {"image": "a", "network": %s, "parameters": [%s], "volumes": [%s]}}`, name, when(c.download, `"fetch": [{"uri": "file:///a"}],`),
		when(c.secret != "", `, {"name": "S", "secret": %q}`, c.secret), network, c.parameters(), c.volumes())
}

func (c admissionCase) task(t *testing.T, id string) string {
	short := framework.Task{ID: id, Resources: "cpus:0.1;mem:32", Image: "a", NetworkName: when(c.networkGroup != "", "peer")}
	if c.secret != "" {
		short.SecretEnv = map[string]string{"S": c.secret}
	}
	if c.volume != "" {
		short.Volumes = map[string]string{"/data": c.volume}
	}
	task := short.Info()
	task.AgentId = &mesos.AgentID{Value: new("")}
	switch container := task.Container; {
	case c.hostPath != "":
		container.Volumes = []*mesos.Volume{{ContainerPath: new("/host"), HostPath: &c.hostPath, Mode: mesos.Volume_RO.Enum()}}
	case c.parameter != "":
		container.Docker.Parameters = []*mesos.Parameter{{Key: &c.parameter, Value: new("/tmp")}}
	case c.networkGroup != "":
		container.NetworkInfos[0].Groups = []string{c.networkGroup}
	case c.hostNetwork:
		container.Docker.Network = mesos.ContainerInfo_DockerInfo_HOST.Enum()
	case c.download:
		task.Command.Uris = []*mesos.CommandInfo_URI{{Value: new("file:///a")}}
	}
	text, err := codec.MarshalJSON(task)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// reachedAgent is the failure of an admitted task, because the agent of this cluster has no isolators.
const reachedAgent = "can't run container images"

// testAdmission tries each case as an app, a run of that app, a job, and the task of a framework.
func (c *shared) testAdmission(t *testing.T) {
	dev := c.token(t, "ops", "dev", "--deployer=/shop/dev")
	c.must(t, dev, "volume", "create", "shop/dev/data", "--size=4MB")
	for _, name := range []string{"shop/db", "shop/dev/db"} {
		if status, text := c.ask(t, "ops", "PUT", c.master.address+"/secrets/"+name, "value"); status != ok {
			t.Fatal(status, text)
		}
	}
	for name, one := range admissionCases {
		check := func(kind string, admitted bool, text string) {
			if admitted != (one.refusal == "") || !strings.Contains(text, one.refusal) {
				t.Errorf("%s as %s: admitted=%t with %s\nwant the refusal %q", name, kind, admitted, text, one.refusal)
			}
		}
		status, text := c.ask(t, dev, "POST", c.marathon.address+"/v2/apps", one.app("/shop/dev/"+name))
		check("an app", status == http.StatusCreated, text)
		if status == http.StatusCreated {
			got := c.troupe(t, dev, "execute", "--app=/shop/dev/"+name, "--command=true")
			check("a run", strings.Contains(got.stderr, reachedAgent), got.stderr)
			c.must(t, dev, "app", "delete", "/shop/dev/"+name)
		}
		status, text = c.ask(t, dev, "POST", c.chronos.address+"/v1/scheduler/iso8601", one.job(name))
		if check("a job", status == http.StatusNoContent, text); status == http.StatusNoContent {
			c.must(t, dev, "job", "delete", name)
		}
		one.refusal = cmp.Or(one.taskRefusal, one.refusal)
		got := c.troupe(t, dev, "execute", "--task="+one.task(t, name))
		check("a task", got.status != 5 && strings.Contains(got.stdout, reachedAgent), got.stdout+got.stderr)
	}

	c.checkVolumeLocator(t, dev)
	c.checkRevokedToken(t)

	// The framework of a subgroup shares the quota of its top-level group.
	c.must(t, "ops", "quota", "set", "shop", "--limit=cpus:0.2")
	c.fails(t, dev, 1, "the quota of role shop has a limit of cpus:0.2", "execute", "--name=large", "--image=a", "--resources=cpus:0.3;mem:32", "--timeout=3secs")
	c.must(t, "ops", "quota", "remove", "shop")

	// Neither a pod nor a task group can be confined.
	pod := `{"id": "/shop/dev/pod", "containers": [{"name": "a", "resources": {"cpus": 0.1, "mem": 32}, "image": {"kind": "DOCKER", "id": "a"}}]}`
	if status, text := c.ask(t, dev, "POST", c.marathon.address+"/v2/pods", pod); status != http.StatusUnprocessableEntity || !strings.Contains(text, "can't be confined") {
		t.Errorf("a pod: %d %s", status, text)
	}
	member := `{"name": "a", "task_id": {"value": "a"}, "command": {"value": "true"}, "resources": [{"name": "cpus", "type": "SCALAR", "scalar": {"value": 0.1}},
		{"name": "mem", "type": "SCALAR", "scalar": {"value": 32}}]}`
	c.fails(t, dev, 5, "not allowed in a confined task", "execute", `--task_group={"tasks": [`+member+`]}`)
}

// testFrameworks checks who may run frameworks in a group, and who sees them.
func (c *shared) testFrameworks(t *testing.T) {
	run := []string{"execute", "--name=probe", "--resources=cpus:0.1;mem:32", "--command=true"}
	c.fails(t, "token:viewer", 5, "level deployer", run...)
	c.fails(t, "token:ci", 5, "level deployer for /blog", append(run, "--image=a", "--group=/blog")...)
	c.fails(t, "token:ci", 5, "level deployer for /blog", append(run, "--image=a", "--role=blog")...)
	c.fails(t, "token:ci", 5, "needs an image", run...)
	c.fails(t, "token:ci", 1, reachedAgent, append(run, "--image=a")...)
	if list := c.must(t, "token:viewer", "tasks", "--all"); !strings.Contains(list, "probe") {
		t.Errorf("a viewer of /shop doesn't see the task of its framework: %s", list)
	}

	// An admin's framework of a group isn't confined, and gets the secrets of that group.
	secret := []string{"execute", "--name=blog-probe", "--resources=cpus:0.1;mem:32", "--env_secret=S=blog/db", `--command=test "$S" = blog-password`}
	c.must(t, "ops", append(secret, "--group=/blog")...)
	c.fails(t, "ops", 1, "only for apps and jobs in /blog", append(secret, "--group=/shop2")...)
	if _, state := c.ask(t, "token:ci", "GET", c.master.address+"/state", ""); leaks(state) {
		t.Errorf("a deployer of /shop sees the frameworks of other groups: %s", state)
	}
}

// locating is a scheduler that reports what it learns about a volume, and then waits.
type locating struct {
	volume  string
	locator framework.VolumeLocator
	// report receives the framework's ID, and the problem or "found".
	report func(id, result string) `image:"-"`
}

func (l *locating) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	l.locator.Locate(s, l.volume)
}

func (l *locating) Receive(s *framework.Session, msg actors.Message) {
	if l.locator.Receive(s, msg) && l.locator.Problem() != "" {
		l.report(s.FrameworkID().GetValue(), l.locator.Problem())
	}
}

func (l *locating) Offers(s *framework.Session, offers []*mesos.Offer) {
	if slices.ContainsFunc(offers, l.locator.Suits) {
		l.report(s.FrameworkID().GetValue(), "found")
	}
	s.Decline(offers...)
}

func (*locating) Update(*framework.Session, *mesos.TaskStatus) {}

// checkVolumeLocator lets frameworks of a deployer look for volumes. Only deployers of their group can remove them.
func (c *shared) checkVolumeLocator(t *testing.T, deployer string) {
	stranger := c.token(t, "ops", "stranger", "--deployer=/blog")
	for volume, want := range map[string]string{"data": "found", "/shop/dev/none": "doesn't exist", "/blog/posts": "only the volumes of that group"} {
		results, ended := make(chan [2]string, 1), make(chan error, 1)
		scheduler := &locating{volume: volume, report: func(id, result string) {
			select {
			case results <- [2]string{id, result}:
			default:
			}
		}}
		go func() {
			_, err := driver.Run(t.Context(), driver.Options{
				Info: &mesos.FrameworkInfo{Name: new("locator")}, Log: zerolog.Nop(),
				HTTP: &client.Config{Masters: []string{c.master.address}, Principal: deployer, Secret: c.secrets[deployer]},
			}, scheduler)
			ended <- err
		}()
		select {
		case result := <-results:
			if !strings.Contains(result[1], want) {
				t.Errorf("%s: got %q, want %q", volume, result[1], want)
			}
			if want != "found" {
				eventually(t, "the master names the volume as the reason", func() error {
					got := c.troupe(t, deployer, "why", result[0])
					return errorUnless(strings.Contains(got.stdout, want) && !strings.Contains(got.stdout, "declined"), got)
				})
			}
			for _, try := range []struct {
				name   string
				status int
			}{{stranger, http.StatusForbidden}, {"token:viewer", http.StatusForbidden}, {deployer, ok}} {
				if status, text := c.ask(t, try.name, "POST", c.master.address+"/teardown", "frameworkId="+result[0]); status != try.status {
					t.Fatalf("teardown as %s: %d %s", try.name, status, text)
				}
			}
		case err := <-ended:
			t.Fatalf("%s: the framework has ended: %v", volume, err)
		case <-time.After(time.Minute):
			t.Fatalf("%s: no result", volume)
		}
	}
}

// checkRevokedToken revokes the token of a framework, whose process keeps running.
func (c *shared) checkRevokedToken(t *testing.T) {
	token, ids := c.token(t, "ops", "brief", "--deployer=/blog"), make(chan string, 1)
	scheduler := &locating{volume: "none", report: func(id, _ string) {
		select {
		case ids <- id:
		default:
		}
	}}
	go driver.Run(t.Context(), driver.Options{
		Info: &mesos.FrameworkInfo{Name: new("revoked"), FailoverTimeout: new(3600.0)}, Log: zerolog.Nop(),
		HTTP: &client.Config{Masters: []string{c.master.address}, Principal: token, Secret: c.secrets[token]},
	}, scheduler)
	select {
	case id := <-ids:
		c.must(t, "ops", "token", "revoke", "brief")
		eventually(t, "the master names the token as the reason", func() error {
			got := c.troupe(t, "ops", "why", id)
			return errorUnless(strings.Contains(got.stdout, "its token brief was revoked") && !strings.Contains(got.stdout, "its process"), got)
		})
		if status, text := c.ask(t, "ops", "POST", c.master.address+"/teardown", "frameworkId="+id); status != ok {
			t.Errorf("teardown: %d %s", status, text)
		}
	case <-time.After(patience):
		t.Fatal("the framework hasn't subscribed")
	}
}
