package secret

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// ErrUnavailable means that the masters can't provide a secret now, for a reason that has nothing to do with the task.
var ErrUnavailable = errors.New("the masters can't provide it now")

// Masters returns the value of a stored secret for the container with this order.
type Masters func(ctx context.Context, order *local.LaunchContainer, name string) ([]byte, error)

// WithMasters returns a resolver that asks own, which can be nil, and then the masters. It needs a context from
// Container.Context for that.
func WithMasters(own Resolver, masters Masters) Resolver { return chain{own, masters} }

type chain struct {
	own     Resolver
	masters Masters
}

func (c chain) Resolve(ctx context.Context, reference *mesos.Secret_Reference) ([]byte, error) {
	user, known := ctx.Value(userKey{}).(user)
	if !known || reference.GetKey() != "" { // Stored secrets have no keys.
		return resolve(ctx, c.own, reference)
	}
	if value, found := user.values.Load(reference.GetName()); found {
		return value.([]byte), nil
	}
	var ownErr error
	if c.own != nil {
		var value []byte
		if value, ownErr = c.own.Resolve(ctx, reference); ownErr == nil {
			return value, nil
		}
	}
	value, err := c.masters(ctx, user.order, reference.GetName())
	switch {
	case err == nil:
		user.values.Store(reference.GetName(), value)
	case ownErr != nil:
		err = fmt.Errorf("%w; %w", ownErr, err)
	}
	return value, err
}

// Container keeps the values that a container got from the masters, in memory. Its command checks therefore see the same
// values as its processes, and need no master. The zero value is ready to use.
type Container struct{ values sync.Map }

// user is the container for which secrets are resolved.
type user struct {
	*Container
	order *local.LaunchContainer
}

type userKey struct{}

// Context returns the context in which secrets are resolved for the container, which was launched with this order.
func (c *Container) Context(ctx context.Context, order *local.LaunchContainer) context.Context {
	return context.WithValue(ctx, userKey{}, user{c, order})
}
