package volumes

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Hosted is a persistent volume on an agent.
type Hosted struct {
	Name, PersistenceID string
	// listed is its entry in `troupe volume list`; zero if it has none.
	listed listedVolume
}

// IsOnlyCopy reports whether no other volume has taken its place. A snapshot doesn't count, because it lacks the later writes.
func (v Hosted) IsOnlyCopy() bool {
	return !v.listed.IsKept() && !slices.Contains([]string{"deleting", "restoring"}, v.listed.State)
}

// IsMovable reports whether it is the current generation of a named volume.
func (v Hosted) IsMovable() bool { return v.listed.ID != "" && v.listed.IsCurrent() }

// WithOthers adds the volumes in an agent's resources that the list lacks, such as those of other frameworks.
func WithOthers(known []Hosted, resources []*mesos.Resource) []Hosted {
	for _, resource := range resources {
		id := resource.GetDisk().GetPersistence().GetId()
		if id != "" && !slices.ContainsFunc(known, func(v Hosted) bool { return v.PersistenceID == id }) {
			known = append(known, Hosted{Name: id, PersistenceID: id})
		}
	}
	return known
}

func (v Hosted) String() string {
	switch name := cli.Printable(v.Name); {
	case !v.IsOnlyCopy():
		return name + " (" + cli.Printable(v.listed.State) + ")"
	case v.listed.LastSnapshotAt != "":
		return name + " (the only copy; age of its last snapshot: " + v.listed.snapshotAge() + ")"
	default:
		return name + " (the only copy)"
	}
}

// ByAgent returns the named volumes and the volumes of apps that Marathon knows, also those on lost hosts.
func ByAgent(ctx context.Context, m apps.Marathons, leader cli.Endpoint) (map[string][]Hosted, error) {
	marathon, err := apps.Reach(ctx, m, leader)
	if err != nil {
		return nil, err
	}
	named, err := marathon.Volumes(ctx)
	if err != nil && !cli.IsNotFound(err) { // Other implementations have no named volumes.
		return nil, err
	}
	volumes := map[string][]Hosted{}
	for _, v := range withUsage(ctx, marathon, named) {
		if v.PersistenceID != "" { // Otherwise it isn't created yet.
			volumes[v.AgentID] = append(volumes[v.AgentID], Hosted{v.ID, v.PersistenceID, v})
		}
	}
	tasks, err := marathon.Tasks(ctx)
	for _, task := range tasks {
		for _, v := range task.LocalVolumes {
			volumes[task.SlaveID] = append(volumes[task.SlaveID], Hosted{Name: v.ContainerPath + " of " + task.AppID, PersistenceID: v.PersistenceID})
		}
	}
	return volumes, err
}
