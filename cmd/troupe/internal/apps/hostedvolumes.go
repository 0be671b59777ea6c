package apps

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
)

// HostedVolume is a persistent volume on an agent.
type HostedVolume struct {
	Name, PersistenceID string
	// listed is its entry in `troupe volume list`; zero if it has none.
	listed Volume
}

// IsOnlyCopy reports whether no other volume has taken its place. A snapshot doesn't count, because it lacks the later writes.
func (v HostedVolume) IsOnlyCopy() bool {
	return !v.listed.isKept() && !slices.Contains([]string{"deleting", "restoring"}, v.listed.State)
}

func (v HostedVolume) String() string {
	switch name := cli.Printable(v.Name); {
	case !v.IsOnlyCopy():
		return name + " (" + cli.Printable(v.listed.State) + ")"
	case v.listed.LastSnapshotAt != "":
		return name + " (the only copy; age of its last snapshot: " + v.listed.snapshotAge() + ")"
	default:
		return name + " (the only copy)"
	}
}

// VolumesByAgent returns the named volumes and the volumes of apps that Marathon knows, also those on lost hosts.
func VolumesByAgent(ctx context.Context, m Marathons, leader cli.Endpoint) (map[string][]HostedVolume, error) {
	if _, err := m.places(ctx, leader); err != nil {
		return nil, err
	}
	p := clientOf(m.service)
	listed, err := VolumesOf(ctx, m.service)
	if err != nil && !cli.IsNotFound(err) { // Other implementations have no named volumes.
		return nil, err
	}
	p.addUsage(ctx, listed)
	volumes := map[string][]HostedVolume{}
	for _, v := range listed {
		if v.PersistenceID != "" { // Otherwise it isn't created yet.
			volumes[v.AgentID] = append(volumes[v.AgentID], HostedVolume{v.ID, v.PersistenceID, v})
		}
	}
	var found struct {
		Tasks []struct {
			AppID, SlaveID string
			LocalVolumes   []struct{ ContainerPath, PersistenceID string }
		}
	}
	err = p.Get(ctx, "/v2/tasks", &found)
	for _, task := range found.Tasks {
		for _, v := range task.LocalVolumes {
			volumes[task.SlaveID] = append(volumes[task.SlaveID], HostedVolume{Name: v.ContainerPath + " of " + task.AppID, PersistenceID: v.PersistenceID})
		}
	}
	return volumes, err
}
