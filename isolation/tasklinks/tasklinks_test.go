package tasklinks

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// links returns the contents of all linked files by the path of the link.
func links(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := map[string]string{}
	paths, err := filepath.Glob(filepath.Join(dir, "*", "*", "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Error(err)
		}
		found[strings.TrimPrefix(path, dir+"/")] = string(content)
	}
	return found
}

// sandbox returns a task whose output is its name.
func sandbox(t *testing.T, workDir, app, id string) Task {
	t.Helper()
	directory := filepath.Join(workDir, "sandbox of "+strings.ReplaceAll(app+id, "/", "_"))
	if err := os.MkdirAll(directory, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if err := os.WriteFile(filepath.Join(directory, file), []byte(app+" "+id), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Task{App: app, ID: id, Sandbox: directory}
}

// TestLinks links tasks with unusual and equal names, restarts the agent, and removes the links. Another agent uses the
// same directory.
func TestLinks(t *testing.T) {
	dir, workDir := filepath.Join(t.TempDir(), "links"), t.TempDir()
	other := Links{Dir: dir, WorkDir: t.TempDir()}
	other.restore()
	if err := other.update([]Task{sandbox(t, other.WorkDir, "/shop/web", "web.9")}); err != nil {
		t.Fatal(err)
	}
	web, same, odd := sandbox(t, workDir, "/shop/web", "web.1"), sandbox(t, workDir, "shop/web", "web.1"), sandbox(t, workDir, "../*", "..")
	l := Links{Dir: dir, WorkDir: workDir}
	l.restore()
	if err := l.update([]Task{web, {App: "/shop/web", ID: "shares the sandbox", Sandbox: web.Sandbox}, same, odd}); err != nil {
		t.Fatal(err)
	}
	got := links(t, dir)
	for path, want := range map[string]string{
		"shop_web/web.1/stdout.log": "/shop/web web.1", "shop_web/web.1/stderr.log": "/shop/web web.1", "shop_web/web.1~2/stdout.log": "shop/web web.1",
		"_..__/_../stdout.log": "../* ..", "shop_web/web.9/stdout.log": "/shop/web web.9",
	} {
		if got[path] != want {
			t.Errorf("%s contains %q, want %q", path, got[path], want)
		}
	}
	if len(got) != 8 {
		t.Errorf("got %v", got)
	}

	next := Links{Dir: dir, WorkDir: workDir}
	next.restore()
	if err := next.update([]Task{same}); err != nil {
		t.Fatal(err)
	}
	if got := links(t, dir); len(got) != 4 || got["shop_web/web.1~2/stdout.log"] == "" || got["shop_web/web.9/stdout.log"] == "" {
		t.Errorf("after a restart: %v", got)
	}

	// A task can't make a collector read a file of another user.
	file := filepath.Join(same.Sandbox, "stdout")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/etc/hostname", file); err != nil {
		t.Fatal(err)
	}
	if err := next.update([]Task{same}); err != nil {
		t.Fatal(err)
	}
	if got := links(t, dir); len(got) != 3 || got["shop_web/web.1~2/stdout.log"] != "" {
		t.Errorf("with a link in the sandbox: %v", got)
	}
	if err := next.update(nil); err != nil {
		t.Fatal(err)
	}
	if got := links(t, dir); len(got) != 2 {
		t.Errorf("after the end of all tasks: %v", got)
	}
}

// A task in a group can't replace the directory above its sandbox, either.
func TestReplacedDirectory(t *testing.T) {
	// The work directory itself can be a link.
	dir, workDir, other := t.TempDir(), filepath.Join(t.TempDir(), "link"), t.TempDir()
	if err := os.Symlink(t.TempDir(), workDir); err != nil {
		t.Fatal(err)
	}
	containers := filepath.Join(workDir, "containers")
	task := sandbox(t, containers, "/pod", "web")
	sandbox(t, other, "/pod", "web")
	l := Links{Dir: dir, WorkDir: workDir}
	l.restore()
	if err := l.update([]Task{task}); err != nil {
		t.Fatal(err)
	}
	if got := links(t, dir); len(got) != 2 {
		t.Errorf("got %v", got)
	}
	if err := errors.Join(os.RemoveAll(containers), os.Symlink(other, containers), l.update([]Task{task})); err != nil {
		t.Fatal(err)
	}
	if got := links(t, dir); len(got) != 0 {
		t.Errorf("after the replacement: %v", got)
	}
}

// The checks skip sandboxes that haven't changed for some time, but notice their next change.
func TestChangesOfOldSandboxes(t *testing.T) {
	hosttest.Long(t)
	dir, workDir, other := t.TempDir(), t.TempDir(), t.TempDir()
	containers := filepath.Join(workDir, "containers")
	tasks := []Task{sandbox(t, workDir, "/a", "file"), sandbox(t, containers, "/a", "directory"), sandbox(t, workDir, "/a", "ended")}
	sandbox(t, other, "/a", "directory")
	l := Links{Dir: dir, WorkDir: workDir}
	l.restore()
	hosttest.Eventually(t, "the sandboxes are skipped", func() error {
		if err := l.update(tasks); err != nil || len(l.checked) == len(tasks) {
			return err
		}
		return errors.New("they are too new")
	})
	file := filepath.Join(tasks[0].Sandbox, "stdout")
	if err := errors.Join(os.Remove(file), os.Symlink(filepath.Join(other, "file"), file), os.RemoveAll(containers), os.Symlink(other, containers), l.update(tasks[:2])); err != nil {
		t.Fatal(err)
	}
	if got := links(t, dir); len(got) != 1 || got["a/file/stderr.log"] == "" {
		t.Errorf("got %v", got)
	}
}

// A directory such as /var/log also contains files of other programs.
func TestOtherFilesRemain(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "nginx", "access.log")
	if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	l := Links{Dir: dir, WorkDir: t.TempDir()}
	l.restore()
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}

func TestLongNames(t *testing.T) {
	if got := name(strings.Repeat("ä", 300)); len(got) != maxName {
		t.Errorf("got %d bytes", len(got))
	}
}
