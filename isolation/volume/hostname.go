package volume

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// Programs such as RabbitMQ find their files by the host name. The only instance of an app with a named volume therefore
// always has the same one, which is derived from the app's ID.
//
// Agents up to version 0.1.0 used the ID of the container. Agents up to 0.4.0 that recovered such a container stored this name in
// the volume's file "hostnames", and the app keeps it. Archives of the volume contain the file in a comment.

const (
	hostnamesFile   = "hostnames"
	hostnamesFormat = 1
	maxHostnames    = 256 << 10 // bytes
	maxHostname     = 64        // HOST_NAME_MAX
	// hostnamesComment begins the comment of a global header.
	hostnamesComment = "troupe host names "
)

type hostnames struct {
	Format int               `json:"format"`
	ByApp  map[string]string `json:"byApp"`
}

func isHostnameCharacter(r rune) bool {
	return 'a' <= r && r <= 'z' || '0' <= r && r <= '9' || r == '-'
}

func decodeHostnames(content []byte) (names hostnames, err error) {
	if len(content) > maxHostnames || json.Unmarshal(content, &names) != nil || names.Format != hostnamesFormat || names.ByApp == nil {
		return names, fmt.Errorf("expected host names in the format %d", hostnamesFormat)
	}
	for _, name := range names.ByApp {
		if name == "" || len(name) > maxHostname || strings.TrimFunc(name, isHostnameCharacter) != "" {
			return names, fmt.Errorf("invalid host name %.80q", name)
		}
	}
	return names, nil
}

// readHostnames returns the stored names of a volume, and their encoding. It is nil if there are none.
func readHostnames(directory string) (names hostnames, content []byte, err error) {
	name := filepath.Join(directory, hostnamesFile)
	file, err := openRecord(name, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return hostnames{hostnamesFormat, map[string]string{}}, nil, nil
	} else if err != nil {
		return names, nil, err
	}
	defer file.Close()
	if content, err = io.ReadAll(io.LimitReader(file, maxHostnames+1)); err != nil {
		return names, nil, err
	}
	if names, err = decodeHostnames(content); err != nil {
		return names, nil, fmt.Errorf("%s: %w; correct or remove the file", name, err)
	}
	return names, content, nil
}

// restoreHostnames stores the names from an archive; content is nil if it has none.
func restoreHostnames(directory string, content []byte) error {
	name := filepath.Join(directory, hostnamesFile)
	if content == nil {
		return os.RemoveAll(name) // An interrupted restore may have left it.
	}
	if _, err := decodeHostnames(content); err != nil {
		return fmt.Errorf("%w: %w", errArchive, err)
	}
	return durable.WriteFile(name, content, 0o600)
}

// Hostname returns the default host name of a container with its own network; empty if its volumes don't require one.
func (m *Mounts) Hostname(ctx context.Context, info *mesos.ContainerInfo) (hostname string, err error) {
	hostname = namedvolume.Hostname(info, func(id, app string) string {
		var names hostnames
		directory, _, failure := m.Find(ctx, id)
		if failure == nil {
			names, _, failure = readHostnames(directory)
		}
		err = cmp.Or(err, failure)
		return names.ByApp[app]
	})
	if err != nil {
		return "", err
	}
	return hostname, nil
}

// KeptHostnames returns the stored names in the named volumes among those of an agent. It omits damaged files, which fail the next
// launch.
func KeptHostnames(byDirectory map[string]*resources.Resource) (all []*local.KeptHostname) {
	for directory, r := range byDirectory {
		if !namedvolume.Reserved(r) {
			continue
		}
		if names, _, err := readHostnames(directory); err == nil {
			for app, hostname := range names.ByApp {
				all = append(all, &local.KeptHostname{Volume: r.PersistenceID(), App: app, Hostname: hostname})
			}
		}
	}
	slices.SortFunc(all, func(a, b *local.KeptHostname) int {
		return cmp.Or(cmp.Compare(a.Volume, b.Volume), cmp.Compare(a.App, b.App))
	})
	return all
}
