package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/images"
)

func pushToMaster(master *daemon, tag string, image v1.Image, options ...remote.Option) error {
	reference, err := name.ParseReference(master.address + "/" + tag)
	if err != nil {
		return err
	}
	return remote.Write(reference, image, options...)
}

// numberedBuild returns an image with a shell, and the file /build in a layer of its own.
func numberedBuild(t *testing.T, build string) v1.Image {
	return imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Volumes: map[string]struct{}{"/data": {}}},
		imagetest.Busybox(t), imagetest.Layer(t, imagetest.File("build", build)))
}

var builtInImageFlags = []string{"--isolation=filesystem/linux,docker/runtime,namespaces/pid", "--image_providers=docker"}

// An app runs the images that were pushed to its master. They stay until a prune has removed the versions that name them.
func TestAppRunsPushedImages(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	t.Run("built-in", func(t *testing.T) {
		t.Parallel()
		testAppRunsPushedImages(t, builtInImageFlags...)
	})
	t.Run("Docker", func(t *testing.T) {
		t.Parallel()
		testAppRunsPushedImages(t, "--containerizers=docker,mesos", "--docker_socket="+dockertest.Start(t).Socket)
	})
}

func testAppRunsPushedImages(t *testing.T, agentFlags ...string) {
	hosttest.NeedRoot(t, "to unpack and mount images")
	master, agents := cluster(t, 1, agentFlags...)
	marathon := startMarathon(t, master, "--pin_images", "--decline_offer_duration=100", "--framework_name=apps") // The name doesn't reveal the kind.
	c, agent := &volumeCluster{t: t, master: master, marathon: marathon}, agents[0]
	c.await("apps +active", "frameworks")
	call := func(d *daemon, method, path string, body, result any, refusal string) {
		t.Helper()
		_, err := rest.Client{URL: "http://" + d.address}.Call(t.Context(), method, path, body, result)
		if refused := rest.Refusal(err); (err == nil) != (refusal == "") || err != nil && (refused == nil || !strings.Contains(string(refused.Body), refusal)) {
			t.Fatalf("%s %s: got %v, want the refusal %q", method, path, err, refusal)
		}
	}
	call(c.marathon, "POST", "/v2/apps", map[string]any{"id": "/shop/older", "cmd": "true", "instances": 0}, nil, "")
	file := filepath.Join(t.TempDir(), "web.yaml")
	const app = `{id: %s, cpus: 0.1, args: [sleep, "999"], portDefinitions: [], taskKillGracePeriodSeconds: 0.01,
  labels: {TROUPE_MIN_RUNNING_TIME: 0s}, container: {type: DOCKER, docker: {image: "troupe.internal/shop/web:live"}}}`
	write(t, file, fmt.Sprintf(app, "/shop/web"))
	for i, command := range [][]string{{"apply", file}, {"apply", "--pull", file}} {
		if err := pushToMaster(c.master, "shop/web:live", numberedBuild(t, fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
		c.succeeds("running", command...)
		c.succeeds(fmt.Sprint("^", i, "$"), "exec", "shop/web", "--", "cat", "/build")
	}
	var declared struct{ Volumes []string }
	if call(agent, "GET", "/image-volumes?lookup=true&image=troupe.internal/shop/web:live", nil, &declared, ""); !slices.Equal(declared.Volumes, []string{"/data"}) {
		t.Errorf("got the volumes %v, want /data", declared.Volumes)
	}
	call(agent, "GET", "/image-digest?image=troupe.internal/shop/web:none", nil, nil, "doesn't have the image")

	// Marathon refuses another group early, and the master refuses it for any framework.
	write(t, file, fmt.Sprintf(app, "/shop2/web"))
	c.fails("only tasks of the group /shop", "apply", file)
	call(c.marathon, "POST", "/v2/pods", json.RawMessage(`{"id": "/blog/pod", "containers": [{"name": "a", "resources": {"cpus": 0.1, "mem": 32},
		"image": {"kind": "DOCKER", "id": "troupe.internal/shop/web:live"}}]}`), nil, "only tasks of the group /shop")
	got := troupe(t, nil, "execute", "--master="+c.master.address, "--name=other", "--docker_image=troupe.internal/shop/web:live", "--command=true", "--resources=cpus:0.1;mem:32")
	if got.status == 0 || !strings.Contains(got.stdout+got.stderr, "only tasks of the group /shop") {
		t.Errorf("a task without a group: %v", got)
	}

	var list images.List
	eventually(t, "only a version needs the first image", func() error {
		list = images.List{}
		call(c.master, "GET", images.Path, nil, &list, "")
		return errorUnless(len(list.Images) == 2 && len(list.Images[1].Users) == 1 && list.Images[1].Users[0].Kind == images.Version, list)
	})
	first := list.Images[1]
	call(c.master, "DELETE", "/images/shop/web:live", nil, nil, "used by app /shop/web")
	call(c.master, "DELETE", "/v2/shop/web/manifests/"+first.Digest, nil, nil, "used by earlier versions of /shop/web")
	for _, dryRun := range []bool{true, false} {
		call(c.marathon, "GET", "/v2/apps/shop/web/versions/"+first.Users[0].Version, nil, nil, "")
		var removal images.Removal
		call(c.master, "POST", images.PrunePath, images.Prune{Keep: new(0), DryRun: dryRun}, &removal, "")
		if len(removal.Images) != 1 || !slices.Equal(removal.Images[0].Users, first.Users) {
			t.Fatalf("dry run %t: got %+v, want %+v", dryRun, removal, first)
		}
	}
	call(c.master, "GET", "/v2/shop/web/manifests/"+first.Digest, nil, nil, "MANIFEST_UNKNOWN")
	call(c.marathon, "GET", "/v2/apps/shop/web/versions/"+first.Users[0].Version, nil, nil, "does not exist")
	// Without its version, the app would count as one that didn't exist then, and be deleted.
	call(c.marathon, "PUT", "/v2/groups/shop", map[string]string{"version": first.Users[0].Version}, nil, "were removed")

	if got := troupe(t, nil, "backup", "--master="+c.master.address, "--only_masters", file+".backup"); !strings.Contains(got.stderr, "no volumes and no pushed images") {
		t.Errorf("backup: %v", got)
	}

	// The image of a stopped app stays while Marathon is disconnected.
	c.succeeds("", "app", "stop", "shop/web")
	c.marathon.kill(syscall.SIGKILL)
	call(c.master, "POST", images.PrunePath, images.Prune{Keep: new(0)}, nil, "")
	call(c.master, "DELETE", "/images/shop/web:live", nil, nil, "used by app /shop/web")
}

// A standby accepts a push. After its loss, an agent runs the image, and still reaches it when a single master is left.
func TestPushedImageOutlivesMasters(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	hosttest.NeedRoot(t, "to unpack and mount images")
	e := electThemselvesIn(t, []string{t.TempDir(), t.TempDir(), t.TempDir()})
	agent := start(t, "agent", append([]string{"--master=" + e.zk, "--work_dir=" + processtest.TempDir(t), "--resources=cpus:1;mem:256", "--registration_backoff_factor=10ms"}, builtInImageFlags...)...)
	var leader *daemon
	eventually(t, "the agent has reported its platform", func() error {
		at := slices.IndexFunc(e.masters, func(master *daemon) bool { return master.checkAgents(1) == nil })
		leader = e.masters[max(at, 0)]
		var platforms images.Platforms
		err := leader.get(images.PlatformPath, &platforms)
		return errorUnless(at >= 0 && platforms.Agents[platforms.Usual] == 1, platforms, err)
	})
	standbys := slices.DeleteFunc(slices.Clone(e.masters), func(master *daemon) bool { return master == leader })
	eventually(t, "the versions of all masters are known", func() error { return pushToMaster(standbys[0], "tool:1", numberedBuild(t, "first build")) })
	standbys[0].kill(syscall.SIGKILL)
	got := troupe(t, nil, "execute", "--master="+e.zk, "--name=t", "--docker_image=troupe.internal/tool:1", "--command=grep first /build", "--resources=cpus:0.1;mem:32")
	if got.status != 0 {
		t.Fatal(got)
	}

	if err := pushToMaster(standbys[1], "tool:2", numberedBuild(t, "second build")); err != nil {
		t.Fatal(err)
	}
	leader.kill(syscall.SIGKILL)
	var declared struct{ Volumes []string }
	if err := agent.get("/image-volumes?lookup=true&image=troupe.internal/tool:2", &declared); err != nil || len(declared.Volumes) != 1 {
		t.Errorf("without a leader: got %v, %v", declared, err)
	}
}

// With both kinds of election, masters replace a damaged file. `troupe trouble` reports its loss on all of them.
func TestMastersRepairImages(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	for kind, startMasters := range electorates {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			dir := processtest.TempDir(t)
			e, layer := startMasters(t, dir), imagetest.Layer(t, imagetest.File("name", "content"))
			leader := e.leader()
			eventually(t, "the versions of all masters are known", func() error { return pushToMaster(leader, "tool:1", imagetest.Image(t, v1.Config{}, layer)) })
			digest, _ := layer.Digest()
			var copies []string
			for _, wantFound := range []bool{true, false} {
				eventually(t, "all masters have the layer", func() error {
					copies, _ = filepath.Glob(dir + "/*/pushed-images/blobs/" + digest.Hex)
					return errorUnless(len(copies) == len(e.masters), copies)
				})
				if wantFound {
					copies = copies[1:]
				}
				for _, path := range copies {
					if err := os.Truncate(path, 1); err != nil {
						t.Fatal(err)
					}
				}
				for _, master := range e.masters {
					eventually(t, "the master has noticed the damage", func() error {
						_, err := rest.Client{URL: "http://" + master.address}.Call(t.Context(), "GET", "/v2/tool/blobs/"+digest.String(), nil, nil)
						return errorUnless((err == nil) == wantFound, err)
					})
				}
			}
			eventually(t, "the loss is reported", func() error {
				got := troupe(t, nil, "trouble", "--master="+e.zk)
				return errorUnless(strings.Contains(got.stdout, "image tool:1"), got)
			})
		})
	}
}

// A large push during 200 pulls costs the leader neither its term nor much memory. The test isn't parallel, because it loads the machine.
func TestImageTransfersKeepLeader(t *testing.T) {
	hosttest.Slow(t, "images")
	e := electThemselvesIn(t, []string{t.TempDir(), t.TempDir(), t.TempDir()})
	c := &flooded{daemons: e.masters}
	c.master = e.leader()
	blobs := rest.Client{URL: "http://" + c.master.address + "/v2/tool/blobs"}
	push := func(size int) (digest string, err error) {
		content := make([]byte, size)
		digest = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
		_, err = blobs.Call(t.Context(), "POST", "/uploads/?digest="+digest, bytes.NewReader(content), nil)
		return digest, err
	}
	var digest string
	eventually(t, "the versions of all masters are known", func() (err error) { digest, err = push(10 << 20); return err })
	epochs := c.epochs(t)
	var pulls sync.WaitGroup
	for range 200 {
		pulls.Go(func() {
			response, err := blobs.Open(t.Context(), "GET", "/"+digest, nil)
			if err == nil {
				defer response.Body.Close()
				_, err = io.CopyN(io.Discard, response.Body, 10<<20)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	_, err := push(300 << 20)
	if pulls.Wait(); err != nil {
		t.Fatal(err)
	}
	if now := c.epochs(t); now != epochs {
		t.Errorf("the leader has changed from %s to %s", epochs, now)
	}
	c.checkMemory(t)
}

// testPushedImages uses a token as the password, as `docker login` does, and lets a job name the image.
func (c *shared) testPushedImages(t *testing.T) {
	image := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("name", "content")))
	as := func(user, password string) remote.Option {
		return remote.WithAuth(&authn.Basic{Username: user, Password: password})
	}
	for _, push := range []struct {
		tag     string
		login   remote.Option
		refusal string
	}{
		{"blog/web:1", as("ops", "secret"), ""},
		{"shop/web:1", as("token", "troupe_wrong"), "401"},
		{"shop/web:1", as("token", c.secrets["token:viewer"]), "403"},
		{"shop2/web:1", as("token", c.secrets["token:ci"]), "403"},
		{"shop/web:1", as("token", c.secrets["token:ci"]), ""},
	} {
		if err := pushToMaster(c.master, push.tag, image, push.login); (err == nil) != (push.refusal == "") || !strings.Contains(fmt.Sprint(err), push.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", push.tag, err, push.refusal)
		}
	}
	c.try(t, groupViewers, "GET", c.master.address+"/images", "")
	c.try(t, groupViewers, "GET", c.master.address+"/v2/shop/web/tags/list", "")
	c.try(t, groupDeployers, "GET", c.master.address+"/v2/shop/web/manifests/1", "")
	c.try(t, nobody, "GET", c.master.address+"/image-store/v2/shop/web/manifests/1", "")

	job := func(image string) string {
		return strings.Replace(fmt.Sprintf(confinedJob, "pushed", "/shop"), `"a"`, `"troupe.internal/`+image+`"`, 1)
	}
	for _, step := range []struct {
		method, address, body string
		status                int
		text                  string
	}{
		{"POST", c.chronos.address + "/v1/scheduler/iso8601", job("blog/web:1"), http.StatusBadRequest, "/container/image: only tasks of the group /blog"},
		{"POST", c.chronos.address + "/v1/scheduler/iso8601", job("shop/web:1"), http.StatusNoContent, ""},
		{"DELETE", c.master.address + "/images/shop/web:1", "", http.StatusConflict, "used by job pushed"},
		{"DELETE", c.chronos.address + "/v1/scheduler/job/pushed", "", http.StatusNoContent, ""},
		{"DELETE", c.master.address + "/images/shop/web:1", "", ok, `"tags":["1"]`},
	} {
		if status, text := c.ask(t, "token:ci", step.method, step.address, step.body); status != step.status || !strings.Contains(text, step.text) {
			t.Errorf("%s %s: got %d %s, want %d %s", step.method, step.address, status, text, step.status, step.text)
		}
	}
}
