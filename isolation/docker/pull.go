package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/cli/cli/config/types"
	"github.com/moby/moby/api/pkg/authconfig"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/client"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/internal/imageaccess"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/units"
)

// pull ensures that the engine has the image. If that doesn't fit on the disk, unused images are removed, and the pull is repeated. The
// error has a cause of package termination.
func (ct *dockerContainer) pull() error {
	c := ct.containerizer
	ct.awaitRemoval()
	err := ct.provideImage()
	for isFull(err) && c.options.Collector != nil && c.options.Collector.MakeRoom(ct.ctx, c) {
		err = ct.provideImage()
	}
	if err == nil {
		err = ct.provideContent()
	}
	if isFull(err) {
		return termination.WithCause(termination.NoSpaceForImage, err)
	}
	return termination.WithCause(termination.ImageUnavailable, err)
}

// isFull compares the text, because the engine's API has no code for a full disk.
func isFull(err error) bool {
	return err != nil && strings.Contains(err.Error(), syscall.ENOSPC.Error())
}

// provideImage also refuses an image that the host can't run, unless the task has chosen its platform.
func (ct *dockerContainer) provideImage() error {
	if err := ct.findOrPullImage(); err != nil || ct.parameter("platform") != "" {
		return err
	}
	found, err := ct.inspectImage()
	if err == nil {
		err = image.CheckArchitecture(found.Architecture)
	}
	if err != nil {
		return fmt.Errorf("pull image '%s': %w", ct.order.GetContainer().GetDocker().GetImage(), err)
	}
	return nil
}

// findOrPullImage pulls an existing image again only if the task requests it.
func (ct *dockerContainer) findOrPullImage() error {
	if hasPushedImage(ct.order) {
		return ct.pullPushed()
	}
	c, info := ct.containerizer, ct.order.GetContainer().GetDocker()
	policy := ct.parameter("pull")
	wanted, err := parsePlatform(ct.parameter("platform"))
	if err != nil {
		return fmt.Errorf("invalid value of parameter 'platform': %w", err)
	}
	if !info.GetForcePullImage() && policy != "always" {
		switch found, err := ct.inspectImage(); {
		case err != nil && !errdefs.IsNotFound(err):
			return err
		case err == nil && isFor(found, wanted):
			if _, err := ct.admit(ct.ctx, found); err != nil {
				return fmt.Errorf("image '%s': %w", info.GetImage(), err)
			}
			ct.digest = ct.digestOf(found)
			return nil
		case policy == "never":
			return fmt.Errorf("image '%s' is missing, and the parameter 'pull' is 'never'", info.GetImage())
		}
	}
	if err := ct.reportPull(func() error { return ct.pullNow(info.GetImage(), wanted) }); err != nil {
		return err
	}
	log := c.options.Log.With().Str("image", info.GetImage()).Str("container", ct.key).Logger()
	if err := ct.notePull(); err != nil {
		log.Warn().Err(err).Msg("failed to record the access to an image; confined containers need the registry to start")
	}
	if err := ct.advanceTag(); err != nil {
		log.Warn().Err(err).Msg("failed to update the stored image of a tag")
	}
	return nil
}

// reportPull calls pull, and reports it in the log, the metrics and the task's output.
func (ct *dockerContainer) reportPull(pull func() error) error {
	c, info := ct.containerizer, ct.order.GetContainer().GetDocker()
	log := c.options.Log.With().Str("image", info.GetImage()).Str("container", ct.key).Logger()
	log.Info().Msg("pulling image")
	container.WriteMessage(ct.order, fmt.Sprintf("Pulling image '%s'", info.GetImage()))
	began := time.Now()
	if err := pull(); err != nil {
		return fmt.Errorf("pull image '%s': %w", info.GetImage(), err)
	}
	duration := time.Since(began)
	stored, err := ct.inspectImage()
	if err == nil {
		err = c.ledger.Own(stored.ID)
	}
	if err != nil {
		log.Warn().Err(err).Msg("failed to record a pulled image; the agent may not remove it")
	}
	if c.options.Pulled != nil {
		c.options.Pulled(duration)
	}
	took := units.FormatDuration(duration.Round(time.Millisecond))
	log.Info().Str("took", took).Msg("pulled image")
	container.WriteMessage(ct.order, fmt.Sprintf("Pulled image '%s' in %s", info.GetImage(), took))
	return nil
}

func (ct *dockerContainer) inspectImage() (found client.ImageInspectResult, err error) {
	err = ct.callWithRetry("inspect an image", func(ctx context.Context, api *client.Client) (err error) {
		found, err = api.ImageInspect(ctx, ct.imageInEngine())
		return err
	})
	return found, err
}

// pullNow pulls the image. Its total time isn't limited, but it fails without any progress for a while.
func (ct *dockerContainer) pullNow(name string, wanted *ocispec.Platform) error {
	credentials, err := ct.credentials(name)
	if err != nil {
		return err
	}
	if err := ct.rehearse(ct.ctx, credentials); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ct.ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(requestTimeout, func() { cancel(fmt.Errorf("no progress for %v", requestTimeout)) })
	defer stalled.Stop()
	err = ct.containerizer.engine.do(ctx, func(ctx context.Context, api *client.Client) error {
		options := client.ImagePullOptions{RegistryAuth: credentials}
		if wanted != nil {
			options.Platforms = []ocispec.Platform{*wanted}
		}
		progress, err := api.ImagePull(ctx, name, options)
		if err != nil {
			return err
		}
		defer progress.Close()
		for message, failed := range progress.JSONMessages(ctx) {
			stalled.Reset(requestTimeout)
			if failed != nil {
				return failed
			}
			if message.Error != nil {
				return message.Error
			}
		}
		return nil
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if credentials == "" && isDenial(err) {
		return fmt.Errorf("%w; %s", err, imageaccess.LoginAdvice("HOST"))
	}
	return err
}

// credentials returns the credentials for the image's registry. The task's secret comes first. As in Mesos, a file that
// the task's URIs downloaded to the sandbox takes precedence over the agent's credentials. The result can be empty.
func (ct *dockerContainer) credentials(name string) (string, error) {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return "", err
	}
	if config := ct.order.GetContainer().GetMesos().GetImage().GetDocker().GetConfig(); config != nil {
		found, err := image.TaskCredentials(string(config.GetValue().GetData()), reference.Domain(named))
		if err != nil {
			return "", fmt.Errorf("the secret in pullConfig: %w", err)
		}
		return encode(found)
	}
	for _, file := range []string{".docker/config.json", ".dockercfg"} {
		content, err := ct.readSandbox(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", fmt.Errorf("%s in the sandbox: %w", file, err)
		}
		found, err := image.TaskCredentials(content, reference.Domain(named))
		if err != nil {
			return "", fmt.Errorf("%s in the sandbox: %w", file, err)
		}
		return encode(found)
	}
	return ct.agentCredentials(named)
}

func (ct *dockerContainer) agentCredentials(named reference.Named) (string, error) {
	found, err := image.AgentCredentials(ct.containerizer.options.Credentials, reference.Domain(named))
	if err != nil {
		return "", fmt.Errorf("the agent's --docker_config: %w", err)
	}
	return encode(found)
}

// readSandbox reads a file in the sandbox. It doesn't follow links out of the sandbox.
func (ct *dockerContainer) readSandbox(name string) (string, error) {
	if ct.order.GetSandbox() == "" { // The order is only for ImageVolumes.
		return "", fs.ErrNotExist
	}
	root, err := taskfiles.OpenSandbox(ct.order.GetSandbox())
	if err != nil {
		return "", err
	}
	defer root.Close()
	content, err := root.ReadFile(filepath.FromSlash(name))
	return string(content), err
}

func encode(found types.AuthConfig) (string, error) {
	if found == (types.AuthConfig{}) {
		return "", nil
	}
	return authconfig.Encode(registry.AuthConfig(found))
}

// Options of the image. The agent also needs them when it pulls the image.

// parsePlatform parses OS/ARCHITECTURE[/VARIANT]. The result is nil for an empty value.
func parsePlatform(value string) (*ocispec.Platform, error) {
	if value == "" {
		return nil, nil
	}
	parts := strings.Split(value+"/", "/")
	if len(parts) < 3 || len(parts) > 4 || parts[0] == "" || parts[1] == "" {
		return nil, errors.New("expected OS/ARCHITECTURE[/VARIANT], such as linux/arm64")
	}
	return &ocispec.Platform{OS: parts[0], Architecture: parts[1], Variant: parts[2]}, nil
}

func platform(r *request, value string) (err error) {
	r.platform, err = parsePlatform(value)
	return err
}

// isFor reports whether an image supports the platform.
func isFor(found client.ImageInspectResult, wanted *ocispec.Platform) bool {
	return wanted == nil || found.Os == wanted.OS && found.Architecture == wanted.Architecture && (wanted.Variant == "" || found.Variant == wanted.Variant)
}

func pullPolicy(_ *request, value string) error {
	switch value {
	case "always", "missing", "never":
		return nil
	}
	return errors.New("expected always, missing or never")
}
