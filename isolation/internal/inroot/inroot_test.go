package inroot

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"
)

// newRoot returns an open directory, and an empty one next to it.
func newRoot(t *testing.T) (root *os.File, outside string) {
	t.Helper()
	parent := t.TempDir()
	outside = filepath.Join(parent, "outside")
	if err := errors.Join(os.Mkdir(outside, 0o755), os.MkdirAll(filepath.Join(parent, "root/a/b"), 0o755)); err != nil {
		t.Fatal(err)
	}
	root, err := os.Open(filepath.Join(parent, "root"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root, outside
}

// describe returns the path of a result below the root, or the error.
func describe(root *os.File, fd int, err error) string {
	if err != nil {
		return err.Error()
	}
	defer syscall.Close(fd)
	base, _ := os.Readlink(Path(int(root.Fd())))
	path, _ := os.Readlink(Path(fd))
	if below, inside := strings.CutPrefix(path+"/", base+"/"); inside {
		return filepath.Join("/", below)
	}
	return "outside: " + path
}

func TestOpen(t *testing.T) {
	type results struct{ follow, beneath, refuse string }
	link, out, missing := ErrLink.Error(), ErrOutside.Error(), syscall.ENOENT.Error()
	for name, test := range map[string]struct {
		link   string // the text of a/link
		path   string
		create Kind
		want   results
	}{
		"no link":           {"unused", "a/./b/../b/", Nothing, results{"/a/b", "/a/b", "/a/b"}},
		"root":              {"unused", "", Nothing, results{"/", "/", "/"}},
		"parent of root":    {"unused", "../outside/new", File, results{"/outside/new", out, "/outside/new"}},
		"relative":          {"b", "a/link/c/new", File, results{"/a/b/c/new", "/a/b/c/new", link}},
		"relative, upward":  {"../../outside", "a/link/new", Directory, results{"/outside/new", out, link}},
		"absolute":          {"/a/b", "a/link", Nothing, results{"/a/b", out, link}},
		"dangling":          {"c/d", "a/link", Nothing, results{missing, missing, link}},
		"dangling, created": {"c/d", "a/link", File, results{"/a/c/d", "/a/c/d", link}},
		"loop":              {"link", "a/link", File, results{syscall.ELOOP.Error(), syscall.ELOOP.Error(), link}},
	} {
		for links, want := range map[Links]string{Follow: test.want.follow, Beneath: test.want.beneath, Refuse: test.want.refuse} {
			for method, open := range map[string]func(int, string, How) (int, error){"Open": Open, "walk": walk} {
				root, outside := newRoot(t)
				if err := os.Symlink(test.link, filepath.Join(root.Name(), "a/link")); err != nil {
					t.Fatal(err)
				}
				fd, err := open(int(root.Fd()), test.path, How{links, test.create})
				if got := describe(root, fd, err); got != want {
					t.Errorf("%s: %s with the links %d: %s, want %s", name, method, links, got, want)
				}
				if info, err := os.Lstat(root.Name() + want); err == nil && info.Mode().IsRegular() != (test.create == File) {
					t.Errorf("%s: %s has the mode %v", name, want, info.Mode())
				}
				if entries, _ := os.ReadDir(outside); len(entries) > 0 {
					t.Errorf("%s: %s has created %v outside", name, method, entries)
				}
			}
		}
	}
}

// The kernel is the oracle of walk.
func TestWalkEqualsOpenat2(t *testing.T) {
	root, _ := newRoot(t)
	if err := os.WriteFile(filepath.Join(root.Name(), "a/file"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	names := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "a", "b", "x", "y", "file", "outside", "..", ".", ""}), 1, 4)
	paths := rapid.Map(names, func(names []string) string { return strings.Join(names, "/") }).Filter(func(path string) bool { return path != "" })
	rapid.Check(t, func(t *rapid.T) {
		for _, link := range []string{"x", "a/y", "a/b/x"} {
			os.Remove(filepath.Join(root.Name(), link))
			if err := os.Symlink(paths.Draw(t, link), filepath.Join(root.Name(), link)); err != nil {
				t.Fatal(err)
			}
		}
		for _, path := range rapid.SliceOfN(paths, 30, 30).Draw(t, "paths") {
			for _, links := range []Links{Follow, Beneath, Refuse} {
				fd, err := Open(int(root.Fd()), path, How{Links: links})
				want := describe(root, fd, err)
				fd, err = walk(int(root.Fd()), path, How{Links: links})
				if got := describe(root, fd, err); got != want || strings.HasPrefix(got, "outside") {
					t.Fatalf("%s with the links %d: %s, want %s", path, links, got, want)
				}
			}
		}
	})
}

func TestExchangedLink(t *testing.T) {
	for _, text := range []func(outside string) string{filepath.Clean, func(string) string { return "../../outside" }} {
		root, outside := newRoot(t)
		directory, link := filepath.Join(root.Name(), "a/b"), filepath.Join(root.Name(), "a/link")
		if err := os.Symlink(text(outside), link); err != nil {
			t.Fatal(err)
		}
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for {
				select {
				case <-stop:
					return
				default:
					unix.Renameat2(unix.AT_FDCWD, directory, unix.AT_FDCWD, link, unix.RENAME_EXCHANGE)
				}
			}
		}()
		for i := range 2000 {
			fd, err := Open(int(root.Fd()), "a/b/"+strings.Repeat("n", 1+i%200)+"/../"+strings.Repeat("m", 1+i%199), How{Create: Directory})
			if got := describe(root, fd, err); err != nil || strings.HasPrefix(got, "outside") {
				t.Errorf("result: %s", got)
				break
			}
		}
		close(stop)
		<-stopped
		if entries, _ := os.ReadDir(outside); len(entries) > 0 {
			t.Errorf("%d files were created outside", len(entries))
		}
	}
}

// In /proc, the kernel follows links to open files regardless of the root directory.
func TestLinksOfProcAreRefused(t *testing.T) {
	root, _ := newRoot(t)
	if fd, err := OpenIn("/", Path(int(root.Fd()))+"/a", How{}); !slices.Contains([]error{syscall.ELOOP, ErrOutside}, err) {
		t.Errorf("result: %s", describe(root, fd, err))
	}
}
