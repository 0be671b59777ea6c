package marathon

import (
	"iter"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// rememberedVersions is the number of definitions to keep for each app.
const rememberedVersions = 50

// app is an app created by a client. It exists until its last task has ended.
type app struct {
	record    *pb.AppRecord
	instances []*instance // in launch order
	tally     tally       // counts of the instances, valid unless recount is set
	recount   bool
	queue     *demand    // for its instances
	former    []*demand  // for those with former configurations; see formerqueue.go
	coverage  *coverage  // only with everyAgent
	scaler    *scaler    // only with autoscale
	sleeper   *sleeper   // only with autoscale.idleSeconds
	set       *memberSet // only with members
	vacant    []string   // IDs of the next tasks of instances that have no task now
	ready     int32      // number of ready instances of the current configuration when failures were last considered
	level     int        // the value of its entry under keyLevel; 0 if there is none
	isSealed  bool       // It has an entry under keySeal.

	servicePorts []int32 // its entries in the portIndex
	refusals     []portRefusal
	pullFailures pullFailures
	sharers      []string // apps that have used or awaited its network since hadNetwork changed
	hadNetwork   bool     // the last result of hasNetwork while it had sharers

	hasCanaries   bool        // It has canaries, or needs some.
	canaries      *demand     // set while canaries wait for offers
	leaving       *pb.Leaving // the mark of one of its leaving instances; nil if it has none
	pulls         *pulls      // of its current update
	rebalancer    rebalancer
	loss          loss
	checkTimedOut bool // The last health check that failed got no response.
	hadAccident   bool // An instance has failed or was lost since the app last had all of its instances ready.
	// becameUnhealthy means that a healthy instance has failed its check since then.
	becameUnhealthy bool
}

func newApp(record *pb.AppRecord) *app {
	a := &app{record: record}
	a.queue = &demand{app: a}
	return a
}

func (a *app) id() string { return a.record.GetId() }

// definition returns the latest requested definition; nil if the app is being deleted.
func (a *app) definition() *pb.App {
	if a == nil {
		return nil
	}
	return definition.Latest(a.record)
}

// at returns the definition with that version; nil if it doesn't exist or isn't stored any more.
func (a *app) at(version string) *pb.App {
	return definition.At(a.record, version)
}

// current returns the definition for new tasks outside held slots; nil if there must not be any.
func (a *app) current() *pb.App { return definition.Current(a.record) }

// define adds a definition and removes the oldest unused ones, except for the versions in kept.
func (a *app) define(definition *pb.App, kept ...string) {
	a.record.Versions = append(a.record.Versions, definition)
	for len(a.record.Versions) > rememberedVersions {
		oldest := slices.IndexFunc(a.record.Versions, func(v *pb.App) bool { return !a.uses(v.GetVersion()) && !slices.Contains(kept, v.GetVersion()) })
		if oldest < 0 {
			return
		}
		dropVersion(a.record, a.record.Versions[oldest].GetVersion())
	}
}

func (a *app) uses(version string) bool {
	return version == a.record.GetRunning() || version == a.definition().GetVersion() || slices.Contains(rollout.Versions(a.record.Rollout), version) ||
		slices.ContainsFunc(a.instances, func(i *instance) bool { return i.made.version == version })
}

// keep stores the app.
func (m *Marathon) keep(a *app) {
	m.keepRecord(a.record)
	m.keepLevel(a)
	m.keepSeal(a)
	m.indexServicePorts(a)
	m.watchPublishedPorts(a)
}

// keepRecord stores the record of an existing or retired app.
func (m *Marathon) keepRecord(record *pb.AppRecord) {
	m.records.Keep(keyApp+record.GetId(), record)
	delete(m.sizes, record.GetId())
	m.reviewReferences(record.GetId())
}

// app returns an app and creates it if necessary. A deleted app keeps its stored history.
func (m *Marathon) app(id string) *app {
	if a := m.apps.Get(id); a != nil {
		return a
	}
	a := newApp(m.past.Get(id))
	if a.record == nil {
		a.record = &pb.AppRecord{Id: &id}
	}
	m.past.Delete(id)
	m.apps.Add(a)
	return a
}

// remove removes an app without remaining instances.
func (m *Marathon) remove(s *framework.Session, a *app) {
	m.sendHealthCheckEvents(s, a.at(a.record.GetRunning()), nil)
	m.sendEvent(s, "app_terminated_event", &pb.Event{AppId: new(a.id())})
	m.apps.Delete(a.id())
	m.queued.Set(a.id(), true)
	m.retire(a)
}

// appTable contains all apps sorted by ID, so the apps of a group are adjacent.
type appTable []*app

func (t appTable) place(id string) (int, bool) {
	return slices.BinarySearchFunc(t, id, func(a *app, id string) int { return strings.Compare(a.id(), id) })
}

// Get returns nil if the app doesn't exist.
func (t appTable) Get(id string) *app {
	if at, found := t.place(id); found {
		return t[at]
	}
	return nil
}

func (t *appTable) Add(a *app) {
	at, _ := t.place(a.id())
	*t = slices.Insert(*t, at, a)
}

func (t *appTable) Delete(id string) {
	if at, found := t.place(id); found {
		*t = slices.Delete(*t, at, at+1)
	}
}

// Below iterates over the apps in a group and its subgroups.
func (t appTable) Below(group string) iter.Seq[*app] {
	prefix := strings.TrimSuffix(group, "/") + "/"
	return func(yield func(*app) bool) {
		first, _ := t.place(prefix)
		for _, a := range t[first:] {
			if !strings.HasPrefix(a.id(), prefix) || !yield(a) {
				return
			}
		}
	}
}
