package snapshotapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// restorePlan is the response to GET /snapshots/plan.
type restorePlan struct {
	restoreplan.Plan
	// Warning is what a user must read before the restore; empty if there is nothing.
	Warning string `json:"warning"`
}

// planRestore handles GET /snapshots/plan. It considers only the apps and secrets that the caller may view, as `troupe volume restore`
// does. The response therefore reveals nothing about other groups.
func (s *Server) planRestore(w http.ResponseWriter, r *http.Request) error {
	who := access.Rights(r)
	one, status, err := s.findSnapshot(r, web.Query(r).Get("id"), rights.Deployer)
	if err != nil {
		return err
	}
	if one.Path != "" {
		return web.Refuse(http.StatusConflict, "a host path is restored with `"+one.RestoreCommand()+"`")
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
			return web.Unavailable("the apps of the volume are unknown: " + err.Error())
		}
		defined = append(defined, listed.Apps...)
	}
	stored, err := s.Secrets.Current(r.Context())
	if err != nil {
		return err
	}
	apps := restoreplan.Define(slices.DeleteFunc(defined, func(app restoreplan.App) bool { return who.Level(path.Dir(app.ID)) < rights.Viewer }))
	stored = slices.DeleteFunc(stored, func(secret *local.SecretInfo) bool { return who.Level(secrets.Owner(secret.Name)) < rights.Viewer })
	plan := restorePlan{apps.Plan(status.Snapshots, one), apps.ChangedSecrets([]string{one.Volume}, one.Time, restoreplan.ChangeTimes(stored))}
	if len(plan.Companions) > 0 { // This replaces the warning about secrets, which the command prints for the chosen volumes.
		flags := "--together or --alone"
		if len(plan.Missing) > 0 {
			flags = "--alone, because not all have a snapshot of that moment"
		}
		plan.Warning = fmt.Sprintf("its apps also use %s. Run `troupe volume restore %s --snapshot=%s` with %s", strings.Join(plan.Companions, ", "), one.Volume, one.Id, flags)
	}
	web.Value(w, http.StatusOK, plan)
	return nil
}
