package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Volumes of the type SECRET are files in the host's memory, which the engine mounts.

// sharedMemory contains these files if the runtime directory is on a disk.
const sharedMemory = "/dev/shm"

// SecretContext returns the context in which secrets are resolved for commands in a container.
func (c *Containerizer) SecretContext(ctx context.Context, id *mesos.ContainerID) context.Context {
	ct := c.find(id)
	if ct == nil {
		return ctx
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return ct.secrets.Context(ctx, ct.order)
}

// secretsDirectory returns the directory for the files of a container.
func (d directory) secretsDirectory() string {
	if inMemory(string(d)) {
		return d.file("secrets")
	}
	return d.secretsInSharedMemory()
}

func (d directory) secretsInSharedMemory() string {
	return filepath.Join(sharedMemory, "troupe-secrets-"+filepath.Base(string(d)))
}

func inMemory(path string) bool {
	var status unix.Statfs_t
	return unix.Statfs(path, &status) == nil && (uint32(status.Type) == unix.TMPFS_MAGIC || uint32(status.Type) == unix.RAMFS_MAGIC)
}

// secretVolumes returns the container's volumes of the type SECRET, by the paths of their files.
func (ct *dockerContainer) secretVolumes() map[string]*mesos.Volume {
	found := map[string]*mesos.Volume{}
	for i, volume := range ct.order.GetContainer().GetVolumes() {
		if volume.GetSource().GetType() == mesos.Volume_Source_SECRET {
			found[filepath.Join(ct.directory.secretsDirectory(), strconv.Itoa(i))] = volume
		}
	}
	return found
}

// writeSecrets creates the files, in a directory that only the agent's user can enter.
func (ct *dockerContainer) writeSecrets() error {
	volumes := ct.secretVolumes()
	if len(volumes) == 0 {
		return nil
	}
	folder := ct.directory.secretsDirectory()
	if !inMemory(filepath.Dir(folder)) {
		return fmt.Errorf("secrets and files need a tmpfs at --runtime_dir or %s", sharedMemory)
	}
	if err := os.Mkdir(folder, 0o700); err != nil { // It fails if another user has created it.
		return err
	}
	for path, volume := range volumes {
		mode, _, err := secrets.Mode(ct.order.GetLabels(), ct.order.GetContainer(), volume)
		if err == nil {
			err = errors.Join(os.WriteFile(path, volume.GetSource().GetSecret().GetValue().GetData(), 0o600), os.Chmod(path, mode))
		}
		if err != nil {
			return fmt.Errorf("volume '%s': %w", volume.GetContainerPath(), err)
		}
	}
	return nil
}

// mountSecret adds the file of a volume to a request.
func (ct *dockerContainer) mountSecret(r *request, wanted *mesos.Volume, target string) error {
	for path, volume := range ct.secretVolumes() {
		if volume.Source == wanted.Source {
			r.host.Mounts = append(r.host.Mounts, mount.Mount{Type: mount.TypeBind, Source: path, Target: target, ReadOnly: true})
			return nil
		}
	}
	return errors.New("the secret has no file")
}

// ownSecrets gives the files to their owners, or else to the user of the created container, whose name only its image may know.
func (ct *dockerContainer) ownSecrets() error {
	volumes := ct.secretVolumes()
	if len(volumes) == 0 {
		return nil
	}
	return ct.callWithRetry("find the user of a container", func(ctx context.Context, api *client.Client) error {
		user, err := ct.findUser(ctx, api)
		if err != nil {
			return err
		}
		for path, volume := range volumes {
			_, owner, _ := secrets.Mode(ct.order.GetLabels(), ct.order.GetContainer(), volume) // writeSecrets has reported its error.
			if owner != nil {
				err = errors.Join(err, os.Chown(path, owner.UID, owner.GID))
			} else if user != nil {
				err = errors.Join(err, os.Chown(path, user.Uid, user.Gid))
			}
		}
		return err
	})
}

// findUser returns the user of the created container; nil if it has none and runs as root.
func (ct *dockerContainer) findUser(ctx context.Context, api *client.Client) (*user.ExecUser, error) {
	created, err := api.ContainerInspect(ctx, ct.name(), client.ContainerInspectOptions{})
	if err != nil || created.Container.Config == nil || created.Container.Config.User == "" {
		return nil, err
	}
	passwd, errUsers := ct.readFile(ctx, api, "/etc/passwd")
	groups, errGroups := ct.readFile(ctx, api, "/etc/group")
	if err := errors.Join(errUsers, errGroups); err != nil {
		return nil, err
	}
	return user.GetExecUser(created.Container.Config.User, &user.ExecUser{}, bytes.NewReader(passwd), bytes.NewReader(groups))
}

// readFile returns the beginning of a file in the container; nil if it is missing.
func (ct *dockerContainer) readFile(ctx context.Context, api *client.Client, path string) ([]byte, error) {
	copied, err := api.CopyFromContainer(ctx, ct.name(), client.CopyFromContainerOptions{SourcePath: path})
	if errdefs.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer copied.Content.Close()
	archive := tar.NewReader(copied.Content)
	if _, err := archive.Next(); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return io.ReadAll(io.LimitReader(archive, 16<<20))
}
