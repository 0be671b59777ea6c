package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/download"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/local"
)

// sandbox is the destination of downloaded files. All access goes through root, which doesn't follow links out of the
// sandbox.
type sandbox struct {
	root    *os.Root
	account *host.Account
}

func openSandbox(order *local.LaunchContainer) (sandbox, error) {
	account, err := host.LookUp(order.GetUser())
	if err != nil {
		return sandbox{}, err
	}
	root, err := taskfiles.OpenSandbox(order.GetSandbox())
	if err != nil {
		return sandbox{}, fmt.Errorf("open sandbox: %w", err)
	}
	return sandbox{root, account}, nil
}

// writeMessage appends a line to the stderr file. It ignores errors.
func (s sandbox) writeMessage(line string) {
	file, err := s.account.Append(s.root, "stderr")
	if err != nil {
		return
	}
	defer file.Close()
	fmt.Fprintln(file, line)
}

// write creates a file with the given content. It replaces an existing file.
func (s sandbox) write(ctx context.Context, name string, mode os.FileMode, content io.Reader) error {
	if err := s.prepareTarget(name); err != nil {
		return err
	}
	file, err := s.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, download.Reader{Context: ctx, Reader: content})
	// Set the mode explicitly, because the umask applies to OpenFile.
	if err := errors.Join(err, file.Chmod(mode), s.account.Own(file), file.Close()); err != nil {
		return fmt.Errorf("write '%s': %w", name, err)
	}
	return nil
}

// prepareTarget creates the parent directory of a file, and removes an existing file or link. Otherwise the content
// could be written through a link.
func (s sandbox) prepareTarget(name string) error {
	if err := s.makeFolder(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	info, err := s.root.Lstat(name)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("'%s' is a directory in the sandbox", name)
	}
	return s.root.Remove(name)
}

// makeFolder creates a directory with the given mode, and missing parent directories with the mode 0755. The user
// becomes their owner.
func (s sandbox) makeFolder(name string, mode os.FileMode) error {
	if name == "." {
		return nil
	}
	if info, err := s.root.Stat(name); err == nil && info.IsDir() {
		return nil
	}
	if err := s.makeFolder(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if err := s.root.Mkdir(name, mode); err != nil {
		return err
	}
	return s.account.OwnIn(s.root, name)
}

// link creates a symbolic link. Its target can be outside the sandbox, because the user could create such a link too.
func (s sandbox) link(name, target string) error {
	if err := s.prepareTarget(name); err != nil {
		return err
	}
	if err := s.root.Symlink(target, name); err != nil {
		return err
	}
	return s.account.OwnIn(s.root, name)
}

// hardLink creates another name for a file in the sandbox.
func (s sandbox) hardLink(name, existing string) error {
	if err := s.prepareTarget(name); err != nil {
		return err
	}
	return s.root.Link(existing, name)
}
