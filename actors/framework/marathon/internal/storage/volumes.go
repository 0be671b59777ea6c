package storage

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/internal/volumelink"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ledger"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/wire"
)

// KeyPrefix is the beginning of the keys under which generations are stored.
const KeyPrefix = "marathon/volume/"

// Config contains the options of the scheduler that volumes depend on.
type Config struct {
	// Framework is the name that marks the reservations, and Principal their principal, which can be empty.
	Framework, Principal string
	// Refuse is how long the scheduler declines unsuitable offers.
	Refuse time.Duration
}

// Volumes contains the named volumes. It is a part of Marathon's state.
type Volumes struct {
	config Config
	ledger ledger.Ledger
	// open contains the generations that need offers, by UUID. Effects.NeedOffers has counted them.
	open ordered.Map[string, openVolume]
	link volumelink.Link
	// reported is the number of the request to which the last report has responded; 0 before the first.
	reported uint64
	// roomWanted is the number of the last request that must ask for the free resources.
	roomWanted uint64
	// haste is the number of further requests that may follow each other quickly.
	haste int
	// deferred contains the calls that wait for a response, oldest first.
	deferred []deferredCall
	// switching contains the names on which no task starts, because a restore is being committed.
	switching ordered.Map[string, actors.Timer]
	// moves contains the moves that haven't switched yet, by ID.
	moves ordered.Map[string, *volumeMove]
	// rush is the number of further reports that are requested almost without a pause, because moved apps wait for the records on the
	// disks.
	rush int
	// failure is the error of the last request.
	failure string
	// requests contains the volumes that other frameworks request, by name; see requested.go.
	requests ordered.Map[string, volumeRequest]
}

type openVolume struct {
	record *pb.VolumeRecord
	// idle means that only an offer with the volume itself is of interest.
	idle bool
}

// New returns a state without volumes.
func New(config Config) *Volumes { return &Volumes{config: config} }

// Catalog contains the methods of ledger.Ledger with which the scheduler reads generations. It must not change them.
type Catalog interface {
	Len() int
	All(yield func(*pb.VolumeRecord) bool)
	Current(name string) *pb.VolumeRecord
	Find(id string) *pb.VolumeRecord
	Usable(g *pb.VolumeRecord) bool
	Copy(g *pb.VolumeRecord) *wire.VolumeCopy
	AwaitedHosts(g *pb.VolumeRecord) []string
	IsHeld(name string) bool
	IsReported(id string) bool
	IsReportedBy(id, host string) bool
	Hosts() []*wire.VolumeHost
	Returning() []string
}

// Catalog returns the generations, and the master's last report on them.
func (v *Volumes) Catalog() Catalog { return &v.ledger }

// Load adds a stored generation.
func (t Turn) Load(g *pb.VolumeRecord) {
	t.ledger.Add(g)
	t.indexVolume(g)
	t.followMove(g)
}

// newVolume adds the next generation of a name. It is created when a suitable agent is offered.
func (t Turn) newVolume(name, role string, state pb.VolumeRecord_State, disk *pb.PersistentVolume) *pb.VolumeRecord {
	g := &pb.VolumeRecord{Name: name, State: state, Role: definition.VolumeRole(role), Disk: proto.CloneOf(disk), Since: values.TimeText(t.Session.Now())}
	g.Disk.Name, g.Disk.Shared, g.Disk.NoCopy, g.Disk.Backup = nil, nil, nil, nil
	g.Requested, g.SourceDigest = t.ledger.Current(name).GetRequested(), t.ledger.Current(name).GetSourceDigest()
	t.ledger.New(ledgerEffects{t}, g)
	return g
}

// keepVolume stores the changes of a generation.
func (t Turn) keepVolume(g *pb.VolumeRecord) {
	t.Journal.Keep(KeyPrefix+g.Uuid, g)
	t.indexVolume(g)
	t.link.Refresh()
}

// indexVolume restores the invariants after a generation has changed, and requests offers if it needs them.
func (t Turn) indexVolume(g *pb.VolumeRecord) {
	if t.open.Has(g.Uuid) {
		t.Effects.NeedOffers(g.Role, t.open.Get(g.Uuid).idle, -1)
	}
	live := g.State == pb.VolumeRecord_CURRENT || g.State == pb.VolumeRecord_RESTORING
	active := live && (isUncreated(g) || g.Present && resizes(g))
	if !active && g.State != pb.VolumeRecord_DELETING {
		t.open.Delete(g.Uuid)
		return
	}
	open := openVolume{record: g, idle: !active}
	t.open.Set(g.Uuid, open)
	t.Effects.NeedOffers(g.Role, open.idle, 1)
	t.Effects.Revive(g.Role)
}

// isUncreated reports whether a generation can't have data, and isn't on its agent. Without a record, only its tasks show this.
func isUncreated(g *pb.VolumeRecord) bool { return !g.Present && !g.Used && g.Seen == nil }

// Require adds the named volumes of a new definition that don't exist yet, and gives the others its sizes. It doesn't
// add an empty volume in place of one that a restore is filling.
func (t Turn) Require(def *pb.App) {
	if definition.HasMembers(def) {
		for _, member := range definition.ForTasks(def) {
			t.Require(member)
		}
		return
	}
	for _, volume := range def.GetContainer().GetVolumes() {
		if !definition.IsNamed(volume) {
			continue
		}
		name := appid.Volume(def.GetId(), volume.Persistent.GetName())
		if t.awaitsRestore(name) {
			continue
		}
		g := t.ledger.Current(name)
		if g == nil {
			g = t.newVolume(name, def.GetRole(), pb.VolumeRecord_CURRENT, volume.Persistent)
		}
		if size := t.requestedSize(name); size > 0 {
			g.Disk.Size = &size
		}
		if isSingle := appdata.IsSingleWriter(def, volume) || g.Requested; volume.GetMode() != "RO" && isSingle != g.Disk.GetSingleWriter() {
			g.Disk.SingleWriter = &isSingle // The last writer's declaration outlasts its app.
		}
		t.keepVolume(g) // The definition may fit agents that were declined.
	}
}

// requestedSize returns the largest size of a volume in the definitions of apps; 0 if none has a size.
func (v View) requestedSize(name string) (size int64) {
	for a := range v.Apps.All {
		for _, volume := range a.definition().GetContainer().GetVolumes() {
			if definition.IsNamed(volume) && slices.Contains(definition.NamesOfVolume(a.definition(), volume), name) {
				size = max(size, volume.Persistent.GetSize())
			}
		}
	}
	return size
}

// NoteUsed records that a task of a definition has run on an agent. Outdated agents don't report this.
func (t Turn) NoteUsed(def *pb.App, agentID string) {
	for _, name := range definition.VolumeNames(def) {
		if g := t.ledger.Current(name); g != nil && g.AgentId == agentID && !g.Used {
			g.Used = true
			t.keepVolume(g)
		}
	}
}
