package transport_test

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// olderVersions contains the versions whose nodes use gRPC.
var olderVersions = []string{"da6e818", "b10245a"}

// buildOlder compiles testdata/older with the source of a released version.
func buildOlder(t *testing.T, commit string) (program string) {
	hosttest.Long(t)
	t.Helper()
	if output, err := exec.Command("git", "cat-file", "-e", commit).CombinedOutput(); err != nil {
		hosttest.Need(t, fmt.Sprintf("commit %s from the Git history (in a shallow clone, run git fetch --unshallow): %v: %s", commit, err, bytes.TrimSpace(output)))
	}
	dir := t.TempDir()
	archive := exec.Command("sh", "-c", `git -C "$(git rev-parse --show-toplevel)" archive "$1" go.mod go.sum actors cluster messages isolation | tar -x -C "$2"`, "sh", commit, dir)
	if output, err := archive.CombinedOutput(); err != nil {
		t.Fatalf("extract %s: %v\n%s", commit, err, output)
	}
	source := filepath.Join(dir, "cmd", "older")
	if err := os.CopyFS(source, os.DirFS("testdata/older")); err != nil {
		t.Fatal(err)
	}
	program = filepath.Join(dir, "older")
	build := exec.Command("go", "build", "-trimpath", "-o", program, ".") // cached for the next test
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build a node of %s: %v\n%s", commit, err, output)
	}
	return program
}

// Nodes of released versions can connect to this one and vice versa, with and without TLS.
func TestReleasedVersions(t *testing.T) {
	for _, commit := range olderVersions {
		program := buildOlder(t, commit)
		t.Run(commit, func(t *testing.T) {
			t.Run("plaintext", func(t *testing.T) { testOlder(t, program, nil) })
			files := found(t).certify()
			t.Run("TLS", func(t *testing.T) { testOlder(t, program, files) })
		})
	}
}

func testOlder(t *testing.T, program string, files *transport.TLS) {
	var configure []func(*setting)
	var args []string
	if files != nil {
		configure, args = append(configure, secured(files)), []string{files.Cert, files.Key, files.CA}
	}
	node := begin(t, configure...)
	var log bytes.Buffer
	t.Run("outgoing calls", func(t *testing.T) {
		caller := exec.Command(program, append([]string{node.wire.Address()}, args...)...)
		caller.Stderr = &log
		if output, err := caller.Output(); err != nil || string(output) != "all repeated\n" {
			t.Errorf("got %q, %v\n%s", output, err, log.String())
		}
	})
	t.Run("incoming calls", func(t *testing.T) {
		called := exec.Command(program, args...)
		called.Stderr = &log
		input, err := called.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		output, err := called.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := called.Start(); err != nil {
			t.Fatal(err)
		}
		defer called.Wait()
		defer input.Close()
		address, err := bufio.NewReader(output).ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		echo := actors.PID{Name: "echo", Address: strings.TrimSpace(address)}
		node.messenger.Watch(echo)
		for _, sent := range []string{"hello", strings.Repeat("large", 1_000_000), "bye"} {
			node.messenger.Send(echo, text(sent))
			node.expect(text(sent))
		}
		called.Process.Kill()
		node.expectDisconnected(echo)
	})
}
