package docker

import (
	"context"

	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/internal/stdin"
)

// attachInput connects to the standard input of a created container, if its order requests a pipe.
func (ct *dockerContainer) attachInput() error {
	if !stdin.IsPiped(ct.order) {
		return nil
	}
	return ct.containerizer.call(ct.ctx, "attach to the input of a container", func(ctx context.Context, api *client.Client) error {
		stream, err := api.ContainerAttach(ctx, ct.name(), client.ContainerAttachOptions{Stream: true, Stdin: true})
		if err != nil {
			return err
		}
		ct.pipedInput.Store(&container.Input{Writer: stream.Conn, End: stream.CloseWrite})
		go func() {
			<-ct.gone
			stream.Close()
		}()
		return nil
	})
}
