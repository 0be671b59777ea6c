package volumes

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/messages/consequence"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Hosted is a persistent volume on an agent.
type Hosted struct {
	Name, PersistenceID string
	// listed is the volume's entry in `troupe volume list`. It is the zero value for volumes without a name.
	listed ListedVolume
}

// IsOnlyCopy reports whether the volume may have data that exists nowhere else. A snapshot doesn't count as a copy, because it lacks the
// later writes.
func (v Hosted) IsOnlyCopy() bool {
	return !v.listed.IsKept() && !slices.Contains([]string{"deleting", "restoring"}, v.listed.State)
}

// LeftOn returns the consequence of removing the host with the only copy. The master uses the same subject.
func (v Hosted) LeftOn(host string) *consequence.Consequence {
	subject := v.PersistenceID
	if v.listed.ID != "" && v.listed.State != "orphaned" {
		subject = v.listed.Name
	}
	return consequence.New(consequence.LeaveData, subject, "the volume %v is left behind on %s", v, host)
}

// IsMovable reports whether the volume is the current generation of a named volume.
func (v Hosted) IsMovable() bool { return v.listed.ID != "" && v.listed.IsCurrent() }

// WithOthers appends the volumes in an agent's resources that known lacks, such as the volumes of other frameworks.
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
		return name + " (the only copy; age of its last snapshot: " + v.listed.SnapshotAge() + ")"
	default:
		return name + " (the only copy)"
	}
}

// ByAgent returns the volumes that Marathon knows, by the ID of their agent. These are the named volumes and the volumes of instances,
// also on lost hosts.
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
	for _, v := range WithUsage(ctx, marathon, named) {
		if v.PersistenceID != "" { // Otherwise it isn't created yet.
			volumes[v.AgentID] = append(volumes[v.AgentID], Hosted{v.ID, v.PersistenceID, v})
		}
	}
	tasks, err := marathon.Tasks(ctx)
	for _, task := range tasks {
		for _, v := range task.LocalVolumes {
			own := Hosted{Name: v.GetContainerPath() + " of " + task.GetAppId(), PersistenceID: v.GetPersistenceId()}
			volumes[task.GetSlaveId()] = append(volumes[task.GetSlaveId()], own)
		}
	}
	return volumes, err
}
