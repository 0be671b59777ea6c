package storage

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

const data = "/shop/data"

// world is the other side of the border. It has one app, /shop/db, and the hosts h1 and h2, whose names are also their agents' IDs.
type world struct {
	*testing.T
	turn      Turn
	ids       int
	app       App
	instances []Instance
	copies    []*wire.VolumeCopy
	// decisions contains the calls of Effects that concern instances.
	decisions   []string
	pullFailure string
}

func (w *world) Now() time.Time                                   { return time.Unix(1767225600, 0) }
func (w *world) NewID() string                                    { w.ids++; return fmt.Sprint("u", w.ids) }
func (w *world) After(time.Duration, actors.Message) actors.Timer { return 1 }
func (w *world) Cancel(actors.Timer)                              {}
func (w *world) Log() *zerolog.Logger                             { return new(zerolog.Nop()) }
func (w *world) FrameworkID() *mesos.FrameworkID                  { return nil }

func (w *world) All(yield func(App) bool)               { yield(w.app) }
func (w *world) Get(id string) App                      { return map[string]App{w.app.id(): w.app}[id] }
func (w *world) Past(string) *pb.AppRecord              { return nil }
func (w *world) Users() map[string][]App                { return map[string][]App{data: {w.app}} }
func (w *world) Instances(string) []Instance            { return w.instances }
func (w *world) Runs(string) (_, _ *pb.Run)             { return nil, nil }
func (w *world) Orphan(*wire.VolumeCopy) (string, bool) { return "", false }
func (w *world) IsReleased(*wire.VolumeCopy) bool       { return false }
func (w *world) Claimant(*pb.VolumeRecord) string       { return "" }
func (w *world) Reclaimed() []*pb.VolumeStatus          { return nil }

func (w *world) DefaultRole(string) string                         { return "*" }
func (w *world) CheckLimits(rights.Set, ...Addition) *pb.Refused   { return nil }
func (w *world) Locate(string) (at placement.Location, known bool) { return at, false }
func (w *world) HasNetwork(string) bool                            { return true }
func (w *world) UsesPort(string, int32) bool                       { return false }

func (w *world) Announce(string, *pb.VolumeRecord) {}
func (w *world) NeedOffers(string, bool, int)      {}
func (w *world) Revive(string)                     {}
func (w *world) Wake(string)                       {}
func (w *world) ResetDelays(string)                {}
func (w *world) Stop(id string)                    { w.decide("stop " + id) }
func (w *world) Evict(name string)                 { w.decide("evict " + name) }
func (w *world) EndMove(id string)                 { w.decide("end the move of " + id) }

func (w *world) Pull(_, agentID string, _ placement.Location) (bool, string) {
	w.decide("pull on " + agentID)
	return w.pullFailure == "", w.pullFailure
}

func (w *world) Vacate(names []string) Evacuation {
	w.decide(fmt.Sprint("vacate ", names))
	return Evacuation{Begun: true, Done: len(w.instances) == 0}
}

func (w *world) decide(what string) { w.decisions = slices.Compact(append(w.decisions, what)) }

// database returns a definition that is the single writer of the volume.
func database(id string) *pb.App {
	volume := &pb.Volume{ContainerPath: new("/data"), Persistent: &pb.PersistentVolume{Name: new("data"), SingleWriter: new(true)}}
	request := &pb.AppChange{App: &pb.App{Cmd: &id, Container: &pb.Container{Volumes: []*pb.Volume{volume}}}}
	app := definition.Settings{}.Complete(definition.Change{ID: id}, request, "shop")
	app.Version = new("1")
	return app
}

// newWorld returns a world whose app has just been defined.
func newWorld(t *testing.T) *world {
	app := database("/shop/db")
	w := &world{T: t, app: App{Record: &pb.AppRecord{Id: app.Id, Running: app.Version, Versions: []*pb.App{app}}}}
	view := View{Volumes: New(Config{Framework: "marathon"}), Apps: w, Cluster: w, Placer: placement.New(placement.Config{}), Connected: true}
	w.turn = Turn{View: view, Session: w, Journal: &journal.Journal{}, Effects: w}
	w.turn.Require(app)
	return w
}

// runningWorld returns a world whose app has the task t1 on h1.
func runningWorld(t *testing.T) *world {
	w := newWorld(t)
	w.sync()
	w.offer("h1")
	w.sync()
	w.instances = []Instance{{App: w.app, TaskID: "t1", AgentID: "h1", At: placement.Location{Host: "h1"}, Version: "1", Started: true, Active: true}}
	w.turn.NoteUsed(w.app.current(), "h1")
	w.expect("h1")
	return w
}

func roomOf(host string) resources.Resources {
	return resources.New(values.Scalar("cpus", 4), values.Scalar("mem", 1024), values.Scalar("disk", map[string]float64{"h1": 1000, "h2": 2000}[host]))
}

// offer offers hosts, and creates the volumes of the resulting operations.
func (w *world) offer(hosts ...string) {
	var offers []*placement.Offer
	for _, host := range hosts {
		offers = append(offers, placement.NewOffer(&mesos.Offer{Hostname: &host, AgentId: &mesos.AgentID{Value: &host}}, "shop", roomOf(host), roomOf(host)))
	}
	w.turn.UseOffers(offers)
	for n, offer := range offers {
		for _, operation := range offer.Operations {
			for _, r := range operation.GetCreate().GetVolumes() {
				w.copies = append(w.copies, &wire.VolumeCopy{AgentId: hosts[n], Host: hosts[n], Resource: r, Found: &wire.FoundVolume{Id: r.Disk.Persistence.GetId()}})
			}
		}
	}
}

// sync exchanges enough reports and requests for all steps of a move. Agents write records and copy files at once.
func (w *world) sync() {
	for range 10 {
		report := &wire.VolumesSynced{Sequence: 1, ClusterId: "c", Copies: w.copies}
		for _, host := range []string{"h1", "h2"} {
			report.Hosts = append(report.Hosts, &wire.VolumeHost{AgentId: host, Host: host, Room: roomOf(host).Protos()})
		}
		w.turn.observe(proto.CloneOf(report), nil)
		request, byID := w.turn.managedVolumes(), map[string]*wire.FoundVolume{}
		for _, c := range w.copies {
			byID[volumes.ID(c)] = c.Found
		}
		for _, change := range request.Changes {
			byID[change.Record.Id].Record = change.Record
		}
		for _, pass := range request.Transfers {
			byID[pass.Target].Transfer = &wire.TransferStatus{Id: pass.Id, Done: true}
		}
	}
}

// change makes a request, and returns the message of its refusal; empty if it was accepted.
func (w *world) change(request *pb.ChangeVolume) string {
	response, _ := w.turn.Change(request)
	refused, _ := response.(*pb.Refused)
	return refused.GetMessage()
}

// accept makes a request that must be accepted, and lets the hosts follow it.
func (w *world) accept(request *pb.ChangeVolume) {
	w.Helper()
	if refused := w.change(request); refused != "" {
		w.Fatal(refused)
	}
	w.offer("h1", "h2")
	w.sync()
}

// expect checks on which host the app's tasks can start, and the decisions since the last call.
func (w *world) expect(host string, decisions ...string) {
	w.Helper()
	if got, _ := w.turn.AgentOf(w.app.current()); got != host || !slices.Equal(w.decisions, decisions) {
		_, problem := w.turn.Obstacle(w.app.current())
		w.Fatalf("got the host %q (%s) and the decisions %q, want %q and %q", got, problem, w.decisions, host, decisions)
	}
	w.decisions = nil
}
