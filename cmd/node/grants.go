package node

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/trouble"
)

// grants returns nil if this master has no guard.
func (f *front) grants() *access.Grants {
	if guard := f.options.Access; guard != nil {
		return guard.Grants
	}
	return nil
}

// rememberGrants keeps the record of a master in a directory.
func rememberGrants(grants *access.Grants, workDir string, log zerolog.Logger) {
	path := filepath.Join(workDir, access.RecordFile)
	stored, err := access.ReadRecord(workDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn().Err(err).Msg("failed to read the record of revocations")
	}
	warnings := log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Hour})
	grants.Remember(stored, func(record access.Record) error {
		content, _ := json.Marshal(record) // All its values can be encoded.
		err := durable.File{Path: path, Mode: 0o600, FolderMode: 0o700}.Write(content)
		if err != nil {
			warnings.Warn().Err(err).Msg("failed to record the revocations")
		}
		return err
	})
}

// followGrants lets this master ask the leader for the grants of its clients while it is a standby, and record revocations.
func (f *front) followGrants() {
	if grants := f.grants(); grants != nil {
		if f.options.WorkDir != "" && f.options.Access.IsClosed() {
			rememberGrants(grants, f.options.WorkDir, f.options.Log)
		}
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
	store := &access.Store{Ask: t.askRegistrar}
	f.grants().Lead(store)
	t.closers = append(t.closers, func() error { f.grants().Lead(nil); return nil })
	return store
}

// unprotected finds daemons at which grants can be bypassed. It also keeps the record current.
func (f *front) unprotected(ctx context.Context) []*trouble.Trouble {
	handler := f.current.Load()
	if handler == nil {
		return nil
	}
	found := handler.Unprotected(ctx)
	if err := f.grants().SynchronizeRevocations(ctx); err != nil { // This is usual during a failover or an upgrade.
		f.options.Log.Debug().Err(err).Msg("failed to synchronize the record of revocations; retrying")
	}
	return found
}
