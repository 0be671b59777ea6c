// Package restic stores snapshots with the program restic, version 0.14 or later.
//
//	repository := restic.Repository{Target: target}
//	complete, _, err := repository.List(ctx)
//
// restic also stores a snapshot if it can't read all files, or has lost its lock. Each complete snapshot therefore gets a
// mark: a second, tiny snapshot whose tags describe the first one (marks.go). Nothing without a mark is listed.
//
// The versions of restic differ in their messages, and in how long they retry, so this package relies on neither. It ends a run that
// makes no progress (progress.go). It reports damage if data can't be read although the target responds (damage.go).
package restic

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/snapshots"
)

// Repository runs restic. Only Target is required.
type Repository struct {
	Target *snapshots.Target
	// Cache is the directory for restic's cache; empty: there is none.
	Cache string
	// Background gives restic a low priority.
	Background bool

	// Tests set program to replace the restic in the PATH, and limits to replace defaultLimits.
	program string
	limits  *limits
}

// memoryLimit makes restic collect its garbage more often as it gets close to this size.
const memoryLimit = "512MiB"

// ErrNotInstalled means that the program is missing.
var ErrNotInstalled = errors.New("restic is not installed; install the package restic")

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
