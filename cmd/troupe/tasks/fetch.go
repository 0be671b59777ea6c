package tasks

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/sandbox"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func newFilesGetCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "get TASK FILE [TO]",
		Short: "Copy a file or directory from the sandbox of a task",
		Long: `Copy a file, or a directory with its content, from the sandbox of a task to TO, a directory or file name (default: the current
directory). Existing files are replaced; symbolic links and special files are skipped.`,
		Args: cli.Arguments(2, 3, "a task id and a path in its sandbox (. for everything)"),
	}
	set := flags.On(command.Flags())
	framework := set.Text("framework", "", "id of the framework (default: that of the newest task with this id)")
	cli.AtLeader(command, set, taskIDs, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		ctx := command.Context()
		box, err := sandbox.Find(ctx, leader, *framework, args[0])
		if err != nil {
			return err
		}
		f := fetching{agent: box.Agent, to: args[2:]}
		if inside := path.Clean("/" + args[1]); inside != "/" {
			return f.named(ctx, path.Join(box.Directory, inside))
		}
		return f.folder(ctx, box.Directory, path.Base(path.Clean("/"+args[0])), 0o755) // a sandbox gets the name of its task
	})
	return command
}

// fetching copies files from the sandbox of a task.
type fetching struct {
	agent cli.Endpoint
	to    []string // at most one path
}

// destination returns the path for a file: in an existing directory, or otherwise the given path itself.
func (f fetching) destination(name string) string {
	if len(f.to) == 0 {
		return name
	}
	if info, err := os.Stat(f.to[0]); err == nil && info.IsDir() {
		return filepath.Join(f.to[0], name)
	}
	return f.to[0]
}

// named copies a file or directory. The listing of its parent directory shows which of them it is.
func (f fetching) named(ctx context.Context, from string) error {
	siblings, err := listFolder(ctx, f.agent, path.Dir(from))
	if err != nil {
		return err
	}
	name := path.Base(from)
	i := slices.IndexFunc(siblings, func(file *mesos.FileInfo) bool { return path.Base(file.GetPath()) == name })
	if i < 0 {
		return cli.NotFound(fmt.Errorf("%s: no such file or directory", cli.Printable(from)))
	}
	if modeOf(siblings[i]).IsDir() {
		return f.folder(ctx, from, name, modeOf(siblings[i]))
	}
	if !modeOf(siblings[i]).IsRegular() {
		return fmt.Errorf("%s is not a regular file or a directory", cli.Printable(from))
	}
	to := f.destination(name)
	root, err := os.OpenRoot(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer root.Close()
	return f.file(ctx, siblings[i], root, filepath.Base(to))
}

func (f fetching) folder(ctx context.Context, from, name string, mode fs.FileMode) error {
	to := f.destination(name)
	if err := makeFolder(os.Mkdir, to, mode); err != nil {
		return err
	}
	root, err := os.OpenRoot(to) // The task determines the following names, which must not leave the directory.
	if err != nil {
		return err
	}
	defer root.Close()
	return f.inside(ctx, from, root, ".", nil)
}

// makeFolder creates a directory that its owner can fill.
func makeFolder(make func(string, fs.FileMode) error, name string, mode fs.FileMode) error {
	if err := make(name, mode.Perm()|0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// inside copies the contents of a directory. above contains the listings of its parent directories, to detect loops:
// agents follow symbolic links.
func (f fetching) inside(ctx context.Context, from string, root *os.Root, to string, above [][]*mesos.FileInfo) error {
	files, err := listFolder(ctx, f.agent, from)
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
		if !modeOf(file).IsDir() {
			if err := f.file(ctx, file, root, name); err != nil {
				return err
			}
			continue
		}
		if err := makeFolder(root.Mkdir, name, modeOf(file)); err != nil {
			return err
		}
		if err := f.inside(ctx, file.GetPath(), root, name, above); err != nil {
			return err
		}
	}
	return nil
}

func isSameFile(a, b *mesos.FileInfo) bool {
	return path.Base(a.GetPath()) == path.Base(b.GetPath()) && a.GetMode() == b.GetMode() && a.GetMtime().GetNanoseconds() == b.GetMtime().GetNanoseconds()
}

// file copies a regular file.
func (f fetching) file(ctx context.Context, from *mesos.FileInfo, root *os.Root, name string) error {
	if !modeOf(from).IsRegular() {
		fmt.Fprintf(os.Stderr, "skipped, not a regular file: %s\n", cli.Printable(name))
		return nil
	}
	return replace(root, name, modeOf(from).Perm(), func(file *os.File) error { return download(ctx, file, f.agent, from.GetPath()) })
}

// replace writes a local file, and leaves no partial file after an error.
func replace(root *os.Root, name string, mode fs.FileMode, write func(*os.File) error) error {
	part := name + ".part"
	root.Remove(part) // of an interrupted copy, which other users may be able to read
	file, err := root.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(write(file), file.Close()); err != nil {
		return errors.Join(err, root.Remove(part))
	}
	root.Chmod(part, mode) // Not all file systems have modes.
	return root.Rename(part, name)
}
