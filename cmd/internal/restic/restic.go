// Package restic stores snapshots with the program restic, version 0.14 or later.
//
//	repository := restic.Repository{Target: target}
//	complete, _, err := repository.List(ctx)
//
// restic also stores a snapshot if it can't read all files, or has lost its lock. Each complete snapshot therefore gets a
// mark: a second, tiny snapshot whose tags describe the first one (marks.go). Nothing without a mark is listed.
package restic

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// Repository runs restic. Only Target is required.
type Repository struct {
	Target *snapshots.Target
	// Cache is the directory for restic's cache; empty: there is none.
	Cache string
	// Background gives restic a low priority.
	Background bool
}

const (
	// stopTimeout is how long an interrupted restic may take to remove its lock.
	stopTimeout = 10 * time.Second
	// memoryLimit makes restic collect its garbage more often as it gets close to this size.
	memoryLimit = "512MiB"
	// maxWarnings is the number of bytes that are kept from each end of restic's error output, and maxError limits a message.
	maxWarnings = 32 << 10
	maxError    = 400
)

// ErrNotInstalled means that the program is missing.
var ErrNotInstalled = errors.New("restic is not installed; install the package restic")

// call is one run of restic.
type call struct {
	args  []string
	dir   string
	input []byte
	// output receives the standard output; nil: it is returned.
	output io.Writer
	// live is the folder from which files may be removed during a backup.
	live string
}

// output is what restic has printed.
type output struct {
	result   []byte
	warnings string
	// removed means that files were removed from call.live before restic could read them.
	removed bool
}

// run runs restic. If a lock is in the way, it removes those of processes that have ended, and tries once more.
func (r Repository) run(ctx context.Context, c call) (output, error) {
	out, err := r.runOnce(ctx, c)
	if err == nil || !isLocked(out.warnings) {
		return out, err
	}
	if _, err := r.runOnce(ctx, call{args: []string{"unlock"}}); err != nil {
		return out, err
	}
	if out, err = r.runOnce(ctx, c); err != nil && isLocked(out.warnings) {
		err = fmt.Errorf("%w; the lock of a killed restic expires after 30 minutes", err)
	}
	return out, err
}

func isLocked(warnings string) bool {
	return strings.Contains(warnings, "repository is already locked")
}

func (r Repository) runOnce(ctx context.Context, c call) (out output, err error) {
	program, err := exec.LookPath("restic")
	if err != nil {
		return out, ErrNotInstalled
	}
	options, cleanUp, err := r.options()
	if err != nil {
		return out, err
	}
	defer cleanUp()
	var result bytes.Buffer
	var warnings bothEnds
	unread := unreadFiles{live: c.live, next: &warnings}
	command := exec.CommandContext(ctx, program, append(options, c.args...)...)
	command.Dir, command.Env = c.dir, r.environment()
	command.Stdin, command.Stdout, command.Stderr = bytes.NewReader(c.input), &result, &unread
	if c.output != nil {
		command.Stdout = c.output
	}
	command.Cancel, command.WaitDelay = func() error { return command.Process.Signal(os.Interrupt) }, stopTimeout
	endWithParent(command)
	runtime.LockOSThread() // The kernel sends the signal of endWithParent when this thread ends.
	defer runtime.UnlockOSThread()
	if err := command.Start(); err != nil {
		return out, fmt.Errorf("start restic: %w", err)
	}
	if r.Background {
		lowerPriority(command.Process.Pid)
	}
	err = command.Wait()
	if unread.flush(); unread.excuses(err) {
		err = nil
	}
	out = output{result.Bytes(), snapshots.Redact(warnings.String()), unread.removed}
	switch {
	case ctx.Err() != nil:
		return out, context.Cause(ctx)
	case err != nil && strings.TrimSpace(out.warnings) == "":
		return out, fmt.Errorf("restic %s: %w", c.args[0], err)
	case err != nil:
		return out, fmt.Errorf("restic %s: %s", c.args[0], summarize(out.warnings))
	}
	return out, nil
}

// inherited are the variables that restic gets from this process.
var inherited = []string{"PATH", "HOME", "TMPDIR", "SSL_CERT_FILE", "SSL_CERT_DIR", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"}

// environment contains the credentials, because all users of a host can read the arguments of a process.
func (r Repository) environment() (variables []string) {
	for _, name := range inherited {
		if value, isSet := os.LookupEnv(name); isSet {
			variables = append(variables, name+"="+value)
		}
	}
	return slices.Concat(variables, []string{"GOMEMLIMIT=" + memoryLimit}, r.Target.Environment,
		[]string{"RESTIC_REPOSITORY=" + r.Target.Repository, "RESTIC_PASSWORD=" + r.Target.Password})
}

// options returns the flags for all commands, and a function that removes the files that they name.
func (r Repository) options() (options []string, cleanUp func(), err error) {
	options = []string{"--no-cache"}
	if r.Cache != "" {
		options = []string{"--cache-dir=" + r.Cache, "--cleanup-cache"}
	}
	if !isSFTP(r.Target.Repository) {
		return options, func() {}, nil
	}
	folder, err := os.MkdirTemp("", "troupe-ssh-")
	if err != nil {
		return nil, nil, err
	}
	cleanUp = func() { os.RemoveAll(folder) }
	// Without a terminal, ssh must not ask. It also has to notice a server that has disappeared.
	ssh := []string{"ssh", "-o", "BatchMode=yes", "-o", "ServerAliveInterval=60"}
	if key := filepath.Join(folder, "key"); r.Target.SshKey != "" {
		ssh = append(ssh, "-o", "IdentitiesOnly=yes", "-i", `"`+key+`"`)
		err = os.WriteFile(key, []byte(r.Target.SshKey), 0o600)
	}
	if hosts := filepath.Join(folder, "known_hosts"); r.Target.SshKnownHosts != "" {
		ssh = append(ssh, "-o", `"UserKnownHostsFile=`+hosts+`"`)
		err = errors.Join(err, os.WriteFile(hosts, []byte(r.Target.SshKnownHosts), 0o600))
	}
	server, invalid := sshServer(r.Target.Repository)
	if err = errors.Join(err, invalid); err != nil {
		cleanUp()
		return nil, nil, err
	}
	line := "sftp.command=" + strings.Join(slices.Concat(ssh, server, []string{"-s", "sftp"}), " ")
	return append(options, `--option="`+strings.ReplaceAll(line, `"`, `""`)+`"`), cleanUp, nil // restic reads the value as CSV.
}

// bothEnds keeps the beginning and the end of a text of any length.
type bothEnds struct{ head, tail []byte }

func (b *bothEnds) Write(p []byte) (int, error) {
	room := min(maxWarnings-len(b.head), len(p))
	b.head, b.tail = append(b.head, p[:room]...), append(b.tail, p[room:]...)
	b.tail = b.tail[max(0, len(b.tail)-maxWarnings):]
	return len(p), nil
}

func (b *bothEnds) String() string { return string(b.head) + string(b.tail) }

// summarize returns the first warning of restic, which usually has the cause, and its final error.
func summarize(warnings string) string {
	first, _, _ := strings.Cut(strings.TrimSpace(warnings), "\n")
	summary := shorten(strings.TrimPrefix(first, "Fatal: "))
	if at := strings.LastIndex(warnings, "\nFatal: "); at >= 0 {
		last, _, _ := strings.Cut(warnings[at+len("\nFatal: "):], "\n")
		summary = shorten(last) + " (" + summary + ")"
	}
	return summary
}

func shorten(line string) string {
	if line = strings.Join(strings.Fields(line), " "); len(line) > maxError {
		line = line[:maxError] + "…"
	}
	return strings.ToValidUTF8(line, "?")
}
