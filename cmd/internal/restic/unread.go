package restic

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// statusUnread is the exit status of a backup that has stored a snapshot without some files.
const statusUnread = 3

// unreadFiles filters restic's error output. It turns the reports of --json into text, and omits the reports of files that were
// removed from a live folder. It must precede the warningLog, which drops the middle of a long output.
type unreadFiles struct {
	// live is the folder whose files may be removed or renamed during the backup; empty: none may.
	live string
	next io.Writer

	partial         []byte
	removed, failed bool
}

// fileError is restic's report of an unread file. Depending on the version and the operation, Error has a number, a text or neither.
type fileError struct {
	Type string `json:"message_type"`
	Item string
	// Message is set instead of the other fields in the report of the final error.
	Message string
	Error   struct {
		Err     any
		Message string
	}
}

func (e fileError) reason() string {
	if number, is := e.Error.Err.(float64); is {
		return syscall.Errno(number).Error()
	}
	return e.Error.Message
}

func (u *unreadFiles) Write(p []byte) (int, error) {
	u.partial = append(u.partial, p...)
	end := bytes.LastIndexByte(u.partial, '\n') + 1
	for line := range bytes.Lines(u.partial[:end]) {
		u.filter(line)
	}
	u.partial = u.partial[end:]
	return len(p), nil
}

// flush passes on a last line that has no end.
func (u *unreadFiles) flush() {
	u.filter(u.partial)
	u.partial = nil
}

func (u *unreadFiles) filter(line []byte) {
	var report fileError
	_ = json.Unmarshal(line, &report) // It fills the other fields even if one has another type.
	switch {
	case report.Type == "exit_error":
		fmt.Fprintln(u.next, report.Message)
	case report.Type != "error":
		u.next.Write(line)
	case u.wasRemoved(report):
		u.removed = true
	default:
		u.failed = true
		fmt.Fprintf(u.next, "read %q: %s\n", report.Item, cmp.Or(report.reason(), "failed"))
	}
}

func (u *unreadFiles) wasRemoved(report fileError) bool {
	root, err := filepath.Abs(u.live)
	path := report.Item
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(root), path)
	}
	if u.live == "" || err != nil || !isBelow(path, root) {
		return false
	}
	if reason := report.reason(); reason != "" {
		return strings.HasSuffix(reason, syscall.ENOENT.Error())
	}
	_, err = os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// isBelow reports whether a folder contains a path. restic's absolute paths can have the links of its working directory resolved.
func isBelow(path, folder string) bool {
	const separator = string(filepath.Separator)
	resolved, err := filepath.EvalSymlinks(folder)
	return strings.HasPrefix(path, folder+separator) || err == nil && strings.HasPrefix(path, resolved+separator)
}

// excuses reports whether restic has failed only because files were removed from the live folder, which itself still exists.
func (u *unreadFiles) excuses(err error) bool {
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != statusUnread || !u.removed || u.failed {
		return false
	}
	_, err = os.Stat(u.live)
	return err == nil
}
