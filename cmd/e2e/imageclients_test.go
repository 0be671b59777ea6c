package e2e

import (
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// startImageRegistry starts a master with TLS, and returns the secret of a deployer's token for /shop.
func startImageRegistry(t *testing.T, flags ...string) (master *daemon, ca, token string) {
	a, dir := newAuthority(t), t.TempDir()
	known, key := filepath.Join(dir, "credentials"), filepath.Join(dir, "key")
	write(t, known, "ops secret\n")
	write(t, key, "a key for all daemons")
	master = startTLS(t, a.client(""), "master", append(append(flags, a.flags("master")...), "--work_dir="+filepath.Join(dir, "master"), "--credentials="+known,
		"--admins=ops", "--jwt_secret_key="+key, "--authenticate_agents", "--authenticate_frameworks", "--authenticate_http_frameworks",
		"--authenticate_http_readonly", "--authenticate_http_readwrite")...)
	ca = a.path("ca", "crt")
	eventually(t, "a token", func() error {
		got := troupe(t, nil, "token", "create", "ci", "--deployer=/shop", "--master="+master.address, "--ssl_ca_file="+ca, "--credential="+known)
		if _, token, _ = strings.Cut(strings.TrimSpace(got.stdout), " "); got.status != 0 {
			return errors.New(got.String())
		}
		return nil
	})
	return master, ca, token
}

func TestCraneCopy(t *testing.T) {
	t.Parallel()
	master, _, token := startImageRegistry(t)
	image := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "b")))
	source := imagetest.Serve(t, nil).Push("web:1", image)
	options := []crane.Option{crane.WithTransport(master.client.Transport), crane.WithAuth(&authn.Basic{Username: "token", Password: token})}
	for _, target := range []string{"/shop/web:1", "/shop/staging/web:1"} { // The second copy mounts the layer.
		if err := crane.Copy(source, master.address+target, options...); err != nil {
			t.Fatal(err)
		}
		source = master.address + target
	}
	want, _ := image.Digest()
	if got, err := crane.Digest(source, options...); err != nil || got != want.String() {
		t.Errorf("the copy has the digest %s, %v; want %s", got, err, want)
	}
	if err := crane.Copy(source, master.address+"/blog/web:1", options...); err == nil {
		t.Error("the token can push to another group")
	}
}

// exposeToEngine forwards a loopback address in the network of an engine to the same address of the test.
func exposeToEngine(t *testing.T, engine *dockertest.Engine, address string) {
	var listener net.Listener
	pid, err := os.ReadFile(filepath.Join(filepath.Dir(engine.Socket), "pid"))
	if err == nil {
		err = host.RunInNetwork("/proc/"+string(pid)+"/ns/net", func() (err error) {
			listener, err = net.Listen("tcp", address)
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for inside, err := listener.Accept(); err == nil; inside, err = listener.Accept() {
			if outside, err := net.Dial("tcp", address); err == nil {
				go func() { io.Copy(inside, outside); inside.Close() }()
				go func() { io.Copy(outside, inside); outside.Close() }()
			}
		}
	}()
}

func TestDockerPush(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	engine := dockertest.Start(t)
	master, _, token := startImageRegistry(t) // Docker doesn't verify the certificate of a loopback address.
	exposeToEngine(t, engine, master.address)
	engine.Load(master.address+"/shop/web:42", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	const script = `if docker push $0/shop/web:42; then exit 1; fi
		echo $1 | docker login --username=token --password-stdin $0
		docker push $0/shop/web:42; docker rmi $0/shop/web:42; docker pull $0/shop/web:42`
	got := run(t, "sh", []string{"DOCKER_HOST=unix://" + engine.Socket, "DOCKER_CONFIG=" + t.TempDir()}, "-ec", script, master.address, token)
	if got.status != 0 || !strings.Contains(got.stdout, "Pull complete") {
		t.Error(got)
	}
}

// The suite is a module of its own, so that Troupe doesn't depend on it.
func TestDistributionConformance(t *testing.T) {
	hosttest.Slow(t, "images")
	master, ca, token := startImageRegistry(t)
	suite := filepath.Join(t.TempDir(), "conformance")
	if output, err := exec.Command("go", "build", "-C", "testdata/conformance", "-o", suite, "github.com/opencontainers/distribution-spec/conformance").CombinedOutput(); err != nil {
		t.Fatal(err, string(output))
	}
	got := run(t, suite, []string{
		"OCI_REGISTRY=" + master.address, "SSL_CERT_FILE=" + ca, "OCI_USERNAME=token", "OCI_PASSWORD=" + token,
		"OCI_REPO1=shop/one/web", "OCI_REPO2=shop/two/web", "OCI_RESULTS_DIR=" + t.TempDir(), "OCI_API_BLOBS_UPLOAD_CANCEL=true",
		// docs/reference/images.md lists these optional parts as unsupported.
		"OCI_API_REFERRER=false", "OCI_API_BLOBS_DELETE=false", "OCI_DATA_SHA512=false", "OCI_DATA_NONDISTRIBUTABLE=false",
	})
	if t.Log(got); got.status != 0 || !strings.Contains(got.stdout, "OCI Conformance Result: Pass") {
		t.Fail()
	}
}
