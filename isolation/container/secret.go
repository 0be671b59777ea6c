package container

import (
	"context"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// SecretContext returns the context in which secrets are resolved for commands in a container.
func (c *Containerizer) SecretContext(ctx context.Context, id *mesos.ContainerID) context.Context {
	ct, err := c.find(id)
	if err != nil {
		return ctx
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return ct.secrets.Context(ctx, ct.order)
}
