package volumes

import (
	"context"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/units"
)

// ListedVolume is a volume with the facts that the leading master adds, as far as they are known.
type ListedVolume struct {
	marathonapi.Volume
	UsedBytes      *int64 `json:"usedBytes,omitempty"`
	LastSnapshotAt string `json:"lastSnapshotAt,omitempty"`
}

// WithUsage adds the used sizes and the times of the last snapshots. Without a leading master that has them, they stay unknown.
func WithUsage(ctx context.Context, marathon marathonapi.Client, found []marathonapi.Volume) []ListedVolume {
	volumes := make([]ListedVolume, len(found))
	for i, v := range found {
		volumes[i].Volume = v
	}
	if len(volumes) == 0 {
		return volumes
	}
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	status := &snapshots.Status{}
	if leader, err := marathon.Leader(ctx); err != nil || leader.Get(ctx, snapshots.Path+"?sizes=true", status) != nil {
		return volumes
	}
	latest := map[string]string{} // by persistence ID
	for _, one := range status.Snapshots {
		latest[one.PersistenceId] = time.Unix(one.Time, 0).UTC().Format(time.RFC3339)
	}
	for i, v := range volumes {
		if size := ordered.First(status.Sizes, func(s *snapshots.VolumeSize) bool {
			return s.AgentId == v.AgentID && s.PersistenceId == v.PersistenceID
		}); size != nil {
			volumes[i].UsedBytes = &size.Bytes
		}
		if v.PersistenceID != "" {
			volumes[i].LastSnapshotAt = latest[v.PersistenceID]
		}
	}
	return volumes
}

// UsedSize formats the space that the volume uses.
func (v ListedVolume) UsedSize() string {
	if v.UsedBytes == nil {
		return "-"
	}
	return units.FormatSize(*v.UsedBytes)
}

// SnapshotAge formats the age of the volume's last snapshot.
func (v ListedVolume) SnapshotAge() string {
	at, err := time.Parse(time.RFC3339, v.LastSnapshotAt)
	if err != nil {
		return "-"
	}
	return cli.Age(float64(at.Unix()))
}
