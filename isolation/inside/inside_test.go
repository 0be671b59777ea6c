package inside

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Neither .. nor links lead out of the sandbox of a container without an image.
func TestPathsStayInSandbox(t *testing.T) {
	above := t.TempDir()
	sandbox := filepath.Join(above, "sandbox")
	for _, folder := range []string{sandbox, filepath.Join(sandbox, "data")} {
		if err := os.Mkdir(folder, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, target := range map[string]string{"out": above, "up": "..", "in": "/data"} {
		if err := os.Symlink(target, filepath.Join(sandbox, name)); err != nil {
			t.Fatal(err)
		}
	}
	c := Container{PID: os.Getpid(), Sandbox: sandbox}
	for _, test := range []struct{ to, want string }{
		{"a", "a"}, {"data", "data/name"}, {"data/", "data/name"}, {"../b", "b"}, {"up/c", "c"}, {"in/d", "data/d"}, {"out/e", ""}, {"none/f", ""}, {"none/", ""},
	} {
		err := c.Write(test.to, "name", 0o640, strings.NewReader(test.to))
		if test.want == "" {
			if err == nil {
				t.Errorf("a file was written to %s", test.to)
			}
			continue
		}
		content, readErr := os.ReadFile(filepath.Join(sandbox, test.want))
		if err != nil || string(content) != test.to {
			t.Errorf("%s: %v; %s contains %q, %v", test.to, err, test.want, content, readErr)
		}
	}
	if entries, err := os.ReadDir(above); err != nil || len(entries) != 1 {
		t.Errorf("the folder of the sandbox contains %v, %v", entries, err)
	}
	if err := c.Write("/tmp/x", "x", 0o600, strings.NewReader("")); !errors.Is(err, ErrHostFiles) {
		t.Errorf("a path of the host: %v", err)
	}
	file, err := c.Open("up/a")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if content, err := io.ReadAll(file); string(content) != "a" {
		t.Errorf("read %q, %v", content, err)
	}
	if _, err := c.Open("missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: %v", err)
	}
}

// A task can't replace the sandbox of a nested container by another directory of the host.
func TestNestedSandbox(t *testing.T) {
	sandbox, other := t.TempDir(), t.TempDir()
	err := errors.Join(os.MkdirAll(filepath.Join(sandbox, "containers/a"), 0o755), os.Symlink(other, filepath.Join(sandbox, "containers/b")))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"a": true, "b": false} {
		c := Container{PID: os.Getpid(), Sandbox: sandbox, Nested: "containers/" + name}
		if err := c.Write("file", "file", 0o644, strings.NewReader("")); (err == nil) != want {
			t.Errorf("write to the sandbox of %s: %v", name, err)
		}
	}
	if _, err := os.Stat(filepath.Join(sandbox, "containers/a/file")); err != nil {
		t.Error(err)
	}
}

// Files are read and written with the permissions of the container's user.
func TestPermissionsOfUser(t *testing.T) {
	hosttest.NeedRoot(t, "to run a process as another user")
	const nobody = 65534
	command := exec.Command("sleep", "1000")
	command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { command.Process.Kill(); command.Wait() })
	sandbox := t.TempDir()
	own := filepath.Join(sandbox, "own")
	err := errors.Join(os.Mkdir(own, 0o755), os.Chown(own, nobody, nobody), os.WriteFile(filepath.Join(sandbox, "secret"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	c := Container{PID: command.Process.Pid, Sandbox: sandbox}
	if err := c.Write("own/a", "a", 0o644, strings.NewReader("a")); err != nil {
		t.Error(err)
	}
	if info, err := os.Stat(filepath.Join(own, "a")); err != nil || info.Sys().(*syscall.Stat_t).Uid != nobody {
		t.Errorf("the file belongs to %v, %v", info, err)
	}
	if err := c.Write("b", "b", 0o644, strings.NewReader("b")); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("write to a folder of root: %v", err)
	}
	if _, err := c.Open("secret"); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("read a file of root: %v", err)
	}
}

// Connections lead to the network of the container's process.
func TestDial(t *testing.T) {
	hosttest.NeedRoot(t, "to create a network namespace")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	command := exec.Command("sleep", "1000")
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { command.Process.Kill(); command.Wait() })
	for pid, isHost := range map[int]bool{os.Getpid(): true, command.Process.Pid: false} {
		connection, err := Container{PID: pid}.Dial(t.Context(), uint16(listener.Addr().(*net.TCPAddr).Port))
		if (err == nil) != isHost {
			t.Errorf("with the network of the host: %v; error %v", isHost, err)
		}
		if err == nil {
			connection.Close()
		}
	}
}

// Replacing a mounted file would remove its mount, also a read-only one.
func TestMountedFilesAreWrittenInPlace(t *testing.T) {
	hosttest.NeedRoot(t, "to mount files")
	sandbox, sources := t.TempDir(), t.TempDir()
	for name, flags := range map[string]uintptr{"writable": 0, "read-only": syscall.MS_RDONLY} {
		source, target := filepath.Join(sources, name), filepath.Join(sandbox, name)
		err := errors.Join(os.WriteFile(source, []byte("former"), 0o644), os.WriteFile(target, nil, 0o644),
			syscall.Mount(source, target, "", syscall.MS_BIND, ""), syscall.Mount("", target, "", syscall.MS_BIND|syscall.MS_REMOUNT|flags, ""))
		t.Cleanup(func() { syscall.Unmount(target, syscall.MNT_DETACH) })
		if err != nil {
			t.Fatal(err)
		}
		err = Container{PID: os.Getpid(), Sandbox: sandbox}.Write(name, name, 0o600, strings.NewReader("new"))
		content, _ := os.ReadFile(source)
		if flags == 0 && (err != nil || string(content) != "new") || flags != 0 && (!errors.Is(err, syscall.EROFS) || string(content) != "former") {
			t.Errorf("%s: got %v, and the content %q", name, err, content)
		}
	}
}
