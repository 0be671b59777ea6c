// Package dockertest runs Docker engines for tests. Each engine has its own network, images and containers.
//
//	engine := dockertest.Start(t)
//	engine.Load("example:latest", imagetest.Image(t, config, imagetest.Busybox(t)))
package dockertest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

const patience = hosttest.Patience

// Engine is a running dockerd.
type Engine struct {
	*client.Client
	// Socket is the path of its Unix socket.
	Socket string

	t         testing.TB
	directory string
	process   *exec.Cmd
	// leash is a pipe whose end stops the engine.
	leash io.WriteCloser
}

// Start starts an engine. At the end of the test, all its containers are removed and the engine is stopped.
func Start(t testing.TB) *Engine {
	t.Helper()
	hosttest.NeedRoot(t, "to run Docker")
	if _, err := exec.LookPath("dockerd"); err != nil {
		hosttest.Need(t, "dockerd (package docker.io)")
	}
	e := &Engine{t: t, directory: processtest.TempDir(t)}
	e.Socket = filepath.Join(e.directory, "socket")
	var err error
	if e.Client, err = client.New(client.WithHost("unix://" + e.Socket)); err != nil {
		t.Fatal(err)
	}
	e.begin()
	t.Cleanup(e.end)
	e.Open()
	return e
}

// begin starts a shell with its own network and mount namespace, in which the engine can be restarted. Without the
// mount namespace, the engine's mounts would prevent the removal of the test's directory. Each line that is written to
// the pipe starts an engine with these flags. If the test is killed, the pipe ends and the engine is stopped.
func (e *Engine) begin() {
	e.t.Helper()
	const script = `ip link set lo up; while read flags; do wait
			dockerd --data-root "$0/data" --exec-root "$0/exec" --log-level warn --pidfile "$0/pid" --host "unix://$0/socket" $flags >>"$0/log" 2>&1 &
		done; kill $!; wait`
	e.process = exec.Command("sh", "-c", script, e.directory)
	e.process.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS}
	var err error
	if e.leash, err = e.process.StdinPipe(); err != nil {
		e.t.Fatal(err)
	}
	if err := e.process.Start(); err != nil {
		e.t.Fatal(err)
	}
}

// Open starts the engine again after Kill, with additional flags of dockerd.
func (e *Engine) Open(flags ...string) {
	e.t.Helper()
	if _, err := fmt.Fprintln(e.leash, strings.Join(flags, " ")); err != nil {
		e.t.Fatal(err)
	}
	deadline := time.Now().Add(patience)
	for {
		_, err := e.Ping(context.Background(), client.PingOptions{})
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			e.t.Fatalf("dockerd doesn't respond: %v\n%s", err, e.log())
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (e *Engine) log() string {
	content, err := os.ReadFile(filepath.Join(e.directory, "log"))
	if err != nil {
		return err.Error()
	}
	return string(content)
}

// pid returns the process ID of dockerd or of its containerd.
func (e *Engine) pid(file string) int {
	e.t.Helper()
	content, err := os.ReadFile(filepath.Join(e.directory, file))
	var pid int
	if err == nil {
		_, err = fmt.Sscan(string(content), &pid)
	}
	if err != nil {
		e.t.Fatal(err)
	}
	return pid
}

// Hang stops the engine's process, so that it doesn't respond until goOn is called.
func (e *Engine) Hang() (goOn func()) {
	e.t.Helper()
	pid := e.pid("pid")
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		e.t.Fatal(err)
	}
	return func() { syscall.Kill(pid, syscall.SIGCONT) }
}

// Kill kills the engine. It returns after the engine's containerd has exited too, because the next dockerd would wait
// for it.
func (e *Engine) Kill() {
	e.t.Helper()
	containerd := e.pid("exec/containerd/containerd.pid")
	if err := syscall.Kill(e.pid("pid"), syscall.SIGKILL); err != nil {
		e.t.Fatal(err)
	}
	for deadline := time.Now().Add(patience); syscall.Kill(containerd, 0) == nil; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			e.t.Fatal("containerd doesn't exit")
		}
	}
}

func (e *Engine) end() {
	if err := e.removeContainers(); err != nil {
		e.t.Errorf("remove the containers of the test: %v", err)
	}
	e.leash.Close()
	e.process.Wait()
	if e.t.Failed() {
		e.t.Logf("log of dockerd:\n%s", e.log())
	}
}

// removeContainers returns when the engine has no containers. A containerizer removes containers in the background, and
// the engine completes such a removal even after its client has disconnected.
func (e *Engine) removeContainers() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for ; ; time.Sleep(20 * time.Millisecond) {
		list, err := e.ContainerList(ctx, client.ContainerListOptions{All: true})
		if err != nil || len(list.Items) == 0 {
			return err
		}
		for _, item := range list.Items {
			_, err := e.ContainerRemove(ctx, item.ID, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
			if err != nil && !errdefs.IsConflict(err) && !errdefs.IsNotFound(err) {
				return err
			}
		}
	}
}

// Load adds an image to the engine.
func (e *Engine) Load(tag string, image v1.Image) {
	e.t.Helper()
	reference, err := name.NewTag(tag)
	var archive bytes.Buffer
	if err == nil {
		err = tarball.Write(reference, image, &archive)
	}
	if err != nil {
		e.t.Fatal(err)
	}
	answer, err := e.ImageLoad(context.Background(), &archive)
	if err != nil {
		e.t.Fatal(err)
	}
	defer answer.Close()
	if text, err := io.ReadAll(answer); err != nil || !strings.Contains(string(text), "Loaded image") {
		e.t.Fatalf("load an image: %v: %s", err, text)
	}
}
