// Package tasklinks maintains links to the output of tasks, for log collectors: DIR/APP/TASK/stdout.log and stderr.log.
// Collectors find the files by a pattern, and get the names of app and task from the path. Rotated files have no links.
package tasklinks

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
)

// Task is a task whose output is linked.
type Task struct {
	App, ID, Sandbox string
	// Ended is zero while the task is active.
	Ended time.Time
}

// Links maintains the links of an agent. Several agents can share Dir.
type Links struct {
	// Dir contains the links. WorkDir contains all sandboxes of this agent.
	Dir, WorkDir string
	// Tasks returns the tasks that need links. It returns false while they are unknown after a restart.
	Tasks func() ([]Task, bool)
	// TasksChanged receives a value after each change of the result of Tasks, except when Linger is over.
	TasksChanged <-chan struct{}
	Log          zerolog.Logger

	linked map[string]string // directories with links by sandbox
	// checked has the sandboxes whose output files were checked, as they were then.
	checked map[string]version
	failing bool
}

// Linger is how long a link remains after the end of its task. Collectors look for new files up to a minute apart.
const Linger = time.Minute

// interval is the time between two comparisons of links and tasks.
const interval = time.Second

// restAfter is the number of comparisons without a change after which Run waits for notifications instead. They cost more
// than comparisons while tasks start and stop, or create files.
const restAfter = 3

// files contains the output files by the names of their links.
var files = map[string]string{"stdout.log": "stdout", "stderr.log": "stderr"}

// Run updates the links until ctx ends. The next agent continues with them.
func (l *Links) Run(ctx context.Context) {
	l.restore()
	for unchanged := 0; ; unchanged++ {
		select {
		case <-l.TasksChanged:
			unchanged = 0
		default:
		}
		tasks, known := l.Tasks()
		if known {
			err := l.update(tasks)
			if err != nil && !l.failing {
				l.Log.Error().Err(err).Msg("failed to link the output of tasks for log collectors, retrying")
			}
			l.failing = err != nil
		}
		if !known || l.failing || len(l.checked) < len(l.linked) {
			unchanged = 0
		}
		if unchanged == restAfter {
			l.rest(ctx, tasks)
			unchanged = 0
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// restore finds the links of a previous agent.
func (l *Links) restore() {
	l.linked, l.checked = map[string]string{}, map[string]version{}
	for _, directory := range host.Glob(l.Dir, "*/*") {
		target := ""
		for link := range files { // One of them may be missing.
			if one, err := os.Readlink(filepath.Join(directory, link)); err == nil {
				target = one
			}
		}
		if target == "" {
			syscall.Rmdir(directory) // The agent exited before it created a link. This fails for files and other directories.
		} else if strings.HasPrefix(target, filepath.Clean(l.WorkDir)+"/") {
			l.linked[filepath.Dir(target)] = directory
		}
	}
}

// update creates missing links and removes those that are no longer needed.
func (l *Links) update(tasks []Task) error {
	var errs []error
	needed := make(map[string]bool, len(tasks))
	for _, task := range tasks {
		needed[task.Sandbox] = true
		if l.linked[task.Sandbox] != "" {
			continue // Tasks of a custom executor share a sandbox, and its output must be read only once.
		}
		directory, err := l.link(task)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		l.linked[task.Sandbox] = directory
	}
	for sandbox, directory := range l.linked {
		if needed[sandbox] && !l.hasChanged(sandbox) {
			continue
		}
		workDir, _ := host.Resolve(l.WorkDir) // It exists.
		// Users own their sandboxes, which contain those of nested containers, and collectors often run as root.
		actual, err := host.Resolve(sandbox)
		isReplaced := err == nil && actual != workDir+strings.TrimPrefix(sandbox, filepath.Clean(l.WorkDir))
		for link, file := range files {
			info, err := os.Lstat(filepath.Join(sandbox, file))
			if !needed[sandbox] || isReplaced || err == nil && !info.Mode().IsRegular() {
				os.Remove(filepath.Join(directory, link))
			}
		}
		if !needed[sandbox] {
			syscall.Rmdir(directory)
			syscall.Rmdir(filepath.Dir(directory)) // fails while the app has other tasks
			delete(l.linked, sandbox)
			delete(l.checked, sandbox)
		}
	}
	return errors.Join(errs...)
}

// version identifies a directory with its current entries. Users can't set the time of its last change.
type version struct {
	device, inode uint64
	changed       unix.Timespec
}

// timeResolution is that of the coarsest file systems. Within it, a second change can get the same time.
const timeResolution = 2 * time.Second

// hasChanged reports whether a sandbox may be another directory, or have other entries, than at the previous call. It
// takes one system call, and the complete check one for each element of the path.
func (l *Links) hasChanged(sandbox string) bool {
	var stat unix.Stat_t
	if unix.Lstat(sandbox, &stat) != nil || time.Since(time.Unix(stat.Ctim.Unix())) < timeResolution {
		delete(l.checked, sandbox)
		return true
	}
	former := l.checked[sandbox]
	l.checked[sandbox] = version{uint64(stat.Dev), stat.Ino, stat.Ctim}
	return l.checked[sandbox] != former
}

// link creates a directory with the links of a task. Its name has a number if another framework has the same task ID.
func (l *Links) link(task Task) (directory string, err error) {
	app := filepath.Join(l.Dir, name(task.App))
	if err := os.MkdirAll(app, 0o755); err != nil {
		return "", err
	}
	directory = filepath.Join(app, name(task.ID))
	for n := 2; ; n++ {
		if err = os.Mkdir(directory, 0o755); !errors.Is(err, os.ErrExist) {
			break
		}
		directory = filepath.Join(app, name(task.ID)+"~"+strconv.Itoa(n))
	}
	if err != nil {
		return "", err
	}
	for link, file := range files {
		if err := os.Symlink(filepath.Join(task.Sandbox, file), filepath.Join(directory, link)); err != nil {
			os.RemoveAll(directory) // The next attempt would create another one.
			return "", err
		}
	}
	return directory, nil
}

// maxName is the maximum length of a name in bytes, below the limit of file systems.
const maxName = 240

// name converts the name of an app or task to a file name: /shop/web becomes shop_web. Special characters of patterns
// are replaced too.
func name(text string) string {
	text = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) || strings.ContainsRune(`/\*?[]{}`, r) {
			return '_'
		}
		return r
	}, strings.TrimPrefix(text, "/"))
	if text == "" || text[0] == '.' {
		text = "_" + text
	}
	for len(text) > maxName {
		_, size := utf8.DecodeLastRuneInString(text)
		text = text[:len(text)-size]
	}
	return text
}
