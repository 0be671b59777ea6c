package marathon

import (
	"cmp"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// The master reports only after changes. These are the shortest pauses between two reports: while an agent is writing a record,
// and otherwise.
const (
	hastyReports = 100 * time.Millisecond
	usualReports = time.Second
)

// hurryVolumes shortens the pauses after a change, so that tasks and commands don't wait long for its confirmation.
func (m *Marathon) hurryVolumes() {
	m.volumes.haste = 20
	m.volumes.link.Ask()
}

// volumesSynced handles the master's report, and the timer for the next one.
func (m *Marathon) volumesSynced(s *framework.Session, msg actors.Message) {
	v := &m.volumes
	blocked := !v.link.Answered(1) || len(v.Returning()) > 0
	report := v.link.Receive(s, msg)
	if report == nil {
		return
	}
	if v.failure = report.Error; v.failure != "" {
		m.resumeVolumeCalls(s, v.failure)
		return
	}
	var waiting []*pb.VolumeRecord // deletions that may have declined their offers
	for open := range v.open.Values() {
		if open.record.State == pb.VolumeRecord_DELETING && !v.IsDestroyable(open.record) {
			waiting = append(waiting, open.record)
		}
	}
	isGrowing := len(report.Hosts) > len(v.Hosts())
	v.Observe(volumeEffects{m, s}, report)
	m.followRequests(s, report.Requests)
	for _, g := range waiting {
		if v.IsDestroyable(g) {
			m.role(g.Role).more = true
		}
	}
	m.resumeVolumeCalls(s, "")
	if blocked && len(v.Returning()) == 0 { // New volumes have declined their offers.
		for open := range v.open.Values() {
			m.role(open.record.Role).more = true
		}
	}
	if v.IsAwaiting() { // A report also ends this wait when its time is over.
		v.link.Refresh()
	}
	pause := usualReports
	if v.haste > 0 && v.IsBusy() {
		v.haste, pause = v.haste-1, hastyReports
	} else if isGrowing { // Members are refused if a host is missing in the last report.
		pause = hastyReports
	}
	v.link.WatchAfter(s, min(pause, cmp.Or(m.advanceMoves(s), pause)))
}

// volumeEffects implements ledger.Scheduler for one turn.
type volumeEffects struct {
	m *Marathon
	*framework.Session
}

func (e volumeEffects) Keep(g *pb.VolumeRecord) { e.m.keepVolume(g) }

func (e volumeEffects) Forget(g *pb.VolumeRecord) {
	e.m.indexVolume(g)
	e.m.volumes.link.Refresh()
	e.m.journal.Forget(keyVolume + g.Uuid)
}

func (e volumeEffects) Announce(what string, g *pb.VolumeRecord) {
	if what == "adopted" {
		e.Log().Warn().Str("volume", g.Name).Int32("generation", g.Generation).Str("host", g.Host).Msg("found an unknown volume")
		e.m.hurryVolumes()
	}
	e.m.sendVolumeEvent(e.Session, what, g)
}

func (e volumeEffects) Evict(name string) { e.m.evictFrom(e.Session, name) }

func (e volumeEffects) Wake(name string) { e.m.wakeUsers(name) }

func (e volumeEffects) Complete(g *pb.VolumeRecord, c *wire.VolumeCopy) {
	for r := range resources.New(c.Resource).All() {
		g.Role, g.Reserved, g.Disk = r.ReservationRole(), int64(r.Scalar().Float()), &pb.PersistentVolume{Type: new(kindOfDisk(r.Disk().GetSource()))}
		if owner, _ := ownerOf(r); owner != e.FrameworkID().GetValue() {
			g.FrameworkId = owner
		}
	}
	if size := e.m.requestedSize(g.Name); size > 0 {
		g.Disk.Size = &size
	} else if g.Reserved != namedvolume.DefaultReservation || g.State == pb.VolumeRecord_ORPHANED {
		g.Disk.Size = new(g.Reserved)
	}
	g.Since = timestamp(e.Session)
}
