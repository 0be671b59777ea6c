package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

const seaweedFS = "/usr/local/lib/troupe-seaweedfs/bin/weed"

// serveTarget starts a server, and waits until it listens on a port.
func serveTarget(t *testing.T, port, program string, args ...string) *os.Process {
	needProgram(t, program)
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	server := exec.Command(program, args...)
	server.Dir, server.Env = t.TempDir(), []string{"HOME=" + t.TempDir(), "PATH=" + os.Getenv("PATH")}
	server.Stdout, server.Stderr, server.SysProcAttr = output, output, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Process.Kill(); server.Wait() })
	eventually(t, program+" listens", func() error {
		connection, err := net.Dial("tcp", "127.0.0.1:"+port)
		if err != nil {
			printed, _ := os.ReadFile(output.Name())
			return fmt.Errorf("%w: %s", err, printed)
		}
		return connection.Close()
	})
	return server.Process
}

// A target starts a server. It returns the flags of `troupe snapshot setup` for it, and the same with wrong credentials.
var snapshotTargets = map[string]func(t *testing.T) (right, wrong []string){
	"S3": func(t *testing.T) (right, wrong []string) {
		users := writeTemporary(t, []byte(`{"identities": [{"name": "shop", "credentials": [{"accessKey": "shop", "secretKey": "right"}], "actions": ["Admin"]}]}`))
		port := freePort(t)
		args := []string{"server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=" + t.TempDir(), "-master.telemetry=false", "-master.volumeSizeLimitMB=16", "-volume.max=100",
			"-s3", "-s3.config=" + users, "-s3.port=" + port, "-s3.port.grpc=" + freePort(t), "-s3.port.iceberg=0"}
		for _, service := range []string{"master", "volume", "filer"} {
			args = append(args, "-"+service+".port="+freePort(t), "-"+service+".port.grpc="+freePort(t))
		}
		serveTarget(t, port, seaweedFS, args...)
		with := func(key string) []string {
			return []string{"--to=s3:http://127.0.0.1:" + port + "/shop", "--env_file=" + writeTemporary(t, []byte("AWS_ACCESS_KEY_ID=shop\nexport AWS_SECRET_ACCESS_KEY='"+key+"'\n"))}
		}
		return with("right"), with("wrong")
	},
	"SFTP": func(t *testing.T) (right, wrong []string) {
		port, keys, hosts := startSSHD(t, "-oSubsystem=sftp internal-sftp")
		with := func(key string) []string {
			return []string{"--to=sftp://shop@127.0.0.1:" + port + "/" + keys + "/shop", "--ssh_key=" + filepath.Join(keys, key), "--ssh_known_hosts=" + hosts}
		}
		return with("right"), with("wrong")
	},
	"append-only REST": func(t *testing.T) (right, wrong []string) {
		port := freePort(t)
		serveTarget(t, port, "rclone", "serve", "restic", t.TempDir(), "--addr=127.0.0.1:"+port, "--user=shop", "--pass=right", "--append-only")
		with := func(password string) []string {
			return []string{"--to=rest:http://shop:" + password + "@127.0.0.1:" + port + "/shop", "--append_only"}
		}
		return with("right"), with("wrong")
	},
}

// Each kind of target refuses wrong credentials, and returns the files that it has stored.
func TestSnapshotTargets(t *testing.T) {
	hosttest.Slow(t, "snapshots")
	t.Parallel()
	needProgram(t, "restic")
	for name, serve := range snapshotTargets {
		t.Run(name, func(t *testing.T) {
			right, wrong := serve(t)
			c := startVolumeCluster(t)
			c.succeeds("", "app", "run", "db", "--file="+writeTemporary(t, []byte(`{"mem": 32, "portDefinitions": [], `+startedOnce+`}`)),
				"--volume=data:files", "--command=printf x >> files/rows; exec sleep 1000")
			c.await(`"lastUsedAt": "2`, "volume", "list", "-o", "json")
			setup := []string{"snapshot", "setup", "--kit=" + filepath.Join(t.TempDir(), "recovery.kit")}
			refused := troupe(t, []string{"MESOS_MASTER=" + c.master.address}, append(setup, wrong...)...)
			if t.Log(refused.stderr); refused.status == 0 || !strings.Contains(refused.stderr, "can't be written") || strings.Contains(refused.stderr, ":wrong@") {
				t.Errorf("the setup with wrong credentials: %v", refused)
			}
			for range 2 { // It can be repeated.
				c.succeeds("(?s)reached from host1, host2.* of /data ", append(setup, right...)...)
			}
			c.succeeds("", "exec", "db", "--", "sh", "-c", "printf y >> files/rows")
			c.succeeds("ready on host2", "volume", "restore", "data", "--snapshot=latest", "--host=host2")
			c.await("^xx(using .*\n)?$", "exec", "db", "--", "cat", "files/rows")
			c.succeeds("no damage found", "snapshot", "check", "--all")
			if id := c.snapshotsOf("data")[0]; strings.HasPrefix(name, "append-only") {
				c.fails("removes nothing", "snapshot", "delete", id)
			} else {
				c.succeeds("deleted", "snapshot", "delete", id)
			}
			c.succeeds("", "app", "delete", "db")
		})
	}
}
