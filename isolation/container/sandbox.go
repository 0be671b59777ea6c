package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/local"
)

const (
	// sandboxMode denies access to other users.
	sandboxMode = 0o750
	tasksFolder = "tasks"
)

// MakeSandbox creates the directory for a container's files, and makes the container's user its owner.
func MakeSandbox(path string, account *host.Account) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("path of the sandbox is not absolute: '%s'", path)
	}
	// The sandbox of a nested container is inside the one of its parent. The parent's user could replace it with a
	// link, to become the owner of another directory on the host.
	base, below := taskfiles.Outermost(path)
	if below == "." {
		base, below = filepath.Split(base)
	}
	if err := os.MkdirAll(base, 0o755); err != nil { // Tasks without an image need access to the parent directories.
		return fmt.Errorf("create sandbox: %w", err)
	}
	sandbox, err := taskfiles.OpenDirectory(base, below, inroot.How{Links: inroot.Refuse, Create: inroot.Directory})
	if err != nil {
		return fmt.Errorf("create sandbox in %s: %w", base, err)
	}
	defer sandbox.Close()
	if err := errors.Join(account.Own(sandbox), sandbox.Chmod(sandboxMode)); err != nil {
		return fmt.Errorf("set owner of the sandbox: %w", err)
	}
	return nil
}

// WriteMessage appends a line to the task's stderr file, for example about the progress of a download. It ignores
// errors.
func WriteMessage(order *local.LaunchContainer, line string) {
	account, err := host.LookUp(order.GetUser())
	if err != nil {
		return
	}
	file, err := account.OpenOutput(order.GetSandbox(), "stderr")
	if err != nil {
		return
	}
	defer file.Close()
	fmt.Fprintln(file, line)
}

// allowTraversal gives the user of a nested container access to its sandbox. The parent's sandbox, which contains it,
// can belong to another user. The nested container's user can then traverse it and read files with known names, but not
// list it (MESOS-9536).
func (ct *container) allowTraversal(account *host.Account) error {
	above, nested := ct.parentSandbox()
	if !nested || account == nil {
		return nil
	}
	sandbox, err := taskfiles.OpenSandboxDirectory(above)
	if err != nil {
		return fmt.Errorf("open the executor's sandbox: %w", err)
	}
	defer sandbox.Close()
	info, err := sandbox.Stat()
	if err != nil {
		return fmt.Errorf("open the executor's sandbox: %w", err)
	}
	if owner := info.Sys().(*syscall.Stat_t); owner.Uid == account.UID {
		return nil
	}
	if err := sandbox.Chmod(info.Mode().Perm() | 0o001); err != nil {
		return fmt.Errorf("give the task's user access to the executor's sandbox: %w", err)
	}
	return nil
}

// linkTask creates a link to the sandbox of a task in a task group. Its name is the task ID, and web UIs use it to find
// the sandbox. The default executor of Mesos creates the same link (src/launcher/default_executor.cpp).
//
//	<sandbox of the executor>/tasks/<task id> -> <sandbox of the executor>/containers/<container id>
func (ct *container) linkTask() error {
	name := ct.order.GetTaskId().GetValue()
	above, nested := ct.parentSandbox()
	if !nested || !isFileName(name) {
		return nil
	}
	root, err := taskfiles.OpenSandbox(above)
	if err != nil {
		return fmt.Errorf("open the executor's sandbox: %w", err)
	}
	defer root.Close()
	link := filepath.Join(tasksFolder, name)
	if err := root.MkdirAll(tasksFolder, 0o755); err != nil {
		return fmt.Errorf("create the directory of tasks: %w", err)
	}
	// An earlier task can have had the same ID.
	if err := root.Remove(link); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the link to the previous sandbox: %w", err)
	}
	if err := root.Symlink(ct.order.GetSandbox(), link); err != nil {
		return fmt.Errorf("create the link to the task's sandbox: %w", err)
	}
	return nil
}

// outermostSandbox returns the sandbox of the outermost container, which contains those of the nested ones.
func (ct *container) outermostSandbox() string {
	outermost := ct.order.GetSandbox()
	for id := ct.id; id.GetParent() != nil; id = id.GetParent() {
		outermost = strings.TrimSuffix(outermost, filepath.Join("/", containersFolder, id.GetValue()))
	}
	return outermost
}

// parentSandbox returns the sandbox of the parent container.
func (ct *container) parentSandbox() (path string, nested bool) {
	path, below := strings.CutSuffix(ct.order.GetSandbox(), filepath.Join("/", containersFolder, ct.id.GetValue()))
	return path, below && ct.id.GetParent() != nil
}
