package restic

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/snapshots"
)

func isSFTP(repository string) bool { return strings.HasPrefix(repository, "sftp:") }

// sshServer returns the arguments of ssh for sftp:USER@HOST:PATH or sftp://USER@HOST:PORT/PATH.
func sshServer(repository string) (args []string, err error) {
	server, _, found := strings.Cut(strings.TrimPrefix(repository, "sftp:"), ":")
	if strings.HasPrefix(repository, "sftp://") {
		parsed, err := url.Parse(repository)
		if found = err == nil; found {
			if server = parsed.Hostname(); parsed.User != nil {
				server = parsed.User.Username() + "@" + server
			}
			if parsed.Port() != "" {
				args = []string{"-p", parsed.Port()}
			}
		}
	}
	if !found || server == "" || strings.HasPrefix(server, "-") || strings.ContainsAny(server, " \t\n\"'\\") {
		return nil, errors.New("invalid repository: expected sftp:USER@HOST:PATH or sftp://USER@HOST:PORT//PATH")
	}
	return append(args, server), nil
}

var (
	backends = []string{"s3", "sftp", "rest", "b2", "azure", "gs", "swift", "rclone"}
	// credentials are the beginnings of the variables that configure these backends.
	credentials = []string{"AWS_", "B2_", "AZURE_", "GOOGLE_", "OS_", "ST_", "RCLONE_", "RESTIC_REST_", "SSL_CERT_", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"}
)

// CheckTarget returns an error for a target that restic would misunderstand. For example, it takes a misspelled URL for a folder.
func CheckTarget(target *snapshots.Target) error {
	backend, rest, _ := strings.Cut(target.Repository, ":")
	switch {
	case !path.IsAbs(target.Repository) && (rest == "" || !slices.Contains(backends, backend)):
		return fmt.Errorf("invalid repository %q: expected an absolute path, or one of %s: and an address, such as s3:https://s3.example.com/shop",
			snapshots.Redact(target.Repository), strings.Join(backends, ":, "))
	case isSFTP(target.Repository):
		if _, err := sshServer(target.Repository); err != nil {
			return err
		}
	case target.SshKey != "" || target.SshKnownHosts != "":
		return errors.New("keys for SSH require a repository with the prefix sftp")
	}
	for _, variable := range target.Environment {
		name, _, _ := strings.Cut(variable, "=")
		if !slices.ContainsFunc(credentials, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return fmt.Errorf("the variable %.40q doesn't configure a storage service; expected a name that begins with %s", name, strings.Join(credentials, ", "))
		}
	}
	return nil
}
