package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A service has the limits of its file and a neutral OOM score. It survives a command that exceeds its memory limit.
func TestComposeLimits(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("busybox", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	first, err := strconv.Atoi(freePorts(t, 3))
	if err != nil {
		t.Fatal(err)
	}
	d := asDaemon(t, "local", []string{"local", "--work_dir=" + processtest.TempDir(t), "--agents=1", fmt.Sprintf("--port=%d", first), "--marathon", fmt.Sprintf("--marathon_port=%d", first+2)})
	d.address, d.env = fmt.Sprintf("127.0.0.1:%d", first), []string{"MESOS_CGROUPS_LIMIT_SWAP=true"}
	d.restart()
	env, file := []string{"MESOS_MASTER=" + d.address}, filepath.Join(t.TempDir(), "compose.yaml")
	content := fmt.Sprintf("services: {web: {image: %q, init: true, command: sleep 1000, mem_limit: 64m, cpus: 0.5, network_mode: host}}", image)
	if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the file is applied", func() error {
		got := troupe(t, env, "apply", "--group=shop", file)
		return errorUnless(got.status == 0, got)
	})
	inside := func(script string, status int, want string) {
		t.Helper()
		if got := troupe(t, env, "exec", "shop/web", "--", "sh", "-c", script); got.status != status || strings.Join(strings.Fields(got.stdout), " ") != want {
			t.Fatalf("%s: %v\nwant status %d and %q", script, got, status, want)
		}
	}
	inside(`echo first > /instance; cd /sys/fs/cgroup
		cat memory.max cpu.max || cat memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us
		cat /proc/[0-9]*/oom_score_adj | busybox sort -u`, 0, "67108864 50000 100000 0")
	inside("busybox dd if=/dev/zero of=/dev/null bs=200M count=1", 137, "")
	inside("cat /instance", 0, "first")
}
