package storage

import (
	"cmp"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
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

// Subscribed requests a report from a new leading master.
func (v *Volumes) Subscribed() { v.link.Subscribed() }

// Refresh requests a report even if the master knows of no change.
func (v *Volumes) Refresh() { v.link.Refresh() }

// AskForRoom requests a report with the free resources of all hosts, and returns its number.
func (v *Volumes) AskForRoom() uint64 {
	v.roomWanted = v.link.Ask()
	return v.roomWanted
}

// HasReported reports whether the master has responded to the request with this number, or to a later one.
func (v *Volumes) HasReported(request uint64) bool { return v.reported >= request }

// KnowsAll reports whether the master has reported the volumes, and waits for no agent.
func (v *Volumes) KnowsAll() bool {
	return v.reported > 0 && v.failure == "" && len(v.ledger.Returning()) == 0
}

// Sync ends a turn. If a request to the master is due, it sends the wanted volumes.
func (v View) Sync(s *framework.Session) {
	v.link.Send(s, func() *wire.SyncVolumes {
		managed := v.managedVolumes()
		managed.WithRoom = v.needsRoom() || !v.HasReported(v.roomWanted)
		return &wire.SyncVolumes{Managed: managed}
	})
}

// Receive handles the master's report, and the timer for the next one.
func (t Turn) Receive(s *framework.Session, msg actors.Message, handle Handler) {
	report := t.link.Receive(s, msg)
	if report == nil {
		return
	}
	if t.failure = report.Error; t.failure != "" {
		t.RefuseDeferred(t.failure)
		return
	}
	t.link.WatchAfter(s, t.observe(report, handle))
}

// observe applies a report, and returns the pause until the next one.
func (t Turn) observe(report *wire.VolumesSynced, handle Handler) time.Duration {
	blocked := t.reported == 0 || len(t.ledger.Returning()) > 0
	t.reported = report.Sequence
	var waiting []*pb.VolumeRecord // deletions that may have declined their offers
	for open := range t.open.Values() {
		if open.record.State == pb.VolumeRecord_DELETING && !t.ledger.IsDestroyable(open.record) {
			waiting = append(waiting, open.record)
		}
	}
	isGrowing := len(report.Hosts) > len(t.ledger.Hosts())
	t.ledger.Observe(ledgerEffects{t}, report)
	t.followRequests(report.Requests)
	for _, g := range waiting {
		if t.ledger.IsDestroyable(g) {
			t.Effects.Revive(g.Role)
		}
	}
	t.resumeVolumeCalls(handle)
	if blocked && len(t.ledger.Returning()) == 0 { // New volumes have declined their offers.
		for open := range t.open.Values() {
			t.Effects.Revive(open.record.Role)
		}
	}
	if t.ledger.IsAwaiting() { // A report also ends this wait when its time is over.
		t.link.Refresh()
	}
	pause := usualReports
	if t.haste > 0 && t.ledger.IsBusy() {
		t.haste, pause = t.haste-1, hastyReports
	} else if isGrowing { // Members are refused if a host is missing in the last report.
		pause = hastyReports
	}
	return min(pause, cmp.Or(t.advanceMoves(), pause))
}

// hurryVolumes shortens the pauses after a change, so that tasks and commands don't wait long for its confirmation.
func (t Turn) hurryVolumes() {
	t.haste = 20
	t.link.Ask()
}

// ledgerEffects implements ledger.Scheduler.
type ledgerEffects struct{ t Turn }

func (e ledgerEffects) Now() time.Time { return e.t.Session.Now() }

func (e ledgerEffects) NewID() string { return e.t.Session.NewID() }

func (e ledgerEffects) Evict(name string) { e.t.Effects.Evict(name) }

func (e ledgerEffects) Wake(name string) { e.t.Effects.Wake(name) }

func (e ledgerEffects) Orphan(c *wire.VolumeCopy) (string, bool) { return e.t.Apps.Orphan(c) }

func (e ledgerEffects) Keep(g *pb.VolumeRecord) { e.t.keepVolume(g) }

func (e ledgerEffects) Forget(g *pb.VolumeRecord) {
	e.t.indexVolume(g)
	e.t.link.Refresh()
	e.t.Journal.Forget(KeyPrefix + g.Uuid)
}

func (e ledgerEffects) Announce(what string, g *pb.VolumeRecord) {
	if what == "adopted" {
		e.t.Session.Log().Warn().Str("volume", g.Name).Int32("generation", g.Generation).Str("host", g.Host).Msg("found an unknown volume")
		e.t.hurryVolumes()
	}
	e.t.Effects.Announce(what, g)
}

func (e ledgerEffects) Complete(g *pb.VolumeRecord, c *wire.VolumeCopy) {
	for r := range resources.New(c.Resource).All() {
		g.Role, g.Reserved, g.Disk = r.ReservationRole(), int64(r.Scalar().Float()), &pb.PersistentVolume{Type: new(placement.KindOfDisk(r.Disk().GetSource()))}
		if owner, _ := placement.OwnerOf(r); owner != e.t.Session.FrameworkID().GetValue() {
			g.FrameworkId = owner
		}
	}
	if size := e.t.requestedSize(g.Name); size > 0 {
		g.Disk.Size = &size
	} else if g.Reserved != namedvolume.DefaultReservation || g.State == pb.VolumeRecord_ORPHANED {
		g.Disk.Size = new(g.Reserved)
	}
	g.Since = values.TimeText(e.Now())
}
