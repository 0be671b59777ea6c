package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

const appsOnHost = `
id: /tools
apps:
  - {id: plain, cmd: sleep 1000, cpus: 0.1, mem: 32}
  - {id: report, cmd: sleep 1000, cpus: 0.1, mem: 32, secrets: {key: {source: tools/key}}, env: {KEY: {secret: key}}}
  - id: export
    cmd: sleep 1000
    cpus: 0.1
    mem: 32
    container: {volumes: [{containerPath: data, mode: RW, persistent: {name: data}}]}
`

// An unconfined app with a secret or volume of a group is reported while that group has a deployer.
func TestExposedHostIsReported(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	write(t, c.dir+"/tools.yaml", appsOnHost)
	c.must(t, "ops", "secret", "set", "tools/key", "--file="+c.dir+"/ann")
	c.must(t, "ops", "apply", c.dir+"/tools.yaml")
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools")
	eventually(t, "both apps are reported", func() error {
		got := c.troupe(t, "ops", "trouble", "-o", "json")
		return errorUnless(strings.Contains(got.stdout, "app /tools/report runs without an image, and the deployers of /tools may have written its secret tools/key") &&
			strings.Contains(got.stdout, "may have written its volume /tools/data") && !strings.Contains(got.stdout, "/tools/plain"), got)
	})

	// A job is reported as long as it exists, whether or not it has run.
	const job = `{"name": "dump", "command": "true", "cpus": 0.1, "mem": 32, "disk": 1, "schedule": "0 0 1 1 *",
		"environmentVariables": [{"name": "TROUPE_GROUP", "value": "/tools"}, {"name": "KEY", "secret": "tools/key"}]}`
	if status, text := c.ask(t, "ops", "POST", c.master.address+"/services/chronos/v1/scheduler/iso8601", job); status >= 300 {
		t.Fatalf("add the job: %d %s", status, text)
	}
	for _, step := range []struct {
		command  string
		reported bool
	}{{"run", true}, {"delete", false}} {
		c.must(t, "ops", "job", step.command, "dump")
		eventually(t, "the warning about the job follows "+step.command, func() error {
			got := c.troupe(t, "ops", "trouble", "-o", "json")
			return errorUnless(strings.Contains(got.stdout, "job dump runs without an image") == step.reported && strings.Contains(got.stdout, "/tools/report"), got)
		})
	}

	c.must(t, "ops", "access", "grant", "bob", "deployer", "/shop")
	c.must(t, "ops", "access", "grant", "ann", "viewer", "/tools")
	eventually(t, "the warnings end", func() error {
		got := c.troupe(t, "ops", "trouble", "-o", "json")
		return errorUnless(strings.Contains(got.stdout, "/shop/waiting") && !strings.Contains(got.stdout, "host_exposed"), got)
	})
}

// stoppedOnHost has no tasks, as after a deployer has scaled its apps down.
const stoppedOnHost = `{"id": "/tools", "apps": [
  {"id": "report", "cmd": "true", "instances": 0, "secrets": {"key": {"source": "tools/app"}}, "env": {"KEY": {"secret": "key"}},
   "container": {"volumes": [{"containerPath": "data", "mode": "RO", "persistent": {"name": "data", "size": 5}}]}},
  {"id": "probe", "instances": 0, "container": {"docker": {"image": "troupe.internal/tools/probe:1", "privileged": true}}}]}`

const volumeUser = `{"id": %q, "cmd": %q, "instances": 0, "confined": true, "networks": [{"mode": "container/bridge"}],
  "container": {"docker": {"image": "a"}, "volumes": [{"containerPath": "/data", "mode": %q, "persistent": {"name": "data", "size": 5}}]}}`

// A deployer can't change the inputs of definitions with access to the host, but keeps everything else of the group.
func TestInputsOfHostTasksAreProtected(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	expect := func(allowed bool, name, method, path, body string) {
		t.Helper()
		status, text := c.ask(t, name, method, c.master.address+path, body)
		if refused := status == http.StatusForbidden && strings.Contains(text, "can change the"); allowed && status >= 300 || !allowed && !refused {
			t.Errorf("%s %s as %s: %d %.400s", method, path, name, status, text)
		}
	}
	const marathon, jobs = "/services/marathon/v2", "/services/chronos/v1/scheduler/iso8601"
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools")
	expect(true, "ops", "POST", marathon+"/groups", stoppedOnHost)
	expect(true, "ops", "POST", marathon+"/pods", `{"id": "/tools/pod", "scaling": {"instances": 0}, "secrets": {"key": {"source": "tools/pod"}},
		"containers": [{"name": "a", "exec": {"command": {"shell": "true"}}, "resources": {"cpus": 0.1, "mem": 32}}]}`)
	expect(true, "ops", "POST", jobs, `{"name": "dump", "command": "true", "schedule": "0 0 1 1 *",
		"environmentVariables": [{"name": "TROUPE_GROUP", "value": "/tools"}, {"name": "KEY", "secret": "tools/job"}]}`)
	for _, path := range []string{"/secrets/tools/app", "/secrets/tools/pod", "/secrets/tools/job"} {
		expect(false, "ann", "PUT", path, "first")
		expect(true, "ops", "PUT", path, "first")
		expect(true, "ann", "PUT", path, "first")
		expect(false, "ann", "PUT", path, "second")
		expect(false, "ann", "POST", path+"?rollback=true", "")
		expect(false, "ann", "DELETE", path+"?force=true", "")
	}
	expect(true, "ann", "PUT", "/secrets/tools/other", "first")
	c.fails(t, "ann", 5, "app /tools/report uses it and runs without an image; ask an admin", "secret", "set", "tools/app", "--file="+c.dir+"/ann")

	const index = `{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": []}`
	expect(false, "ann", "PUT", "/v2/tools/probe/manifests/1", index)
	expect(true, "ann", "PUT", "/v2/tools/probe/manifests/2", index)
	expect(true, "ops", "PUT", "/v2/tools/probe/manifests/1", index)
	expect(true, "ann", "PUT", "/v2/tools/probe/manifests/1", index)
	expect(false, "ann", "PUT", "/v2/tools/probe/manifests/1", index+" ")

	expect(false, "ann", "POST", marathon+"/apps", fmt.Sprintf(volumeUser, "/tools/db", "v1", "RW"))
	expect(false, "ann", "PUT", marathon+"/groups/tools", `{"apps": [`+fmt.Sprintf(volumeUser, "db", "v1", "RW")+`]}`)
	expect(false, "ann", "POST", jobs, `{"name": "fill", "schedule": "0 0 1 1 *", "environmentVariables": [{"name": "TROUPE_GROUP", "value": "/tools"}],
		"container": {"image": "a", "network": "BRIDGE", "volumes": [{"containerPath": "/data", "mode": "RW", "persistent": {"name": "data"}}]}}`)
	expect(true, "ann", "POST", marathon+"/apps", fmt.Sprintf(volumeUser, "/tools/reader", "v1", "RO"))
	expect(true, "ops", "POST", marathon+"/apps", fmt.Sprintf(volumeUser, "/tools/db", "v1", "RW"))
	expect(false, "ann", "POST", marathon+"/volumes/tools/data::restore", "{}")
	expect(false, "ann", "PUT", marathon+"/volumes/tools/data", "{}")

	// The references of a stopped Chronos still count, also for the next master.
	c.chronos.kill(syscall.SIGKILL)
	expect(true, "ann", "PUT", marathon+"/apps/tools/db?force=true", fmt.Sprintf(volumeUser, "/tools/db", "v2", "RW"))
	awaitStatus := func(path string, want int) {
		t.Helper()
		eventually(t, fmt.Sprint("the status for ", path, " is ", want), func() error {
			status, text := c.ask(t, "ann", "PUT", c.master.address+path, "second")
			if path == "/secrets/tools/job" && status < 300 {
				t.Fatal("the secret of the job was changed")
			}
			return errorUnless(status == want, status, text)
		})
	}
	expect(false, "ann", "PUT", "/secrets/tools/job", "second")
	expect(true, "ann", "PUT", "/secrets/tools/other", "second")
	c.master.kill(syscall.SIGKILL)
	c.master.restart()
	awaitStatus("/secrets/tools/job", http.StatusForbidden)
	awaitStatus("/secrets/tools/other", http.StatusOK)

	// After a restore, they are missing until Chronos returns.
	c.must(t, "ops", "backup", "--only_masters", c.dir+"/backup")
	c.master.kill(syscall.SIGTERM)
	if got := troupe(t, nil, "restore", "--force", "--work_dir="+c.dir+"/master.d", c.dir+"/backup"); got.status != 0 {
		t.Fatal(got)
	}
	c.master.restart()
	eventually(t, "the refusal names Chronos", func() error {
		status, text := c.ask(t, "ann", "PUT", c.master.address+"/secrets/tools/new", "first")
		if status < 300 {
			t.Fatal("a secret was set while the references of Chronos are missing")
		}
		return errorUnless(strings.Contains(text, "the references of framework chronos are unknown"), status, text)
	})
	c.chronos.restart()
	awaitStatus("/secrets/tools/job", http.StatusForbidden)
	awaitStatus("/secrets/tools/other", http.StatusOK)
}

// The secret of an admin's batch job on the hosts is protected before the job has a task.
func TestInputsOfWaitingBatchJobsAreProtected(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	c.startQueue(t)
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools")
	submit := func(name, job string) {
		t.Helper()
		// The apps leave less than one CPU free.
		body := `{"group": "/tools", "command": ["true"], "cpus": 1, "mem": 32, ` + job + `}`
		if status, text := c.ask(t, name, "POST", c.master.address+"/services/troupe-batch/v1/jobs", body); status >= 300 {
			t.Fatalf("submit as %s: %d %s", name, status, text)
		}
	}
	submit("ops", `"user": "`+hosttest.User()+`", "directory": "/", "secret_env": {"KEY": "tools/host"}`)
	submit("ops", `"image": "a", "secret_env": {"KEY": "tools/image"}`)
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools", "--user=ann-of-tools")
	submit("ann", `"directory": "/", "secret_env": {"KEY": "tools/own"}`)

	value := "--file=" + c.dir + "/ann"
	c.fails(t, "ann", 5, "batch job 1 uses it and runs without an image", "secret", "set", "tools/host", value)
	c.must(t, "ann", "secret", "set", "tools/image", value)
	c.must(t, "ann", "secret", "set", "tools/own", value)
	c.must(t, "ops", "batch", "cancel", "1")
	c.must(t, "ann", "secret", "set", "tools/host", value)
}

// sbatch ignores the account of another site, but never a group that has grants or tasks.
func TestAccountsOfDeployers(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	c.startQueue(t)
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools", "--user=ann-of-tools")
	c.must(t, "ops", "access", "grant", "bob", "deployer", "/lab/one")
	env := []string{"MESOS_MASTER=" + c.master.address, "MESOS_CREDENTIAL=" + c.dir + "/ann"}
	for _, test := range []struct{ account, want string }{
		{"lab", "Not authorized"}, {"lab/one", "Not authorized"}, {"lab/one/new", "Not authorized"}, {"shop", "Not authorized"},
		{"project7", "job 1 ignores --account=project7"}, {"tools/new", "Submitted batch job 2"},
	} {
		if got := troupe(t, env, "batch", "sbatch", "--mem=32", "--wrap=true", "--account="+test.account); !strings.Contains(got.String(), test.want) {
			t.Errorf("%s: %v\nwant %q", test.account, got, test.want)
		}
	}
	if got := troupe(t, env, "batch", "sacct", "-nP", "-j1,2", "-oAccount"); got.stdout != "tools\ntools/new\n" {
		t.Errorf("the accounts are %v", got)
	}
}

func (c *shared) startQueue(t *testing.T) {
	startAt(t, "http", &http.Client{Transport: user{"ops", "secret"}}, "batch-queue", "--master="+c.master.address, "--work_dir="+c.dir+"/batch.d",
		"--mesos_authentication_principal=service", "--mesos_authentication_secret=secret", "--http_master_credentials")
	eventually(t, "the queue responds", func() error {
		got := c.troupe(t, "ops", "batch", "list")
		return errorUnless(got.status == 0, got)
	})
}
