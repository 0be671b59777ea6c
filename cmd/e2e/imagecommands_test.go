package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/images"
)

// saveRandomImage writes an archive with one layer to the user's folder.
func (c *secretCluster) saveRandomImage(file string, size int64) v1.Image {
	image, err := random.Image(size, 1)
	if err == nil {
		err = crane.Save(image, "any", filepath.Join(c.files, file))
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return image
}

// validateStored reads an image or an index from a master, and verifies all its files.
func validateStored(t *testing.T, master *daemon, image string) {
	t.Helper()
	found, err := crane.Get(master.address + "/" + image)
	if err == nil && found.MediaType.IsIndex() {
		index, _ := found.ImageIndex()
		err = validate.Index(index)
	} else if err == nil {
		single, _ := found.Image()
		err = validate.Image(single)
	}
	if err != nil {
		t.Fatal(image, err)
	}
}

// Archives are pushed, listed and deleted on a computer without Docker.
func TestImageCommands(t *testing.T) {
	t.Parallel()
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.env = []string{"PATH=", "XDG_CACHE_HOME=" + c.files}
	for _, version := range []string{"1", "2", "3"} {
		c.saveRandomImage(version+".tar", 100<<10)
		c.run(0, "", "image push shop/web:"+version+" --from="+version+".tar", ": sent 10", "troupe.internal/shop/web@sha256:")
	}
	archive, _ := os.ReadFile(filepath.Join(c.files, "3.tar"))
	c.run(0, string(archive), "image push shop/web:stable --from=-", "already had all")
	validateStored(t, c.master, "shop/web:stable")
	c.run(0, "", "backup cluster.backup --only_masters", "pushed images")

	c.write("Dockerfile", "FROM scratch")
	c.write("cut.tar", string(archive[:len(archive)/2]))
	archive[len(archive)/2]++
	c.write("damaged.tar", string(archive))
	for arguments, want := range map[string]string{
		"blog/web":                        "neither docker nor podman",
		"blog/web --build=.":              "neither docker nor podman",
		"blog/web --build=missing":        "not a folder",
		"blog/web --build=. --from=1.tar": "can't be used together",
		"blog/web --from=missing.tar":     "no such file",
		"blog/web --from=Dockerfile":      "expected the output of `docker save`",
		"blog/web --from=cut.tar":         "incomplete or damaged",
		"blog/web --from=damaged.tar":     "digest",
		"blog/web --platform=arm":         "invalid platform",
		"127.0.0.1:5050/blog/web:1":       "without a host",
		"Blog/web --from=1.tar":           "invalid repository",
	} {
		c.run(1, "", "image push "+arguments, want)
	}
	c.run(0, "", "image list blog -o json", "[]")

	c.run(1, "", "image delete shop/web", "expected a tag or a digest")
	c.run(3, "", "image delete shop/web:4")
	c.run(0, "", "image delete shop/web:stable", "deleted the tag shop/web:stable")
	c.run(0, "", "image prune", "nothing to delete")
	planned := c.run(0, "", "image prune shop --keep=2 --dry_run", "would delete shop/web@", "(1)")
	c.run(0, "", "image delete "+strings.Fields(planned)[2], "deleted shop/web@", "(1)")
	c.run(1, "", "image prune --keep=1", "would delete shop/web@", "needs --yes")
	c.run(0, "", "image prune --keep=1 --yes", "deleted shop/web@", "(2)")
	c.awaitMatch("image list", `USERS\nshop/web +3 +\w{12} +10\dKB +\w+ +-\n$`)
}

// A proxy breaks connections in the middle of a layer. Neither the same command nor the next one sends anything twice.
func TestInterruptedPushContinues(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := newSecretCluster(t)
	c.startSingleMaster()
	const part = 1 << 20
	c.saveRandomImage("web.tar", 3*part)
	var forwarded, cuts atomic.Int64
	toMaster := reverseproxy.To(&url.URL{Scheme: "http", Host: c.master.address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength < part || cuts.Load() == 2 {
			forwarded.Add(r.ContentLength)
			toMaster.ServeHTTP(w, r)
			return
		}
		content, _ := io.ReadAll(r.Body)
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(content[:part/2])), part/2
		r.Header.Del("Content-Range")
		forwarded.Add(part / 2)
		if toMaster.ServeHTTP(httptest.NewRecorder(), r); cuts.Add(1) == 2 {
			<-r.Context().Done()
		}
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(proxy.Close)
	c.masters, c.env = proxy.Listener.Addr().String(), []string{"XDG_CACHE_HOME=" + c.files}

	var printed log
	first := exec.CommandContext(t.Context(), binary, "image", "push", "shop/web:1", "--from=web.tar", "--master="+c.masters)
	first.Dir, first.Env, first.Stderr = c.files, c.env, &printed
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the push hangs, and shows its progress", func() error {
		if cuts.Load() < 2 || !strings.Contains(printed.String(), "of 3.0MB sent") {
			return errors.New(printed.String())
		}
		return nil
	})
	first.Process.Kill()
	first.Wait()
	c.run(0, "", "image push shop/web:1 --from=web.tar", "sent 2.0MB of 3.0MB")
	if sent := forwarded.Load(); sent > 3*part+part/10 {
		t.Errorf("the master has received %d bytes for a layer of %d", sent, 3*part)
	}
	validateStored(t, c.master, "shop/web:1")
}

// The leading master is killed after a push has begun. The command continues with the next one.
func TestPushDuringFailover(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := newSecretCluster(t)
	e := startQuorumWith(t, c.dir)
	c.saveRandomImage("web.tar", 1<<20)
	archive, _ := os.ReadFile(filepath.Join(c.files, "web.tar"))
	c.masters, c.env = e.zk, []string{"XDG_CACHE_HOME=" + c.files}
	c.saveRandomImage("first.tar", 100)
	c.await("image push shop/web:0 --from=first.tar", "") // The first push requires the versions of all masters.
	leader := e.leader()
	var printed log
	push := exec.CommandContext(t.Context(), binary, "image", "push", "shop/web:1", "--from=-", "--master="+e.zk)
	push.Env, push.Stderr = c.env, &printed
	input, _ := push.StdinPipe()
	if err := push.Start(); err != nil {
		t.Fatal(err)
	}
	input.Write(archive) // It exceeds the pipe's buffer, so the command has chosen the master by now.
	leader.kill(syscall.SIGKILL)
	input.Close()
	if err := push.Wait(); err != nil {
		t.Fatal(err, printed.String())
	}
	validateStored(t, e.masters[(slices.Index(e.masters, leader)+1)%len(e.masters)], "shop/web:1")
}

// The masters have lost the files of an image. The state is still saved, and the command fails.
func TestSnapshotWithLostImage(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	needProgram(t, "restic")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.master.awaitAgents(1)
	config, _ := c.saveRandomImage("web.tar", 1000).ConfigName()
	c.run(0, "", "image push shop/web:1 --from=web.tar")
	if err := os.Remove(filepath.Join(c.dir, "master", "pushed-images", "blobs", config.Hex)); err != nil {
		t.Fatal(err)
	}
	c.run(1, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), " of state at ", "lacks 1 of the images", "shop/web:1", "push it again")
	c.run(0, "", "image push shop/web:1 --from=web.tar")
	c.run(0, "", "snapshot create")
}

// A deployer learns why a push is refused, also in the middle of a layer.
func TestRefusedPush(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	master, ca, token := startImageRegistry(t, "--image_group_limit=1MB")
	c := newSecretCluster(t)
	c.masters, c.env = master.address, []string{"LIBPROCESS_SSL_CA_FILE=" + ca, "XDG_CACHE_HOME=" + c.files}
	c.write("ci", "token:ci "+token)
	c.saveRandomImage("web.tar", 8<<20)
	c.run(5, "", "image push blog/web --from=web.tar --credential=ci", "deployer")
	c.run(5, "", "image push shop/web --from=web.tar --credential=ci", "limit")
}

const builtShop = `
id: /shop
apps:
  - {id: web, cpus: 0.1, container: {docker: {build: &build {context: src, args: {LEVEL: 1.10}}}}}
pods:
  - {id: pod, networks: [{mode: host}], containers: [{name: one, resources: {cpus: 0.1, mem: 32}, image: {kind: DOCKER, build: *build}}]}
jobs:
  - {name: Report, schedule: "@yearly", command: "true", container: {build: *build}}
`

// A real engine builds the images for flags, Troupe's files and Compose files.
func TestBuildAndDeploy(t *testing.T) {
	hosttest.Slow(t, "images")
	t.Parallel()
	engine := dockertest.Start(t)
	c := newSecretCluster(t)
	c.env = []string{"DOCKER_HOST=unix://" + engine.Socket, "XDG_CACHE_HOME=" + c.dir}
	c.startSingleMaster()
	c.startAgent("--isolation=filesystem/linux,docker/runtime", "--image_providers=docker", "--docker_store_dir="+filepath.Join(c.dir, "store"),
		"--docker_registry="+imagetest.Serve(t, nil).URL)
	c.marathon, c.chronos = c.startService("marathon"), c.startService("chronos")
	base, err := imagetest.Busybox(t).Uncompressed()
	if err != nil {
		t.Fatal(err)
	}
	content, _ := io.ReadAll(base)
	c.write("shop/src/base.tar", string(content))
	c.write("shop/src/package.json", `{"name": "not a definition"}`)
	c.write("shop/src/Dockerfile", `FROM scratch
		ADD base.tar /
		CMD ["sh", "-c", "cat /version; echo $LEVEL; sleep 1000 & trap exit TERM; wait"]
		ARG LEVEL
		ENV LEVEL=$LEVEL
		COPY version /`)
	changesNothing := func(line string, want ...string) {
		t.Helper()
		before := c.tasks("/shop/web")
		if c.run(0, "", line, want...); !slices.Equal(before, c.tasks("/shop/web")) {
			t.Errorf("troupe %s has replaced the instance", line)
		}
	}

	c.write("shop/src/version", "first")
	c.run(0, "", "app run shop/web --build=shop/src --cpus=0.1 --network=host")
	changesNothing("app run shop/web --build=shop/src --cpus=0.1 --network=host", "already had all")
	c.write("shop/src/version", "second")
	c.awaitMatch("image list", `shop/web +latest .* /shop/web\n`)
	if output := c.run(0, "", "app update shop/web --build=shop/src --build_arg=LEVEL=2"); !regexp.MustCompile(`sent \dKB of`).MatchString(output) {
		t.Errorf("more than the last layer was sent: %s", output)
	}
	c.await("app logs shop/web", "second2")
	c.run(0, "", "image prune --keep=1 --dry_run", "this ends the rollback of /shop/web")
	c.run(0, "", "image push blog/web:1 --from=troupe.internal/shop/web")
	c.run(1, "", "image push blog/web:1 --from=troupe.internal/shop/web --platform=linux/s390x", "not for linux/s390x")

	c.run(0, "a secret", "secret set cron/token")
	c.run(0, "", "app run cron/one --build=shop/src --cpus=0.1 --network=host --env=A=1 --env_secret=TOKEN=cron/token")
	c.run(0, "", "app update cron/one --env_secret=LEVEL=cron/token")
	c.run(0, "", "exec -i=false cron/one -- env", "A=1", "TOKEN=a secret", "LEVEL=a secret")
	c.run(0, "", "app delete --group cron")
	const addJob = "job add nightly --group=cron --schedule=@yearly --command=true --env_secret=TOKEN=cron/token "
	c.run(0, "", addJob+"--image=troupe.internal/cron/one", "deployers of /cron can no longer push its image", "--network=troupe")
	if output := c.run(0, "", addJob+"--build=shop/src --no_cache"); strings.Contains(output, "--network") || strings.Contains(output, "Using cache") {
		t.Errorf("a built job uses the host's network, or the build its cache: %s", output)
	}
	c.run(0, "", "job list -o json", "troupe.internal/cron/nightly_job@sha256:", `"cron/token"`)
	c.run(0, "", "job delete nightly")

	c.write("shop/shop.yaml", builtShop)
	stored := c.run(0, "", "image list -o name")
	if output := c.run(0, "", "plan shop", "image troupe.internal/shop/report_job", "is built from shop/src", "3 to build, 2 to create"); strings.Contains(output, "failed") {
		t.Errorf("the plan has looked up an image before its build: %s", output)
	}
	c.run(1, "", "plan shop --save=plan", "a saved plan can't build")
	if now := c.run(0, "", "image list -o name"); now != stored {
		t.Errorf("the plan has pushed images: %s", now)
	}
	if output := c.run(0, "", "apply shop"); strings.Count(output, "building troupe.internal") != 1 {
		t.Errorf("want one build for three definitions: %s", output)
	}
	c.await("app logs shop/web", "second1.10")
	c.run(2, "", "plan shop --detailed-exitcode", "3 to build, 0 to create, 0 to change")
	changesNothing("apply shop", "nothing to change")

	c.write("compose.yaml", "name: blog\nservices: {web: {image: troupe.internal/blog/web:1, network_mode: host, build: {context: shop/src, args: [LEVEL=3]}}}")
	c.run(0, "", "apply compose.yaml", "is pulled, not built")
	c.await("app logs blog/web", "second2")
	c.run(0, "", "apply compose.yaml --build")
	c.await("app logs blog/web", "second3")
	c.run(0, "", "apply compose.yaml", "keeps the image that was built earlier", "nothing to change")
	c.run(0, "", "app restart --pull blog/web", "the app names a digest")
	c.run(0, "", "app delete --group blog")
	c.run(0, "", "plan compose.yaml", "keeps the image that was built earlier", "1 to create")

	c.write("compose.yaml", "name: news\nservices: {web: {image: troupe.internal/news/web:1, network_mode: host, build: shop/src}}")
	c.run(0, "", "apply compose.yaml", "the image troupe.internal/news/web:1 is built, because its registry")
	c.run(0, "", "apply compose.yaml", "keeps the image that was built earlier", "nothing to change")
	c.run(0, "", "app delete --force news/web")

	// A job shares the build of its service, and a purge also deletes the images of earlier versions.
	c.write("preview.yaml", `services:
  web: {image: code, build: shop/src, network_mode: host}
  report: {image: code, network_mode: host, command: cat /version, x-troupe: {schedule: "@yearly"}}
  own: {image: own, build: shop/src, network_mode: host, x-troupe: {schedule: "@yearly"}}`)
	c.run(0, "", "apply preview.yaml --group=pr-1 --build", "job pr-1_report: created", "job pr-1_own: created", "its group can't push its image")
	c.run(0, "", "apply preview.yaml --group=pr-1", "nothing to change")
	c.run(0, "", "job run pr-1_report")
	c.await("job logs pr-1_report", "second")
	c.run(0, "", "app delete --group pr-1 --purge --yes", "repository pr-1/web: deleted", "repository pr-1/pr-1-report_job: deleted")
	c.run(0, "", "plan preview.yaml --group=pr-1", "the image code is built, because its registry")

	// A base image is built first, and the release step follows a rollback.
	c.write("compose.yaml", `name: wiki
services:
  app: {image: app, network_mode: host, build: {dockerfile_inline: "FROM base\nENV LEVEL=child"}, depends_on: {step: {condition: service_completed_successfully}}}
  base: {image: base, network_mode: host, build: shop/src, scale: 0}
  step: {image: app, network_mode: host, command: cat /version}`)
	var steps []string
	imageOfStep := func() string {
		return regexp.MustCompile(`wiki/step@sha256:\w+`).FindString(c.run(0, "", "app show wiki/step -o json"))
	}
	for _, version := range []string{"third", "fourth"} {
		c.write("shop/src/version", version)
		c.run(0, "", "apply compose.yaml --build --pull")
		c.await("app logs wiki/app", version+"child")
		steps = append(steps, imageOfStep())
	}
	c.run(0, "", "app rollback wiki/app")
	if got := imageOfStep(); got != steps[0] || got == steps[1] {
		t.Errorf("the release step has the image %q, want the first of %q", got, steps)
	}
	c.write("tools.yaml", "name: tools\nservices: {web: {image: code, network_mode: host, build: shop/src, scale: 0}, tool: {image: code, network_mode: host, scale: 0}}")
	c.run(0, "", "apply tools.yaml --build")
	c.write("shop/src/version", "later")
	c.write("web.yaml", "name: tools\nservices: {web: {image: code, network_mode: host, build: shop/src, scale: 0}}")
	c.run(0, "", "apply web.yaml --build")
	c.run(0, "", "plan tools.yaml", "the image code has another digest in /tools/tool than in /tools/web; `troupe apply --build`")
	c.run(1, "", "app rollback wiki/app 2020-01-01T00:00:00.000Z", "troupe image prune")

	checkReplacedBase(c)
	checkFailedRelease(c)

	c.write("shop/src/Dockerfile", "FROM scratch\nCOPY missing /")
	c.run(1, "", "apply shop", "shop.yaml:4: app /shop/web: build: docker build failed")
}

// checkReplacedBase moves the tag of a base image between two builds, as another command can. Nothing is pushed, not even the base.
func checkReplacedBase(c *secretCluster) {
	c.write("shop/src/version", "fifth")
	c.write("race.yaml", `id: /race
apps:
  - {id: base, container: {docker: {build: shop/src}}}
  - {id: other, container: {docker: {build: {context: shop/src, args: {LEVEL: 2}, options: [--tag=troupe.internal/race/base]}}}}
  - {id: web, container: {docker: {build: {context: shop/src, dockerfileInline: FROM troupe.internal/race/base}}}}`)
	c.run(1, "", "apply race.yaml", "app /race/web: build: another build has replaced the base image")
	c.run(0, "", "image list race -o json", "[]")
}

// checkFailedRelease checks that a worker, a job and the tags get new code only after its migration, and that other jobs don't wait.
func checkFailedRelease(c *secretCluster) {
	const file = `id: /shop
apps:
  - {id: web, cpus: 0.1, container: {docker: {build: shop/src}}, release: {cmd: grep good /version}}
  - {id: follower, instances: 0, container: {docker: {image: troupe.internal/shop/web}}}
pods:
  - {id: pod, networks: [{mode: host}], containers: [{name: one, resources: {cpus: 0.1, mem: 32}, image: {kind: DOCKER, build: shop/src}}]}
jobs:
  - {name: Report, schedule: "@yearly", command: "true", container: {build: {context: shop/src, args: {LEVEL: 2}}}}
  - {name: unrelated, schedule: "@yearly", command: "true"}`
	tagged := func() (digests []string) {
		var list []images.Image
		if err := json.Unmarshal([]byte(c.run(0, "", "image list shop -o json")), &list); err != nil {
			c.t.Fatal(err)
		}
		for _, image := range list {
			if slices.Contains(image.Tags, "latest") {
				digests = append(digests, image.Digest)
			}
		}
		return digests
	}
	before := tagged()
	keepsTags := func(status int, line string, want ...string) {
		c.t.Helper()
		c.run(status, "", line, want...)
		if now := tagged(); !slices.Equal(now, before) {
			c.t.Errorf("troupe %s has moved tags from %q to %q", line, before, now)
		}
	}
	c.write("release.yaml", strings.Replace(file, "cpus: 0.1", "cpus: -1", 1))
	keepsTags(1, "apply release.yaml", "cpus")
	c.write("release.yaml", file)
	keepsTags(6, "apply release.yaml", "pod /shop/pod: not changed, because", "job Report: not changed, because", "job unrelated: created")
	c.write("release.json", `{"release": {"cmd": "false"}}`)
	keepsTags(6, "app update shop/web --build=shop/src --file=release.json")
	c.write("shop/src/version", "good")
	c.run(0, "", "apply release.yaml", "pod /shop/pod: running", "job Report: changed")
	if now := tagged(); len(now) != 3 || slices.ContainsFunc(now, func(digest string) bool { return slices.Contains(before, digest) }) {
		c.t.Errorf("the tags name %q after the migration, and %q before; want three new images", now, before)
	}
}

// A push that moves a tag names the apps that keep the former image, and the usual commands deploy the new one.
func TestPushNamesPinnedApps(t *testing.T) {
	hosttest.Slow(t, "images")
	t.Parallel()
	hosttest.NeedRoot(t, "to unpack and mount images")
	c := newSecretCluster(t)
	c.env = []string{"XDG_CACHE_HOME=" + c.dir}
	c.startSingleMaster()
	c.startAgent("--isolation=filesystem/linux,docker/runtime", "--image_providers=docker", "--docker_store_dir="+filepath.Join(c.dir, "store"))
	c.marathon = c.startService("marathon", "--pin_images")
	push := func(tag, version string, wantNote bool) {
		t.Helper()
		image, err := mutate.AppendLayers(empty.Image, imagetest.Busybox(t))
		if err == nil {
			image, err = mutate.Config(image, v1.Config{Cmd: []string{"/bin/sh", "-c", "trap exit TERM; echo " + version + "; sleep 1000 & wait"}})
		}
		if err == nil {
			err = crane.Save(image, "any", filepath.Join(c.files, "web.tar"))
		}
		if err != nil {
			t.Fatal(err)
		}
		if output := c.run(0, "", "image push --from=web.tar shop/web:"+tag); strings.Contains(output, "app restart --pull /shop/web") != wantNote {
			t.Errorf("push of %s as %s: want a note: %t, got %s", version, tag, wantNote, output)
		}
	}
	push("1", "first", false)
	c.run(0, "", "app run shop/web --image=troupe.internal/shop/web:1 --cpus=0.1 --network=host")
	c.await("app show shop/web", "web:1@sha256:")
	push("2", "second", false)
	push("1", "second", true)
	c.run(0, "", "app restart --pull /shop/web")
	c.await("app logs shop/web", "second")
	push("1", "second", false)

	c.write("web.yaml", "{id: shop/web, cpus: 0.1, container: {docker: {image: 'troupe.internal/shop/web:1'}}}")
	for _, step := range [][2]string{
		{"applied", "apply web.yaml"},
		{"restarted", "app restart shop/web"},
		{"updated", "app update shop/web --image=troupe.internal/shop/web:1"},
	} {
		push("1", "was-"+step[0], true)
		c.run(0, "", step[1], "new image")
		c.await("app logs shop/web", "was-"+step[0])
	}
	c.run(0, "", "app rollback shop/web")
	c.run(0, "", "app update shop/web --env=A=1", "keeps its image")
	c.await("app logs shop/web", "was-restarted")
	c.run(6, "", "app run shop/other --image=127.0.0.1:1/shop/web:1 --cpus=0.1 --network=host", "name it troupe.internal/shop/web:1")

	// The services of a Compose project get a new push together.
	const service = "{image: 'troupe.internal/shop/web:3', network_mode: host, scale: 0}"
	c.write("compose.yaml", "name: shop\nservices: {one: "+service+", two: "+service+"}")
	push("3", "first", false)
	c.run(0, "", "apply compose.yaml")
	push("3", "second", false)
	c.run(0, "", "app update shop/one --image=troupe.internal/shop/web:3", "new image")
	if plan := c.run(0, "", "plan compose.yaml"); !strings.Contains(plan, "nothing to change") {
		t.Errorf("a service has kept the former push: %s", plan)
	}
	c.run(0, "", "app delete shop/one")
	c.run(0, "", "app delete shop/two")

	// A worker gets a pushed image only after the release of an app with the same image, but doesn't wait for a promotion.
	c.write("site.yaml", `{id: /shop, apps: [
  &app {id: worker, cpus: 0.1, mem: 32, labels: {TROUPE_MIN_RUNNING_TIME: 1s}, container: {docker: {image: 'troupe.internal/shop/web:${var.tag}'}}},
  {<<: *app, id: site, release: {cmd: 'exit ${var.status}'}, upgradeStrategy: {canary: {instances: 1}}}]}`)
	c.run(0, "", "apply site.yaml --var=tag=1 --var=status=0")
	c.run(6, "", "apply site.yaml --var=tag=2 --var=status=1", "app /shop/worker: not changed, because app /shop/site")
	c.run(0, "", "apply site.yaml --var=tag=2 --var=status=0", "note: app /shop/worker already has the code of the canaries of /shop/site")
}

// pushImagesToSave pushes an image without a tag, one with two tags, and an index. It returns their list.
func pushImagesToSave(c *secretCluster) string {
	for range 2 {
		c.saveRandomImage("web.tar", 1000)
		c.run(0, "", "image push shop/web --from=web.tar")
	}
	c.run(0, "", "image push shop/web:2 --from=web.tar")
	index, _ := random.Index(1000, 1, 2)
	tag, _ := name.NewTag(c.master.address + "/tools:1")
	if err := remote.WriteIndex(tag, index); err != nil {
		c.t.Fatal(err)
	}
	return c.run(0, "", "image list -o name")
}

func checkRestoredImages(c *secretCluster, master *daemon, list string) {
	c.run(0, "", "image list -o name", list)
	for _, image := range append(strings.Fields(list), "shop/web:2", "shop/web:latest", "tools:1") {
		validateStored(c.t, master, strings.TrimPrefix(image, "troupe.internal/"))
	}
}
