// Package registrycache keeps a copy of a part of the registry, such as the secrets or the grants, for one term of a master.
// All changes of that part must pass through its cache, so the copy is always current.
//
//	cache.Lock()
//	defer cache.Unlock()
//	table, err := cache.Load(func() (*table, error) { … registrycache.Ask … })
//	err = cache.Write(ctx, registrar, operation)
package registrycache

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// Registrar sends a message to the registrar, and returns its response. It must fail after the term of the cache has ended,
// so that a slow request doesn't write behind the cache of a later term.
type Registrar = func(context.Context, proto.Message) (proto.Message, error)

// writeTimeout is longer than the time in which the registrar stores a change or fails.
const writeTimeout = 2 * time.Minute

// Cache contains the copy. The zero value is empty. Load, Write and Set require the lock.
type Cache[T any] struct {
	sync.Mutex
	current atomic.Pointer[T]
}

// Peek returns the copy without waiting; nil if it must be read.
func (c *Cache[T]) Peek() *T { return c.current.Load() }

// Set replaces the copy after a successful Write.
func (c *Cache[T]) Set(next *T) { c.current.Store(next) }

// Load returns the copy. It calls read if there is none.
func (c *Cache[T]) Load(read func() (*T, error)) (*T, error) {
	if current := c.Peek(); current != nil {
		return current, nil
	}
	current, err := read()
	c.Set(current)
	return current, err
}

// Write stores a change, and waits for the result even if the client disconnects. After an error, the change may or may
// not be in effect, so the next Load reads the registry again.
func (c *Cache[T]) Write(ctx context.Context, registrar Registrar, operation *local.ApplyRegistryOperation) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	_, err := Ask[*local.RegistryOperationApplied](ctx, registrar, operation)
	if err != nil {
		c.Set(nil)
	}
	return err
}

// Ask returns the registrar's response to a request, or the error in it.
func Ask[Response interface{ GetError() string }](ctx context.Context, registrar Registrar, request proto.Message) (Response, error) {
	answer, err := registrar(ctx, request)
	response, expected := answer.(Response)
	switch {
	case err != nil:
	case !expected:
		err = fmt.Errorf("unexpected response %T", answer)
	case response.GetError() != "":
		err = errors.New(response.GetError())
	}
	return response, err
}
