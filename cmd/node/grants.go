package node

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/trouble"
)

// grants returns nil if this master has no guard.
func (f *front) grants() *access.Grants {
	if guard := f.options.guard(); guard != nil {
		return guard.Grants
	}
	return nil
}

// followGrants lets this master ask the leader for the grants of its clients while it is a standby.
func (f *front) followGrants() {
	if grants := f.grants(); grants != nil {
		grants.Leader.Client = f.toAgents.Client
		grants.Leader.Leader = func(context.Context) (string, error) {
			if leader := f.current.Load().OtherLeader(); leader != "" {
				return f.toAgents.Scheme + "://" + leader, nil
			}
			return "", errors.New("no other master leads")
		}
	}
}

// openGrants returns the store of a term, which this master uses until the term ends.
func (f *front) openGrants(t *term) *access.Store {
	runtime := f.node.runtime
	store := &access.Store{Ask: func(ctx context.Context, question proto.Message) (proto.Message, error) {
		return runtime.Messenger().Ask(ctx, runtime.PID(registrarName), question)
	}}
	f.grants().Lead(store)
	t.closers = append(t.closers, func() error { f.grants().Lead(nil); return nil })
	return store
}

// unprotected finds daemons at which grants can be bypassed.
func (f *front) unprotected(ctx context.Context) []*trouble.Trouble {
	if handler := f.current.Load(); handler != nil {
		return handler.Unprotected(ctx)
	}
	return nil
}
