package sandbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/units"
)

// Fetching copies files from the sandbox of a task.
type Fetching struct {
	Agent cli.Endpoint
	To    []string // at most one path
	// Sandbox is optional. Named copies the files stdout and stderr of this directory with their rotated files, as one file each.
	Sandbox  string
	Warnings Warnings
}

// Destination returns the path for a file: in an existing directory, or otherwise the given path itself.
func (f Fetching) Destination(name string) string {
	if len(f.To) == 0 {
		return name
	}
	if info, err := os.Stat(f.To[0]); err == nil && info.IsDir() {
		return filepath.Join(f.To[0], name)
	}
	return f.To[0]
}

// Named copies a file or directory. The listing of its parent directory shows which of them it is.
func (f Fetching) Named(ctx context.Context, from string) error {
	siblings, err := ListFolder(ctx, f.Agent, path.Dir(from))
	if err != nil {
		return err
	}
	name := path.Base(from)
	i := slices.IndexFunc(siblings, func(file *mesos.FileInfo) bool { return path.Base(file.GetPath()) == name })
	if i < 0 {
		return cli.NotFound(fmt.Errorf("%s: no such file or directory", cli.Printable(from)))
	}
	if ModeOf(siblings[i]).IsDir() {
		return f.Folder(ctx, from, name, ModeOf(siblings[i]))
	}
	if !ModeOf(siblings[i]).IsRegular() {
		return fmt.Errorf("%s is not a regular file or a directory", cli.Printable(from))
	}
	to := f.Destination(name)
	root, err := os.OpenRoot(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer root.Close()
	if isOutput(from) && from == path.Join(f.Sandbox, name) {
		output := Output{Agent: f.Agent, File: from, Lines: -1, Warnings: f.Warnings}
		return Replace(root, filepath.Base(to), ModeOf(siblings[i]).Perm(), func(file *os.File) error { return output.CopyTo(ctx, file) })
	}
	return f.file(ctx, siblings[i], siblings, root, filepath.Base(to))
}

// Folder copies a directory, and gives the copy a name.
func (f Fetching) Folder(ctx context.Context, from, name string, mode fs.FileMode) error {
	to := f.Destination(name)
	if err := makeFolder(os.Mkdir, to, mode); err != nil {
		return err
	}
	root, err := os.OpenRoot(to) // The task determines the following names, which must not leave the directory.
	if err != nil {
		return err
	}
	defer root.Close()
	copying, ctx := errgroup.WithContext(ctx)
	copying.Go(func() error { return f.inside(ctx, copying, from, root, ".", nil) })
	return copying.Wait()
}

// downloads limits the files of folders that this process copies at the same time.
var downloads = semaphore.NewWeighted(cli.Parallel)

// makeFolder creates a directory that its owner can fill.
func makeFolder(make func(string, fs.FileMode) error, name string, mode fs.FileMode) error {
	if err := make(name, mode.Perm()|0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// inside copies the contents of a directory. above contains the listings of its parent directories, to detect loops:
// agents follow symbolic links.
func (f Fetching) inside(ctx context.Context, copying *errgroup.Group, from string, root *os.Root, to string,
	above [][]*mesos.FileInfo) error {
	files, err := ListFolder(ctx, f.Agent, from)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(above, func(list []*mesos.FileInfo) bool { return slices.EqualFunc(files, list, isSameFile) }) {
		fmt.Fprintf(os.Stderr, "skipped, symbolic link loop: %s\n", cli.Printable(to))
		return nil
	}
	if len(files) > 0 {
		above = append(above[:len(above):len(above)], files)
	}
	for _, file := range files {
		name := filepath.Join(to, path.Base(file.GetPath()))
		if !ModeOf(file).IsDir() {
			if err := downloads.Acquire(ctx, 1); err != nil {
				return err
			}
			copying.Go(func() error {
				defer downloads.Release(1)
				return f.file(ctx, file, files, root, name)
			})
			continue
		}
		if err := makeFolder(root.Mkdir, name, ModeOf(file)); err != nil {
			return err
		}
		if err := f.inside(ctx, copying, file.GetPath(), root, name, above); err != nil {
			return err
		}
	}
	return nil
}

func isSameFile(a, b *mesos.FileInfo) bool {
	return path.Base(a.GetPath()) == path.Base(b.GetPath()) && a.GetMode() == b.GetMode() && a.GetMtime().GetNanoseconds() == b.GetMtime().GetNanoseconds()
}

// file copies a regular file.
func (f Fetching) file(ctx context.Context, from *mesos.FileInfo, siblings []*mesos.FileInfo, root *os.Root, name string) error {
	if !ModeOf(from).IsRegular() {
		fmt.Fprintf(os.Stderr, "skipped, not a regular file: %s\n", cli.Printable(name))
		return nil
	}
	err := Replace(root, name, ModeOf(from).Perm(), func(file *os.File) error { return Download(ctx, file, f.Agent, from.GetPath()) })
	if err == nil {
		f.warnOfRotation(ctx, from.GetPath(), siblings)
	}
	return err
}

// Replace writes a local file, and leaves no partial file after an error. It changes no other file.
func Replace(root *os.Root, name string, mode fs.FileMode, write func(*os.File) error) error {
	part := filepath.Join(filepath.Dir(name), "troupe-"+rand.Text()+".part")
	file, err := root.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(write(file), file.Close()); err != nil {
		return errors.Join(err, root.Remove(part))
	}
	root.Chmod(part, mode) // Not all file systems have modes.
	if err := root.Rename(part, name); err != nil {
		return errors.Join(err, root.Remove(part))
	}
	return nil
}

// ListFolder returns the sorted files of a directory.
func ListFolder(ctx context.Context, agent cli.Endpoint, folder string) ([]*mesos.FileInfo, error) {
	answer := &agentv1.Response{}
	err := agent.Call(ctx, &agentv1.Call{Type: agentv1.Call_LIST_FILES.Enum(), ListFiles: &agentv1.Call_ListFiles{Path: &folder}}, answer)
	files := answer.GetListFiles().GetFileInfos()
	slices.SortFunc(files, func(a, b *mesos.FileInfo) int {
		return cmp.Or(cli.Natural(a.GetPath(), b.GetPath()), cmp.Compare(a.GetPath(), b.GetPath()))
	})
	return files, OrNoFile(err, folder)
}

// ModeOf converts the mode returned by stat(2).
func ModeOf(f *mesos.FileInfo) fs.FileMode {
	mode := fs.FileMode(f.GetMode() & 0o777)
	switch f.GetMode() & 0o170000 {
	case 0o100000:
	case 0o040000:
		mode |= fs.ModeDir
	case 0o120000:
		mode |= fs.ModeSymlink
	case 0o010000:
		mode |= fs.ModeNamedPipe
	case 0o140000:
		mode |= fs.ModeSocket
	default:
		mode |= fs.ModeIrregular
	}
	return mode
}

// Download writes a complete file.
func Download(ctx context.Context, out io.Writer, agent cli.Endpoint, file string) error {
	content, err := agent.Open(ctx, http.MethodGet, "/files/download?"+url.Values{"path": {file}}.Encode(), nil)
	if err != nil {
		return OrNoFile(err, file)
	}
	defer content.Close()
	copied := &counter{Writer: out}
	if file, ok := out.(*os.File); ok {
		// No progress is necessary if the output is visible or goes to a program that may use the terminal.
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			defer cli.ShowActivity(func() string { return "copied " + units.FormatSize(copied.bytes.Load()) })()
		}
	}
	if _, err := io.Copy(copied, content); err != nil {
		return fmt.Errorf("copy %s: %w", file, err)
	}
	return nil
}

// counter counts the written bytes.
type counter struct {
	io.Writer
	bytes atomic.Int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.Writer.Write(p)
	c.bytes.Add(int64(n))
	return n, err
}
