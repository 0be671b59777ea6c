package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The checks of Volumes:
//
//	rows      a writer starts with every acknowledged row, unless a request has given them up
//	writers   two apps never write to one copy, and two copies aren't written for long while both agents are connected
//	files     a volume with files disappears only after a request that names it, or its app if it has no name
//	restore   after a restore has deleted the current generation, no writer starts on an empty one
//	move      see volumemoves.go
//	recovery  after the faults, each app runs, if necessary because the operator has followed the advice in a problem

// settleTime is the time for which a volume must be listed as ready after a row was written, until the row counts as acknowledged.
// Nobody can tell a copy from the last seconds from the original. It also limits how long two copies may be written.
const settleTime = time.Minute

type volumeChecks struct {
	lastRow int
	// started contains the tasks that have been seen.
	started map[string]bool
	// data contains what is expected of each name.
	data map[string]*expectedData
	// existing contains the persistence IDs of the volumes with files on each host, at the last look.
	existing map[*engine.AgentHost][]string
	// deletable contains the persistence IDs and the apps that requests have deleted.
	deletable map[string]bool
	// available contains the time since which each copy has been listed as available.
	available map[place]time.Time
}

// place identifies a copy as Marathon does.
type place struct{ agent, volume string }

type expectedData struct {
	acknowledged []int
	// candidate are the rows that the current copy had when it was listed as ready at a place, and has been since.
	candidate []int
	at        place
	since     time.Time
	// forgotten means that Marathon has started from a backup since the last acknowledgment.
	forgotten bool
	// discarded means that a restore may have deleted the current generation, and that no request has chosen another one since.
	discarded bool
	// awaited means that Marathon has confirmed that deletion, and that only the restore has sent requests for the name since.
	awaited bool
	// split is the time since which two connected copies have had writers.
	split time.Time
}

func newVolumeChecks(names []string) volumeChecks {
	c := volumeChecks{
		started: map[string]bool{}, data: map[string]*expectedData{}, existing: map[*engine.AgentHost][]string{},
		deletable: map[string]bool{},
	}
	for _, name := range names {
		c.data[name] = &expectedData{}
	}
	return c
}

func (w *volumeWorkload) fail(checker, format string, args ...any) {
	w.cluster.Fail(checker, format, args...)
}

// nameOf returns the name in a persistence ID, which is that of the app for a volume without a name.
func nameOf(id string) string {
	flat, _, _ := strings.Cut(id, "#")
	return "/" + strings.ReplaceAll(flat, "_", "/")
}

// permit records what a request may lose, and returns a function that takes this back.
func (w *volumeWorkload) permit(request actors.Message) (undo func()) {
	if apps, ok := request.(*pb.ChangeApps); ok && apps.Changes[0].Kind == pb.AppChange_DELETE {
		w.deletable[apps.Changes[0].App.GetId()] = true
	}
	change, _ := request.(*pb.ChangeVolume)
	name, _, _ := strings.Cut(change.GetId(), "@")
	d, target := w.data[name], w.find(change.GetId())
	if d != nil && (!change.Online || change.Kind == pb.ChangeVolume_COMMIT) {
		d.awaited = false
	}
	for _, v := range w.listed {
		if v.Name == name && (change.Kind == pb.ChangeVolume_USE || change.Kind == pb.ChangeVolume_COMMIT && target == v) {
			w.entered[v.PersistenceId] = true
		}
	}
	discards := change.GetKind() == pb.ChangeVolume_DELETE && change.Online
	if discards {
		target = w.find(name)
	}
	if change.GetKind() == pb.ChangeVolume_DELETE {
		w.deletable[target.GetPersistenceId()] = true
	}
	if kind := change.GetKind(); d == nil || kind != pb.ChangeVolume_COMMIT && kind != pb.ChangeVolume_USE && (kind != pb.ChangeVolume_DELETE || change.Id != name) && !discards {
		return nil
	}
	before, discarded := d.acknowledged, d.discarded
	d.acknowledged, d.at, d.discarded = nil, place{}, discards
	return func() { d.acknowledged, d.discarded = before, discarded }
}

// forget records that Marathon starts from a backup.
func (w *volumeWorkload) forget() {
	for _, d := range w.data { // any order: each is independent
		d.forgotten, d.awaited, d.at = true, false, place{}
	}
	w.available = nil
}

// hostsAt returns the hosts with a copy. A clone can have the ID of its original.
func (w *volumeWorkload) hostsAt(at place) []*engine.AgentHost {
	return slices.DeleteFunc(slices.Clone(w.cluster.Agents), func(h *engine.AgentHost) bool {
		return h.Machine.AgentID() != at.agent || !h.Machine.Disk().Volumes()[at.volume].HasFiles
	})
}

// observe acknowledges rows according to a list of Marathon. interrupted means that the previous list is too old to count.
func (w *volumeWorkload) observe(listed []*pb.VolumeStatus, interrupted bool) {
	now, available := w.cluster.World.Now(), map[place]time.Time{}
	ready := map[string]place{}
	for _, v := range listed {
		at := place{v.AgentId, v.PersistenceId}
		if since, was := w.available[at]; v.Available && was && !interrupted {
			available[at] = since
		} else if v.Available {
			available[at] = now
		}
		if v.State == "ready" && v.Available {
			ready[v.Name] = at
			delete(w.unchosen, v.PersistenceId)
		}
	}
	w.available = available
	for name, d := range w.data { // any order: each is independent
		hosts := w.hostsAt(ready[name])
		switch {
		case len(hosts) != 1:
			d.at = place{}
			continue
		case interrupted || d.at != ready[name]:
		case now.Sub(d.since) < settleTime:
			continue
		case len(d.candidate) > len(d.acknowledged) && hasPrefix(d.candidate, d.acknowledged):
			d.acknowledged, d.forgotten = d.candidate, false
		}
		d.candidate, d.at, d.since = hosts[0].Machine.Disk().Volumes()[ready[name].volume].Rows, ready[name], now
	}
}

func hasPrefix(rows, prefix []int) bool {
	return len(rows) >= len(prefix) && slices.Equal(rows[:len(prefix)], prefix)
}

// isConnected reports whether Marathon has listed the copy on a host as available for some time.
func (w *volumeWorkload) isConnected(h *engine.AgentHost, volume string) bool {
	at, now := place{h.Machine.AgentID(), volume}, w.cluster.World.Now()
	since, is := w.available[at]
	return is && h.Running() && len(w.hostsAt(at)) == 1 && now.Sub(since) > 20*time.Second && now.Sub(w.listedAt) < 5*time.Second
}

// watch lets each writer append a row, and checks the disks, once a second.
func (w *volumeWorkload) watch() {
	written := map[string]int{} // connected copies by name
	for _, h := range w.cluster.Agents {
		disk, writers := h.Machine.Disk(), map[string]string{}
		for _, user := range disk.Users() {
			if w.belongsToPartner(user.Volume) {
				continue
			}
			v := disk.Volumes()[user.Volume]
			if !w.started[user.Task] {
				w.started[user.Task] = true
				w.checkRows(h, user, v.Rows)
			}
			w.checkMove(h, user, v)
			delete(w.unchosen, user.Volume)
			w.lastRow++
			v.Rows, v.LastWrite = append(v.Rows, w.lastRow), h.Now().Unix()
			disk.Volumes()[user.Volume] = v
			app, _, isApp := strings.Cut(user.Task, ".instance-")
			if other, known := writers[user.Volume]; isApp && known && other != app {
				w.fail("writers", "%s and %s both write to %s on %s", other, app, user.Volume, h.Hostname)
			} else if isApp && !known {
				if writers[user.Volume] = app; w.isConnected(h, user.Volume) {
					written[nameOf(user.Volume)]++
				}
			}
		}
		w.checkFiles(h)
	}
	for _, name := range w.names {
		if d, now := w.data[name], w.cluster.World.Now(); written[name] < 2 {
			d.split = now
		} else if now.Sub(d.split) > settleTime {
			w.fail("writers", "%s has had writers on two connected hosts for %v", name, settleTime)
		}
	}
	w.cluster.World.After(time.Second, w.watch)
}

// checkRows checks the rows with which a writer starts. After a backup was restored, only the disks know the later rows, so
// they count only if such a disk is connected. A restore that was never committed has the rows of a snapshot, which its record can't show.
func (w *volumeWorkload) checkRows(h *engine.AgentHost, user volumedisk.User, rows []int) {
	d := w.data[nameOf(user.Volume)]
	if d != nil && d.awaited && len(rows) == 0 {
		w.fail("restore", "%s starts on the empty volume %s at %s instead of waiting for the restore", user.Task, user.Volume, h.Hostname)
	}
	if d == nil || hasPrefix(rows, d.acknowledged) { // A volume without a name has no record that shows an older disk.
		return
	}
	if d.forgotten && !slices.ContainsFunc(w.cluster.Agents, func(other *engine.AgentHost) bool {
		for id, v := range other.Machine.Disk().Volumes() { // any order: only whether there is one
			if hasPrefix(v.Rows, d.acknowledged) && !w.unchosen[id] && w.isConnected(other, id) {
				return true
			}
		}
		return false
	}) {
		d.acknowledged = nil
		return
	}
	w.fail("rows", "%s starts on %s at %s with %d rows, which lack some of the %d acknowledged ones", user.Task, user.Volume, h.Hostname, len(rows), len(d.acknowledged))
}

func (w *volumeWorkload) checkFiles(h *engine.AgentHost) {
	volumes := h.Machine.Disk().Volumes()
	for _, id := range w.existing[h] {
		if !volumes[id].HasFiles && !w.deletable[id] && !w.deletable[nameOf(id)] && !w.unchosen[id] {
			w.fail("files", "%s has disappeared from %s without a request", id, h.Hostname)
		}
	}
	existing := w.existing[h][:0]
	for id, v := range volumes { // any order: the result is sorted
		if v.HasFiles && !w.belongsToPartner(id) {
			existing = append(existing, id)
		}
		if v.Origin != "" && !w.received[id] { // A failed move may delete it.
			w.received[id], w.unchosen[id] = true, !w.entered[id]
		}
	}
	slices.Sort(existing)
	w.existing[h] = existing
}

// Check checks that each group has a running app.
func (w *volumeWorkload) Check(func(time.Duration) error) error {
	running := slices.Collect(w.cluster.Tasks)
	for _, group := range w.groups {
		if !slices.ContainsFunc(running, func(task string) bool { return strings.HasPrefix(task, group[1:]+"_") }) {
			return &checks.Violation{
				Checker: "recovery", Time: w.cluster.World.Now(),
				What: fmt.Sprintf("the app of %s doesn't run after the faults; its volume is %v", group, w.find(group+"/data")),
			}
		}
	}
	return nil
}
