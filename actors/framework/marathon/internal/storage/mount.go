package storage

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
)

// AgentOf returns the agent on which the tasks of a definition must run, if it has named volumes. The ID is empty
// while they can't run anywhere: a volume is not created yet or unavailable, or the volumes are on different agents.
func (v View) AgentOf(def *pb.App) (agentID string, pinned bool) {
	if v.LaterVolume(def.GetId()) != nil {
		return "", true
	}
	for _, name := range definition.VolumeNames(def) {
		g := v.ledger.Current(name)
		if !v.ledger.Usable(g) || v.switching.Has(name) || v.strayWriter(g) != "" || pinned && g.AgentId != agentID {
			return "", true
		}
		agentID, pinned = g.AgentId, true
	}
	return agentID, pinned
}

// Obstacle returns why the named volumes of a definition keep its tasks waiting. If they don't, it returns the first of them, or nil.
func (v View) Obstacle(def *pb.App) (first *pb.VolumeRecord, problem string) {
	for _, name := range definition.VolumeNames(def) {
		switch g := v.ledger.Current(name); {
		case v.switching.Has(name), g == nil && v.ledger.Restoring(name) != nil:
			return nil, fmt.Sprintf("volume %s is being replaced by a restore; if that was interrupted, repeat `troupe volume restore`", name)
		case g == nil && len(v.ledger.Of(name)) > 0:
			return nil, fmt.Sprintf("volume %s was deleted; fill it again with `troupe volume restore %[1]s (FILE | --snapshot=latest)`, or start without data with `troupe volume create %[1]s`", name)
		case g == nil:
			return nil, fmt.Sprintf("volume %s doesn't exist; create it with `troupe volume create %[1]s`", name)
		case !v.ledger.Usable(g):
			return nil, cmp.Or(v.problemOf(g), "the master hasn't reported volume "+name+" yet"+values.IfText(v.failure != "", ": "+v.failure))
		case v.strayWriter(g) != "":
			return nil, fmt.Sprintf("volume %s is in use by the task %s, which belongs to no app and is being stopped", name, v.strayWriter(g))
		case first == nil:
			first = g
		case g.AgentId != first.AgentId:
			return nil, fmt.Sprintf("volume %s is on %s, and volume %s on %s; `troupe volume move %[3]s --host=%[2]s` unites them",
				first.Name, first.Host, g.Name, g.Host)
		}
	}
	return first, ""
}

// strayWriter returns a task on a volume whose app is unknown; empty if there is none. After a restore of an older backup, it can
// be the same database under a later name. It is killed soon.
func (v View) strayWriter(g *pb.VolumeRecord) string {
	for _, task := range v.ledger.Tasks(g) {
		if app := appid.OfInstance(task); app != "" && v.Apps.Get(app).Record == nil {
			return task
		}
	}
	return ""
}

// LaterVolume returns a volume in which an app wouldn't find what it has written with an unknown configuration; nil if there is
// none. After a restore of an older backup, the app would otherwise return to the data that it had left.
func (v View) LaterVolume(id string) *pb.VolumeRecord {
	return ordered.First(v.ledger.WrittenBy(id), func(g *pb.VolumeRecord) bool {
		a := v.Apps.Get(id)
		return a.definition() != nil && !FindsData(a.definition(), g) &&
			!slices.ContainsFunc(a.Record.Versions, func(known *pb.App) bool {
				changed := known.GetVersionInfo().GetLastConfigChangeAt()
				return changed == g.Seen.WriterVersion || changed >= max(g.Seen.WriterVersion, g.Since)
			})
	})
}

// FindsData reports whether a definition has a volume with the same paths as its last writer.
func FindsData(def *pb.App, g *pb.VolumeRecord) bool {
	layout := g.Seen.GetWriterLayout()
	return slices.Contains(definition.VolumeNames(def), g.Name) && (layout == "" || layout == layoutOf(def, g.Name))
}

// layoutOf returns a checksum of the paths at which an app writes to a volume, and of those that its variables name in it.
func layoutOf(a *pb.App, volume string) string {
	var paths []string
	for _, mount := range appdata.Mounts(a) {
		if mount.Name != volume {
			continue
		}
		paths = append(paths, mount.Path)
		for _, name := range values.SortedKeys(a.GetEnv()) {
			if at := pathIn(a, name); strings.HasPrefix(at, mount.Path+"/") {
				paths = append(paths, at)
			}
		}
	}
	slices.Sort(paths)
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(strings.Join(slices.Compact(paths), "\n"))))
}

// Mounts returns the named volumes of a definition for a task on their agent. For an instance, the agent first waits
// for the end of the app's other instances, unless the volume is shared: an instance that was given up may still run.
func (v *Volumes) Mounts(def *pb.App, instance bool) (mounts []namedvolume.Mount) {
	for _, volume := range def.GetContainer().GetVolumes() {
		if !definition.IsNamed(volume) {
			continue
		}
		g := v.ledger.Current(appid.Volume(def.GetId(), volume.Persistent.GetName()))
		mount := namedvolume.Mount{
			ID: g.GetId(), Content: definition.ContentOf(volume), Limit: g.GetDisk().GetSize(),
			Counter: g.GetSeen().GetCounter(), Period: volumes.LastPeriod(g.GetSeen()), Decision: g.GetSeen().GetDecision(),
			SingleWriter: hasSingleWriter(g, appdata.IsSingleWriter(def, volume)),
		}
		if g.GetRestored() || g.GetSeen().GetUsed() {
			mount.Content = namedvolume.FromArchive
		}
		if instance && definition.IsUnshared(volume) {
			if mount.Exclusive = def.GetId(); volume.GetMode() != "RO" {
				mount.Version, mount.Layout = def.GetVersionInfo().GetLastConfigChangeAt(), layoutOf(def, g.GetName())
			}
		} else if instance && def.GetInstances() == 1 && !def.IsComputed() {
			mount.Sole = def.GetId()
		}
		mounts = append(mounts, mount)
	}
	return mounts
}

// hasSingleWriter reports whether only one task may write to a generation, which can be nil. declared is the setting of the app that
// mounts it. The generation has the setting of its last writer, which binds all other apps, too.
func hasSingleWriter(g *pb.VolumeRecord, declared bool) bool {
	return declared || g.GetDisk().GetSingleWriter()
}

// CheckNamedVolumes rejects the volumes that a change adds to an app if they can't be used as the definition says.
// after is one of the definition.ForTasks of the change.
func (v View) CheckNamedVolumes(p *refusal.Problems, c definition.Change, after *pb.App) {
	had, names := definition.VolumeNames(c.Before), definition.VolumeNames(after)
	for n, volume := range after.GetContainer().GetVolumes() {
		if !definition.IsNamed(volume) {
			continue
		}
		at, name := fmt.Sprintf("/container/volumes(%d)/persistent", n), appid.Volume(c.ID, volume.Persistent.GetName())
		if v.Rights.Level(appid.Parent(name)) < rights.Viewer { // The message would reveal the volume's host.
			continue
		}
		g := v.ledger.Current(name)
		if g.GetAgentId() == "" || slices.Contains(had, name) {
			continue
		}
		for _, otherName := range names {
			if other := v.ledger.Current(otherName); other.GetAgentId() != "" && other.AgentId != g.AgentId {
				p.Add(at+"/name", "volume %s is on %s, and volume %s on %s; all volumes of an app must be on one host", name, g.Host, other.Name, other.Host)
				break
			}
		}
	}
}
