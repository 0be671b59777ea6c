package filesystem

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// dockerVolumes is the isolator docker/volume. The program dvdcli mounts each volume of a Docker plugin once on the
// host. Containers get bind mounts of it.
type dockerVolumes struct {
	*hostVolumes[dockerVolume]
	program string
	own     bool // see Options.OwnDockerVolumes
}

type dockerVolume struct{ Driver, Name string }

// volumeTimeout is the time limit of one dvdcli call, as in Mesos.
const volumeTimeout = 2 * time.Minute

// NewDockerVolumes creates the isolator docker/volume. It records its mounts in the agent's runtime directory.
func (o Options) NewDockerVolumes(runtimeDir string, log zerolog.Logger) (container.Isolator, error) {
	program, err := exec.LookPath("dvdcli")
	if err != nil {
		return nil, errors.New("the program dvdcli, which controls Docker volume plugins, is not in the agent's PATH")
	}
	d := &dockerVolumes{program: program, own: o.OwnDockerVolumes}
	d.hostVolumes, err = newHostVolumes(filepath.Join(runtimeDir, "docker-volumes.json"), log, func(ctx context.Context, volume dockerVolume) error {
		_, err := d.run(ctx, "unmount", volume)
		return err
	})
	return d, err
}

// Missing implements container.Dependent.
func (d *dockerVolumes) Missing() []*trouble.Trouble {
	if _, err := exec.LookPath(d.program); err == nil {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "plugin_missing", Next: "ls " + text.ShellLine(d.program), OnHost: true,
		Text: "tasks with Docker volumes fail on that host: the program " + d.program + " is missing",
	}}
}

func (*dockerVolumes) Name() string { return "docker/volume" }

// Shape implements container.Shaper.
func (d *dockerVolumes) Shape(ctx context.Context, launch *container.Launch) error {
	return mountVolumes(launch, mesos.Volume_Source_DOCKER_VOLUME, func(volume *mesos.Volume, target string) (shim.Mount, error) {
		source, err := d.mount(ctx, container.Key(launch.Order.GetContainerId()), volume.GetSource().GetDockerVolume())
		if spec := launch.Spec; err == nil && d.own && spec.SwitchUser {
			err = os.Lchown(source, int(spec.UID), int(spec.GID))
		}
		return container.Bind(source, target, volume.GetMode() == mesos.Volume_RO), err
	})
}

// mount mounts the volume for a container and returns its path on the host.
func (d *dockerVolumes) mount(ctx context.Context, key string, wanted *mesos.Volume_Source_DockerVolume) (string, error) {
	volume := dockerVolume{wanted.GetDriver(), wanted.GetName()}
	if volume.Driver == "" {
		return "", fmt.Errorf("docker_volume '%s' names no driver", volume.Name)
	}
	defer d.lock(volume)()
	if _, err := d.hold(key, volume); err != nil {
		return "", err
	}
	var options []string
	for _, option := range wanted.GetDriverOptions().GetParameter() {
		options = append(options, "--volumeopts="+option.GetKey()+"="+option.GetValue())
	}
	source, err := d.run(ctx, "mount", volume, options...)
	if failure, ok := errors.AsType[*exec.ExitError](err); ok && failure.Exited() {
		// The volume isn't mounted, so unmounting it would fail forever. After a timeout, this is unknown.
		return "", errors.Join(err, d.update(func() { d.remove(key, volume) }))
	}
	if err == nil && !filepath.IsAbs(source) {
		err = fmt.Errorf("dvdcli mount printed '%s' instead of an absolute path", source)
	}
	return source, err
}

// run calls dvdcli with the subcommand what, mount or unmount, and returns its output.
func (d *dockerVolumes) run(ctx context.Context, what string, volume dockerVolume, options ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, d.program, append([]string{what, "--volumedriver=" + volume.Driver, "--volumename=" + volume.Name}, options...)...)
	command.WaitDelay = time.Second // Processes started by dvdcli can keep its output open.
	var complaint bytes.Buffer
	command.Stderr = &complaint
	said, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("dvdcli %s of '%s' by the driver '%s': %w: %s", what, volume.Name, volume.Driver, err, strings.TrimSpace(complaint.String()))
	}
	return strings.TrimSpace(string(said)), nil
}
