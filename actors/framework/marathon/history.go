package marathon

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// After the change of a limited user, the oldest versions are removed until the rest is within these sizes. Small definitions reach
// rememberedVersions first.
const (
	maxAppHistory   = 4 << 20
	maxGroupHistory = 32 << 20 // of a top-level group, with its deleted apps
)

// trimHistories removes old versions after the changes of a limited user.
func (m *Marathon) trimHistories(changes []definition.Change) {
	if !m.isLimited() {
		return
	}
	var shares []rights.Share
	for _, c := range changes {
		a := m.apps.Get(c.ID)
		if a == nil || c.Unchanged() {
			continue
		}
		m.trim(maxAppHistory, a.record)
		for _, share := range m.rights().Shares(rights.Deployer, appid.Parent(c.ID)) {
			if !slices.Contains(shares, share) {
				shares = append(shares, share)
			}
		}
	}
	for _, share := range shares {
		m.trim(share.Limit(maxGroupHistory), m.histories(share.Group)...)
	}
}

// trim removes the oldest versions of apps that aren't needed, until all versions have at most this size.
func (m *Marathon) trim(limit int, records ...*pb.AppRecord) {
	excess := -limit
	for _, record := range records {
		for _, size := range m.versionSizes(record) {
			excess += size
		}
	}
	if excess <= 0 {
		return
	}
	type candidate struct {
		record  *pb.AppRecord
		version string
		size    int
	}
	var candidates []candidate
	for _, record := range records {
		needed := neededVersions(record, m.apps.Get(record.GetId()))
		for n, size := range m.versionSizes(record) {
			if version := record.Versions[n].GetVersion(); !slices.Contains(needed, version) {
				candidates = append(candidates, candidate{record, version, size})
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return strings.Compare(a.version, b.version) })
	for _, oldest := range candidates {
		if excess <= 0 {
			break
		}
		excess -= oldest.size
		m.removeVersion(oldest.record, oldest.version)
	}
}

// neededVersions returns the latest version, the stable one, those of the slots, and one for each configuration of the instances.
// a is nil for a deleted app.
func neededVersions(record *pb.AppRecord, a *app) []string {
	needed := append(rollout.Versions(record.Rollout), record.GetRunning())
	if n := len(record.Versions); n > 0 {
		needed = append(needed, record.Versions[n-1].GetVersion())
	}
	if a != nil {
		for _, made := range a.oldestOrigins() {
			needed = append(needed, made.version)
		}
	}
	return needed
}

// oldestOrigins returns the origin with the oldest version for each configuration of the instances. The later versions of a
// configuration result from scaling, and describe the same tasks.
func (a *app) oldestOrigins() (oldest []*origin) {
	for _, i := range a.instances {
		at := slices.IndexFunc(oldest, func(made *origin) bool { return made.configuration == i.made.configuration })
		if at < 0 {
			oldest = append(oldest, i.made)
		} else if i.made.version < oldest[at].version {
			oldest[at] = i.made
		}
	}
	return oldest
}

// removeVersion removes a version that isn't needed. Its instances get the oldest version of their configuration.
func (m *Marathon) removeVersion(record *pb.AppRecord, version string) {
	if a := m.apps.Get(record.GetId()); a != nil {
		oldest := a.oldestOrigins()
		for _, i := range a.instances {
			if i.made.version == version {
				made := *i.made
				made.version = oldest[slices.IndexFunc(oldest, func(other *origin) bool { return other.configuration == made.configuration })].version
				i.made = &made
				m.keepInstance(i)
			}
		}
	}
	dropVersion(record, version)
	m.keepRecord(record)
}

// dropVersion removes a version from a record, and notes the gap, so that no group is rolled back into it.
func dropVersion(record *pb.AppRecord, version string) {
	if next := slices.IndexFunc(record.Versions, func(definition *pb.App) bool { return definition.GetVersion() > version }); next >= 0 {
		record.CompleteSince = new(max(record.GetCompleteSince(), record.Versions[next].GetVersion()))
	}
	record.Versions = slices.DeleteFunc(record.Versions, func(definition *pb.App) bool { return definition.GetVersion() == version })
}

// neededSize returns the size of the versions that can't be removed; 0 if the app is nil.
func (m *Marathon) neededSize(a *app) (sum int) {
	if a == nil {
		return 0
	}
	needed := neededVersions(a.record, a)
	for n, size := range m.versionSizes(a.record) {
		if slices.Contains(needed, a.record.Versions[n].GetVersion()) {
			sum += size
		}
	}
	return sum
}

// versionSizes returns the size of each version. The result is cached until the record is stored again.
func (m *Marathon) versionSizes(record *pb.AppRecord) []int {
	sizes, cached := m.sizes[record.GetId()]
	if cached {
		return sizes
	}
	for _, definition := range record.Versions {
		sizes = append(sizes, confine.Size(definition))
	}
	if m.sizes == nil {
		m.sizes = map[string][]int{}
	}
	m.sizes[record.GetId()] = sizes
	return sizes
}
