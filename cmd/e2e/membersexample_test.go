package e2e

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// exampleMember adds a line to its volume at each start, and is ready when it has reached all members by name.
const exampleMember = `trap exit TERM
echo $(busybox hostname) $STATE >> /data/index.html
busybox httpd -p 80 -h /data
for other in $(echo $PEERS | busybox tr , ' '); do until busybox timeout 2 busybox wget -qO /dev/null http://$other; do sleep 0.2; done; done
echo > /ready; sleep 1000 & wait`

// A deployer runs cmd/examples/members. Its members get new volumes with a single writer, which outlast the framework.
func TestMembersExample(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	dir, registry := processtest.TempDir(t), imagetest.Serve(t, nil)
	image := registry.Push("db", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	if _, err := processtest.Build(t.Context(), dir, "cmd/examples/members"); err != nil {
		t.Fatal(err)
	}
	c := &shared{team: team{dir: dir}, secrets: map[string]string{}}
	write(t, filepath.Join(dir, "ops"), "ops secret\n")
	daemonOf := func(name string, args ...string) *daemon {
		return startAt(t, "http", &http.Client{Transport: user{"ops", "secret"}}, name, append(args, "--work_dir="+filepath.Join(dir, name+".d"))...)
	}
	c.master = daemonOf("master", "--credentials="+dir+"/ops", "--allocation_interval=100ms", "--service_principals=ops", "--network_range=auto",
		"--authenticate_agents", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_frameworks", "--authenticate_http_frameworks")
	master := "--master=" + c.master.address
	c.agent = daemonOf("agent", master, "--hostname=localhost", "--resources=cpus:1;mem:512;disk:256;ports:[31080-31080]", "--isolation=auto",
		"--docker_registry="+registry.URL, "--docker_store_dir="+filepath.Join(dir, "images"), ownCgroups(t, "members"), "--credential="+dir+"/ops",
		"--http_authenticators=master", "--authenticate_http_readonly", "--authenticate_http_readwrite")
	c.marathon = daemonOf("marathon", master, "--mesos_authentication_principal=ops", "--mesos_authentication_secret=secret", "--http_master_credentials")
	await := func(name, want string, args ...string) (output string) {
		t.Helper()
		eventually(t, "troupe "+strings.Join(args, " ")+" prints "+want, func() error {
			got := troupe(t, []string{"MESOS_MASTER=" + c.master.address, "MESOS_CREDENTIAL=" + filepath.Join(dir, name)}, args...)
			output = got.stdout
			return errorUnless(got.status == 0 && strings.Contains(output, want), got)
		})
		return output
	}
	await("ops", "APP", "app", "list")
	await("ops", "", "access", "grant", "bob", "viewer", "/lab") // It waits until the master knows the versions in the cluster.
	ann := c.token(t, "ops", "ann", "--deployer=/lab")

	scheduler := exec.Command(filepath.Join(dir, "members"), "-group=lab", "-image="+image, "-check=[ -e /ready ]", "-size=8", "-host=localhost",
		"-state="+filepath.Join(dir, "state"), "-record="+filepath.Join(dir, "recording"), exampleMember)
	scheduler.Env, scheduler.Stderr = append(os.Environ(), "MESOS_MASTER="+c.master.address, "MESOS_CREDENTIAL="+filepath.Join(dir, ann)), t.Output()
	if err := scheduler.Start(); err != nil {
		t.Fatal(err)
	}
	stop := func() {
		scheduler.Process.Kill()
		scheduler.Wait()
	}
	defer stop()
	starts := []string{"exec", "-i=false", "lab/db-0", "--", "busybox", "wget", "-qO-", "http://db-1"}
	await(ann, "db-1 new\n", starts...)
	await(ann, "db-1/joined", "trace", "show", filepath.Join(dir, "recording"))
	await(ann, "/lab/db-2", "volume", "list")
	await(ann, "task db-0.lab", "why", "lab/db-0")
	c.must(t, ann, "kill", "lab/db-1")
	await(ann, "db-1 new\ndb-1 join\n", starts...)

	// A second task can only read the volume. It serves the files at a port of the host.
	task := func(id, volume string) string {
		info := framework.Task{
			ID: id, Resources: "cpus:0.1;mem:32", Image: image, Command: "trap exit TERM; busybox httpd -p 80 -h /data; sleep 1000 & wait",
			Volumes: map[string]string{"/data": volume}, Ports: map[uint16]uint16{31080: 80}, HealthCheck: framework.HealthCheck{Port: 80, Path: "/"},
		}.Info()
		info.AgentId = &mesos.AgentID{Value: new("")}
		text, err := codec.MarshalJSON(info)
		if err != nil {
			t.Fatal(err)
		}
		return "--task=" + string(text)
	}
	if got := c.troupe(t, ann, "execute", task("writer", "db-2")); got.status == 0 || !strings.Contains(got.stdout+got.stderr, "belongs to the framework") {
		t.Errorf("a second writer: %v", got)
	}
	c.must(t, ann, "execute", "--detach", task("reader", "db-2:ro"))
	eventually(t, "the port of the host leads to the reader", func() error {
		response, err := http.Get("http://127.0.0.1:31080")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		page, _ := io.ReadAll(response.Body)
		return errorUnless(string(page) == "db-2 new\n", string(page))
	})
	c.must(t, ann, "kill", "reader")

	stop()
	c.fails(t, ann, 1, "is in use by the framework", "volume", "delete", "lab/db-0", "--yes")
	c.must(t, ann, "teardown", "db", "--yes")
	await(ann, "", "volume", "delete", "lab/db-0", "--yes")
	await(ann, "/lab/db-1", "volume", "list")
}
