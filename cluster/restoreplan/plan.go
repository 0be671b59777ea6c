// Package restoreplan finds what must match the files of a restored snapshot: the other volumes of its apps, and their secrets.
// Masters use it for the web UI. Commands call it themselves, because they also restore without a cluster.
//
//	apps := restoreplan.Define(listed)
//	plan := apps.Plan(status.Snapshots, chosen)
//	warning := apps.ChangedSecrets([]string{chosen.Volume}, chosen.Time, restoreplan.ChangeTimes(stored))
package restoreplan

import (
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// App contains the fields of an entry in Marathon's /v2/apps that concern a restore.
type App struct {
	ID           string
	TasksRunning int
	Members      *int32
	Secrets      map[string]*marathon.SecretSource
	Container    struct {
		Docker  struct{ PullConfig *marathon.PullConfig }
		Volumes []struct {
			Persistent struct {
				Name   *string
				Backup *marathon.VolumeBackup
			}
		}
	}
}

// Define returns the definitions of listed apps.
func Define(listed []App) Definitions {
	all := Definitions{}
	for _, app := range listed {
		container := &marathon.Container{Docker: &marathon.Docker{PullConfig: app.Container.Docker.PullConfig}}
		for _, v := range app.Container.Volumes {
			container.Volumes = append(container.Volumes, &marathon.Volume{Persistent: &marathon.PersistentVolume{Name: v.Persistent.Name, Backup: v.Persistent.Backup}})
		}
		all[app.ID] = &marathon.App{Members: app.Members, Secrets: app.Secrets, Container: container}
	}
	return all
}

// ChangeTimes returns the time of each secret's last change, for ChangedSecrets.
func ChangeTimes(stored []*local.SecretInfo) map[string]int64 {
	changed := map[string]int64{}
	for _, secret := range stored {
		changed[secret.Name] = int64(secret.Changed)
	}
	return changed
}

// Plan lists the other volumes that must be restored to the moment of a snapshot.
type Plan struct {
	// Companions contains the names of these volumes.
	Companions []string `json:"companions,omitempty"`
	// Found contains the companions' snapshots of that moment. Missing names the companions without such a snapshot.
	Found   []*snapshots.Snapshot `json:"-"`
	Missing []string              `json:"missing,omitempty"`
}

// Plan returns the plan for restoring a snapshot to its own volume. list contains all snapshots.
func (d Definitions) Plan(list []*snapshots.Snapshot, one *snapshots.Snapshot) Plan {
	plan := Plan{Companions: d.Companions(one.Volume)}
	if len(d.Users(one.Volume)) == 0 { // Its apps were deleted, and may be applied again after the restore.
		plan.Companions = slices.DeleteFunc(slices.Clone(one.Together), func(other string) bool { return other == one.Volume || len(d.Users(other)) > 0 })
	}
	plan.Found, plan.Missing = AtMomentOf(list, one, plan.Companions)
	return plan
}
