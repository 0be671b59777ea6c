package snapshotapi

import (
	"encoding/json"
	"net/http"
	"path"
	"slices"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// restorePlan is the response to GET /snapshots/plan.
type restorePlan struct {
	restoreplan.Plan
	// Warning is what a user must read before the restore; empty if there is nothing.
	Warning string `json:"warning"`

	snapshot *snapshots.Snapshot
}

// planRestore describes the restore of a snapshot to its own volume. It considers only the apps and secrets that the caller may view.
// The result therefore reveals nothing about other groups.
func (s *Server) planRestore(r *http.Request, id string) (*restorePlan, error) {
	who := access.Rights(r)
	one, status, err := s.findSnapshot(r, id, rights.Deployer)
	if err != nil {
		return nil, err
	}
	if one.Path != "" {
		return nil, web.Refuse(http.StatusConflict, "a host path is restored with `"+one.RestoreCommand()+"`")
	}
	if one.Volume == "" {
		return nil, web.Refuse(http.StatusConflict, "the state of the masters is restored with `troupe restore --kit`")
	}
	var defined []restoreplan.App
	managers, _ := s.volumeManagers()
	for _, name := range managers {
		var listed struct{ Apps []restoreplan.App }
		body, err := s.Services.Call(r.Context(), name, http.MethodGet, "/v2/apps", nil)
		if err == nil {
			err = json.Unmarshal(body, &listed)
		}
		if err != nil {
			return nil, web.Unavailable("the apps of the volume are unknown: " + err.Error())
		}
		defined = append(defined, listed.Apps...)
	}
	stored, err := s.Secrets.Current(r.Context())
	if err != nil {
		return nil, err
	}
	apps := restoreplan.Define(slices.DeleteFunc(defined, func(app restoreplan.App) bool { return who.Level(path.Dir(app.ID)) < rights.Viewer }))
	stored = slices.DeleteFunc(stored, func(secret *local.SecretInfo) bool { return who.Level(secrets.Owner(secret.Name)) < rights.Viewer })
	plan := &restorePlan{Plan: apps.Plan(status.Snapshots, one), snapshot: one}
	plan.Warning = apps.ChangedSecrets(append([]string{one.Volume}, plan.Companions...), one.Time, restoreplan.ChangeTimes(stored))
	return plan, nil
}
