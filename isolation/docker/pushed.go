package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	imagetypes "github.com/moby/moby/api/types/image"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/secrets"
)

// The engine can't reach the images of the masters, so the agent loads them. A loaded image has no digest in the engine, and
// gets the tag sha256-HEX instead.

func hasPushedImage(order *local.LaunchContainer) bool {
	return images.IsPushed(order.GetContainer().GetDocker().GetImage())
}

// pushedName returns the name of a container's image, if it may use it.
func pushedName(order *local.LaunchContainer) (images.Name, error) {
	return usableName(order, order.GetContainer().GetDocker().GetImage())
}

// usableName parses the name of a pushed image, if a container may use it.
func usableName(order *local.LaunchContainer, image string) (images.Name, error) {
	if err := images.CheckUse(image, secrets.GroupOf(order.GetLabels())); err != nil && secrets.IsConfined(order.GetLabels()) {
		return images.Name{}, err
	}
	return images.Parse(image)
}

// imageInEngine returns the name under which the engine has the container's image after the pull.
func (ct *dockerContainer) imageInEngine() string {
	image := ct.order.GetContainer().GetDocker().GetImage()
	if !images.IsPushed(image) {
		return image
	}
	name, _ := images.Parse(image) // The pull has checked it.
	return images.Name{Repository: name.Repository, Tag: strings.Replace(ct.digest, ":", "-", 1)}.String()
}

// pullPushed ensures that the engine has a pushed image. It asks the masters for a tag every time.
func (ct *dockerContainer) pullPushed() error {
	c := ct.containerizer
	name, err := pushedName(ct.order)
	if err == nil && name.Digest == "" {
		name.Digest, err = c.masters.Digest(ct.ctx, name)
	}
	if err != nil {
		return fmt.Errorf("image '%s': %w", ct.order.GetContainer().GetDocker().GetImage(), err)
	}
	ct.digest = name.Digest
	if _, err := ct.inspectImage(); !errdefs.IsNotFound(err) {
		return err
	}
	turn, _ := c.loading.LoadOrStore(name.Repository, make(chan struct{}, 1))
	select {
	case turn.(chan struct{}) <- struct{}{}:
		defer func() { <-turn.(chan struct{}) }()
	case <-ct.ctx.Done():
		return context.Cause(ct.ctx)
	}
	if _, err := ct.inspectImage(); !errdefs.IsNotFound(err) { // Another container has loaded it meanwhile.
		return err
	}
	return ct.reportPull(func() error {
		present := ct.latestLayers(name.Repository)
		err := ct.load(name, present)
		if errors.Is(err, errNotLoaded) && len(present) > 0 { // An engine with the store of containerd needs all layers.
			err = ct.load(name, nil)
		}
		return err
	})
}

// latestLayers returns those of the engine's newest image of a repository; none if that fails.
func (ct *dockerContainer) latestLayers(repository string) (layers []string) {
	_ = ct.callWithRetry("list images", func(ctx context.Context, api *client.Client) error {
		found, err := api.ImageList(ctx, client.ImageListOptions{Filters: client.Filters{}.Add("reference", images.Name{Repository: repository}.String())})
		if err != nil || len(found.Items) == 0 {
			return err
		}
		newest, err := api.ImageInspect(ctx, slices.MaxFunc(found.Items, func(a, b imagetypes.Summary) int { return cmp.Compare(a.Created, b.Created) }).ID)
		layers = newest.RootFS.Layers
		return err
	})
	return layers
}

var errNotLoaded = errors.New("load it into the Docker engine")

// loadTimeout ends the load of an engine that hangs. The downloads have their own limits.
const loadTimeout = time.Hour

// load sends an image to the engine, except for the lowest layers that it has.
func (ct *dockerContainer) load(name images.Name, present []string) error {
	ctx, cancel := context.WithTimeout(ct.ctx, loadTimeout)
	defer cancel()
	archive, writer := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := ct.containerizer.masters.WriteArchive(ctx, writer, name, ct.imageInEngine(), present)
		written <- err
		writer.CloseWithError(err)
	}()
	loadErr := ct.containerizer.engine.do(ctx, func(ctx context.Context, api *client.Client) error {
		response, err := api.ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
		if err != nil {
			return err
		}
		defer response.Close()
		return firstError(response)
	})
	archive.Close()
	if err := <-written; err != nil && !errors.Is(err, io.ErrClosedPipe) {
		return err
	}
	if loadErr != nil {
		return fmt.Errorf("%w: %w", errNotLoaded, loadErr)
	}
	return nil
}

// firstError reads the progress messages of the engine.
func firstError(messages io.Reader) error {
	for decoder := json.NewDecoder(messages); ; {
		var message struct{ ErrorDetail *struct{ Message string } }
		switch err := decoder.Decode(&message); {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case message.ErrorDetail != nil:
			return errors.New(message.ErrorDetail.Message)
		}
	}
}

// pushedVolumes is ImageVolumes for a pushed image.
func (c *Containerizer) pushedVolumes(ctx context.Context, order *local.LaunchContainer) (*namedvolume.ImagePaths, error) {
	name, err := pushedName(order)
	if err != nil {
		return nil, err
	}
	image, err := c.masters.Find(ctx, name)
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	return namedvolume.PathsOfImage(config.Config.Volumes, config.Config.Env).WithPorts(config.Config.ExposedPorts), nil
}
