package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// The replicas in the guide keep their uploads on S3. They run on two hosts, and the site survives the loss of one.
func TestUploadsSurviveLossOfWebHost(t *testing.T) {
	hosttest.Slow(t, "compose")
	file := regexp.MustCompile("(?s)```yaml\n([^`]*AWS_ENDPOINT_URL[^`]*)```").FindStringSubmatch(readPage(t, "data"))
	if file == nil {
		t.Fatal("data.md has no Compose file for S3")
	}
	program := applicationFile(t, "uploads")
	program.Header.Mode = 0o755
	image := imagetest.Image(t, v1.Config{Cmd: []string{"/uploads"}, StopSignal: "SIGKILL"}, storedLayer(t, "python"), imagetest.Layer(t, program))
	s := newSite(t)
	s.serveImages(map[string]v1.Image{"shop:1": image})
	local := strings.NewReplacer("https://s3.example.com", s.serveS3("shop", "sesame"), "shop.example.com", "shop.localhost")
	first, second := s.addHost(), s.addHost()
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-lb")
	first.await(installation, "troupe agents", " active ")
	second.MustRun(asUser(first.MustRun("troupe invite")))
	first.awaitOutput("troupe agents", second.address+" +active ")
	first.await(installation, "troupe app list", "^")

	first.MustRun("echo S3_SECRET=sesame > .env; cat > compose.yaml <<'END'\n" + local.Replace(file[1]) + "END\ntroupe apply compose.yaml --timeout=3mins")
	if tasks := first.MustRun("troupe tasks"); !strings.Contains(tasks, first.address) || !strings.Contains(tasks, second.address) {
		t.Fatalf("the replicas don't run on both hosts:\n%s", tasks)
	}
	const curl, site = "curl --silent --fail --max-time 10 --header Host:shop.localhost ", " http://127.0.0.1/$name"
	const upload, download = curl + "--request PUT --data $name" + site, curl + site + " | grep -x $name"
	first.Await("for name in a b c d e f; do " + upload + " || exit; done")

	second.PowerOff()
	first.Await("name=later; " + upload)
	first.Await("for name in a b c d e f later; do " + download + " || exit; done")
}

// serveS3 starts SeaweedFS outside of all hosts, and returns its URL.
func (s *site) serveS3(keyID, secret string) string {
	const program, address = "/usr/local/lib/troupe-seaweedfs/bin/weed", "10.0.0.254"
	if _, err := exec.LookPath(program); err != nil {
		hosttest.Need(s.t, program+" (.ci/setup)")
	}
	folder := s.t.TempDir()
	users := `{"identities": [{"name": "shop", "credentials": [{"accessKey": "` + keyID + `", "secretKey": "` + secret + `"}], "actions": ["Admin"]}]}`
	if err := os.WriteFile(filepath.Join(folder, "users.json"), []byte(users), 0o600); err != nil {
		s.t.Fatal(err)
	}
	server := exec.Command(program, "server", "-ip="+address, "-ip.bind="+address, "-dir=.", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=16", "-volume.max=100", "-s3", "-s3.config=users.json", "-s3.port=8333", "-s3.port.iceberg=0")
	server.Dir, server.Env, server.SysProcAttr = folder, []string{"HOME=" + folder}, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { server.Process.Kill(); server.Wait() })
	return "http://" + address + ":8333"
}
