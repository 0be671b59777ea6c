package node

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/trouble"
)

// grants returns nil if this master has no guard.
func (f *front) grants() *access.Grants {
	if guard := f.options.guard(); guard != nil {
		return guard.Grants
	}
	return nil
}

// grantsFile is the file in a master's work directory that contains a grantsRecord.
const grantsFile = "grants.json"

// grantsRecord is what a master knows about the grants before it has reached a leader.
type grantsRecord struct {
	Format int `json:"format"`
	// Enforced means that the cluster has had a grant.
	Enforced bool `json:"enforced"`
	// Limited contains the credentials that have had a grant.
	Limited []string `json:"limited,omitempty"`
}

const grantsFormat = 1

// rememberGrants keeps the record of a master in a directory. One that can't be read counts as a record of grants.
func rememberGrants(grants *access.Grants, workDir string, log zerolog.Logger) {
	path := filepath.Join(workDir, grantsFile)
	var saved *bool
	if content, err := os.ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
		var record grantsRecord
		saved = new(json.Unmarshal(content, &record) != nil || record.Format != grantsFormat || record.Enforced)
		grants.AddLimited(record.Limited)
	}
	warnings := log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Hour})
	grants.Remember(saved, func(enforced bool) error {
		content, _ := json.Marshal(grantsRecord{grantsFormat, enforced, grants.Limited()}) // All its values can be encoded.
		err := durable.File{Path: path, Mode: 0o600, FolderMode: 0o700}.Write(content)
		if err != nil {
			warnings.Warn().Err(err).Msg("failed to record who is limited by grants")
		}
		return err
	})
}

// followGrants lets this master ask the leader for the grants of its clients while it is a standby, and remember whether
// there are any.
func (f *front) followGrants() {
	if grants := f.grants(); grants != nil {
		if f.options.WorkDir != "" && f.options.guard().IsClosed() {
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
		f.options.Log.Debug().Err(err).Msg("failed to synchronize the limited credentials; retrying")
	}
	return found
}
