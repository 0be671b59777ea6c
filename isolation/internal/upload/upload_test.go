package upload

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// If the sandbox has the folder, the files are copied, as they are to another file system.
func TestMove(t *testing.T) {
	for _, model := range []string{"new", "own"} {
		changes, sandbox := t.TempDir(), t.TempDir()
		from, to := changes+"/upload/", sandbox+"/upload/"
		err := errors.Join(os.MkdirAll(from+"out", 0o777), os.WriteFile(from+"out/\xff", []byte("best"), 0o666), os.Symlink("out/\xff", from+"link"),
			os.WriteFile(from+"model", []byte("new"), 0o666), syscall.Mkfifo(from+"pipe", 0o666))
		if model == "own" {
			err = errors.Join(err, os.Mkdir(to, 0o755), os.WriteFile(to+"model", []byte(model), 0o644))
		}
		if err := errors.Join(err, Move(changes, sandbox), Move(changes, sandbox)); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{"model": model, "link": "best"} {
			if got, err := os.ReadFile(to + name); string(got) != want {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
			}
		}
		if files, _ := os.ReadDir(to); len(files) != 3 {
			t.Errorf("the sandbox has %v", files)
		}
	}
}

func TestMoveFollowsNoLink(t *testing.T) {
	linked, plain, outside := t.TempDir(), t.TempDir(), t.TempDir()
	if err := errors.Join(os.Symlink(outside, linked+"/upload"), os.Mkdir(outside+"/other", 0o755), os.MkdirAll(plain+"/upload/own", 0o755)); err != nil {
		t.Fatal(err)
	}
	if from, to := Move(linked, plain), Move(plain, linked); from != nil || to == nil {
		t.Errorf("from a link: %v; to a link: %v", from, to)
	}
	for _, folder := range []string{outside, plain + "/upload"} {
		if files, _ := os.ReadDir(folder); len(files) != 1 {
			t.Errorf("%s has %v", folder, files)
		}
	}
}
