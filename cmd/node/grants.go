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

// rememberGrants keeps the record of a master in a directory. One that can't be read counts as a record of grants.
func rememberGrants(grants *access.Grants, workDir string, log zerolog.Logger) {
	path := filepath.Join(workDir, access.RecordFile)
	var saved *bool
	if record, err := access.ReadRecord(workDir); !errors.Is(err, fs.ErrNotExist) {
		saved = new(err != nil || record.Enforced)
		grants.AddLimited(record.Limited)
		grants.AddRevocations(context.Background(), record.Revocations)
	}
	warnings := log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Hour})
	grants.Remember(saved, func(enforced bool) error {
		content, _ := json.Marshal(grants.Record(enforced)) // All its values can be encoded.
		err := durable.File{Path: path, Mode: 0o600, FolderMode: 0o700}.Write(content)
		if err != nil {
			warnings.Warn().Err(err).Msg("failed to record the limited credentials and the revocations")
		}
		return err
	})
}

// followGrants lets this master ask the leader for the grants of its clients while it is a standby, and remember whether
// there are any.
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

// unprotected finds daemons at which grants can be bypassed, and grants that were lost. It also keeps the record current.
func (f *front) unprotected(ctx context.Context) []*trouble.Trouble {
	if f.grants().AreLost(ctx) {
		return []*trouble.Trouble{{
			Kind: "grants_lost", Next: "troupe restore --help",
			Text: "the masters' state lacks the grants that this cluster has had, so only hosts and services have permissions. Restore a backup with the grants, " +
				"or make them again with `troupe access grant`; after the first one, each credential that never had a grant has all permissions",
		}}
	}
	handler := f.current.Load()
	if handler == nil {
		return nil
	}
	found := handler.Unprotected(ctx)
	if err := f.grants().SynchronizeLimited(ctx); err != nil { // This is usual during a failover or an upgrade.
		f.options.Log.Debug().Err(err).Msg("failed to synchronize the record of grants; retrying")
	}
	return found
}
