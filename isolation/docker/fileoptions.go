package docker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/docker/cli/pkg/kvfile"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	filetext "github.com/troupe-project/troupe/messages/text"
)

// Options with files on the host. Relative paths start at the sandbox, which is the working directory of the docker
// program in Mesos.

func (r *request) path(given string) string {
	if filepath.IsAbs(given) {
		return given
	}
	return filepath.Join(r.sandbox, given)
}

// maxFileSize limits the size of files that the agent reads for options.
const maxFileSize = 1 << 20

func (r *request) read(given string) ([]byte, error) {
	folder, path, links := r.sandbox, given, inroot.Beneath // A download can contain links.
	if !filepath.IsLocal(given) {
		folder, path, links = "/", r.path(given), inroot.Follow
	}
	file, err := taskfiles.OpenRegular(folder, path, links)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > maxFileSize {
		return nil, fmt.Errorf("%s must be a regular file of at most %d bytes", file.Name(), maxFileSize)
	}
	return io.ReadAll(io.LimitReader(file, maxFileSize))
}

// readPairs reads a file with lines of the form NAME=VALUE.
func (r *request) readPairs(given string) ([]string, error) {
	content, err := r.read(given)
	if err != nil {
		return nil, err
	}
	lines, err := kvfile.ParseFromReader(filetext.NewReader(bytes.NewReader(content)), nil)
	if err != nil {
		return nil, errors.New("expected a file with lines of NAME=VALUE") // The original error contains the line, which can be secret.
	}
	return lines, nil
}

// environmentFile adds variables. All other sources override them.
func environmentFile(r *request, value string) error {
	lines, err := r.readPairs(value)
	r.config.Env = append(lines, r.config.Env...)
	return err
}

// labelFile adds labels. All other sources override them.
func labelFile(r *request, value string) error {
	lines, err := r.readPairs(value)
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		if _, given := r.config.Labels[name]; !given {
			r.config.Labels[name] = value
		}
	}
	return err
}

// securityOption adds a security option. The engine requires the content of a seccomp profile instead of its path.
func securityOption(r *request, value string) error {
	name, profile, found := strings.Cut(value, "=")
	if !found {
		name, profile, _ = strings.Cut(value, ":") // the older form
	}
	switch {
	case name == "systempaths" && profile == "unconfined":
		r.host.MaskedPaths, r.host.ReadonlyPaths = []string{}, []string{}
		return nil
	case name == "seccomp" && profile != "unconfined" && profile != "builtin":
		content, err := r.read(profile)
		if err != nil {
			return err
		}
		var compact bytes.Buffer
		if err := json.Compact(&compact, content); err != nil {
			return fmt.Errorf("%s is not valid JSON: %w", r.path(profile), err)
		}
		value = "seccomp=" + compact.String()
	}
	r.host.SecurityOpt = append(r.host.SecurityOpt, value)
	return nil
}

// bind adds a bind mount FROM:TO[:MODE]. A single path creates an anonymous volume.
func bind(r *request, value string) error {
	from, to, found := strings.Cut(value, ":")
	if !found {
		if r.config.Volumes == nil {
			r.config.Volumes = map[string]struct{}{}
		}
		r.config.Volumes[value] = struct{}{}
		return nil
	}
	if strings.HasPrefix(from, ".") { // Otherwise it is an absolute path or the name of a volume.
		value = r.path(from) + ":" + to
	}
	r.host.Binds = append(r.host.Binds, value)
	return nil
}
