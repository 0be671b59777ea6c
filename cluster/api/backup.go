package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
)

// backup handles GET /registry/backup, which Mesos doesn't have. It returns the current registry as a file for `troupe restore`.
func (m *Master) backup(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	whole, err := m.copyState(r.Context())
	if err != nil {
		web.Unavailable(err.Error()).Send(w)
		return
	}
	var file bytes.Buffer
	if err := whole.Write(&file); err != nil {
		web.Unavailable("failed to write the backup: " + err.Error()).Send(w)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	web.SendFile(w, &file, int64(file.Len()))
}

// copyState returns the masters' whole state. It asks the registrar, because the view contains only a part.
func (m *Master) copyState(ctx context.Context) (statestore.Backup, error) {
	copied, err := askRegistrar[*local.RegistryCopied](ctx, m, &local.CopyRegistry{})
	if err != nil {
		return statestore.Backup{}, err
	}
	frameworks, err := m.frameworkData(ctx)
	if err != nil {
		return statestore.Backup{}, fmt.Errorf("failed to read the stored data of frameworks: %w", err)
	}
	return statestore.Backup{Entries: copied.GetEntries(), Frameworks: frameworks, Header: &local.BackupHeader{
		Build: m.config.Build.Version + " " + m.config.Build.GitSHA, Node: m.config.Actor.Address, MadeNanos: m.config.Now().UnixNano(),
	}}, nil
}

// frameworkData returns the data that frameworks have stored in the masters' quorum. A backup doesn't record which instance of a
// framework leads.
func (m *Master) frameworkData(ctx context.Context) (stored []*local.FrameworkData, err error) {
	if m.config.Quorum == nil {
		return nil, nil
	}
	answer, err := m.config.Quorum(ctx, &local.CopyFrameworkData{})
	if err != nil {
		return nil, err
	}
	copied, _ := answer.(*local.FrameworkDataCopied)
	if copied.GetError() != "" {
		return nil, errors.New(copied.GetError())
	}
	for _, one := range copied.GetFrameworks() {
		if len(one.Entries) > 0 {
			stored = append(stored, &local.FrameworkData{Framework: one.Framework, Principal: one.Principal, Entries: one.Entries})
		}
	}
	return stored, nil
}

// revocations handles access.RevocationsPath, which Mesos doesn't have. It needs no leader, because a restore may have none.
func (m *Master) revocations(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet, http.MethodPost) {
		return
	}
	check := m.onlyServices
	if r.Method != http.MethodPost && adminOfRoot(r) == nil {
		check = adminOfRoot
	}
	if !m.authenticated(check)(w, r) {
		return
	}
	if m.config.Access == nil || m.config.Access.Grants == nil {
		web.NotFound().Send(w)
		return
	}
	if r.Method != http.MethodPost {
		web.Value(w, http.StatusOK, m.config.Access.Grants.Revocations())
		return
	}
	const largest = 32 << 20
	var others []access.Revocation
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, largest)).Decode(&others); err != nil {
		web.BadRequest("Invalid request: %v", err).Send(w)
		return
	}
	m.config.Access.Grants.AddRevocations(r.Context(), others)
	web.Value(w, http.StatusOK, struct{}{})
}
