package storage

import (
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// View answers questions about the volumes and their apps. It changes neither. It is valid for one turn.
type View struct {
	*Volumes
	Apps    Apps
	Cluster Cluster
	Placer  *placement.Placer
	// Rights are those of the request's sender. Results omit what the sender may not view.
	Rights rights.Set
	// Versions are those of the cluster's nodes; nil allows all features.
	Versions *local.ClusterVersions
	// Connected means that the scheduler has a leading master.
	Connected bool
}

// Turn changes the volumes. It stores them in Journal, and passes its decisions about apps to Effects.
type Turn struct {
	View
	Session Session
	Journal *journal.Journal
	Effects Effects
}

// Apps shows the scheduler's apps as values.
type Apps interface {
	// All iterates over the apps, sorted by ID. Get returns the zero App for an unknown ID.
	All(yield func(App) bool)
	Get(id string) App
	// Past returns the record of a deleted app without instances; nil if there is none.
	Past(id string) *pb.AppRecord
	// Users returns the apps that name each volume: in their latest definition, in the one for new tasks, or in that of an instance.
	Users() map[string][]App
	Instances(id string) []Instance
	// Runs returns a run without a result that names a volume, and such a run that has a task. Both can be nil.
	Runs(volume string) (unfinished, active *pb.Run)

	// The volumes of instances have no names. They are listed only while they are orphaned, or were just given back.

	// Orphan returns the name under which such a volume would be listed, and whether its instance is unknown.
	Orphan(c *wire.VolumeCopy) (name string, isOrphan bool)
	// IsReleased reports whether a request has ended the instance of such a volume, so that it must be destroyed.
	IsReleased(c *wire.VolumeCopy) bool
	// Claimant returns the ID of the app that may need an orphaned volume; empty if there is none.
	Claimant(g *pb.VolumeRecord) string
	// Reclaimed describes the volumes that were given back to their apps, until a task starts on them.
	Reclaimed() []*pb.VolumeStatus
}

// Cluster shows the facts about groups and agents that the master's reports lack.
type Cluster interface {
	// DefaultRole returns the role of a new volume that no app names.
	DefaultRole(name string) string
	// CheckLimits returns a refusal if the additions of a user exceed the limits of a group.
	CheckLimits(who rights.Set, added ...Addition) *pb.Refused
	// Locate returns the location of an agent with instances.
	Locate(agentID string) (at placement.Location, known bool)
	// HasNetwork reports whether an agent can provide the network "troupe".
	HasNetwork(agentID string) bool
	// UsesPort reports whether an instance has a port of a host.
	UsesPort(host string, port int32) bool
}

// Addition is what a new generation adds to the usage of its group.
type Addition struct {
	Group string
	Usage confine.Usage
}

func additionOf(name string, disk *pb.PersistentVolume) Addition {
	return Addition{appid.Parent(name), confine.Usage{confine.Volumes: 1, confine.DefinitionBytes: int64(confine.Size(disk))}}
}

// Effects carries out the decisions of a Turn at once. Its methods don't change the volumes.
type Effects interface {
	// Announce reports that a generation was created, adopted, restored, moved, replaced or deleted.
	Announce(what string, g *pb.VolumeRecord)
	// NeedOffers changes the number of generations that need the offers to a role. Idle ones need only an offer with the volume itself.
	NeedOffers(role string, idle bool, change int)
	// Revive requests the offers to a role that were declined.
	Revive(role string)

	// Stop ends an instance permanently.
	Stop(taskID string)
	// Evict ends the instances and runs on the former place of a volume.
	Evict(name string)
	// Wake requests offers for the tasks that have waited for a volume, and ResetDelays ends their launch delays.
	Wake(name string)
	ResetDelays(name string)

	// Pull makes the target of a move pull the images of an app. It is repeated until it is done or has failed.
	Pull(appID, agentID string, at placement.Location) (done bool, failure string)
	// Vacate stops the instances and runs on the volumes of a move. It is repeated until all instances have ended.
	Vacate(names []string) Evacuation
	// EndMove reports that the move of an app has succeeded or failed.
	EndMove(appID string)
}

// Evacuation is the progress of Effects.Vacate.
type Evacuation struct {
	// Begun means that the instances are being stopped, and Done that all have ended.
	Begun, Done bool
	// Awaited describes what the move waits for; empty if it is done.
	Awaited string
}

// Session is the part of framework.Session that a Turn needs.
type Session interface {
	Now() time.Time
	NewID() string
	After(time.Duration, actors.Message) actors.Timer
	Cancel(actors.Timer)
	Log() *zerolog.Logger
	FrameworkID() *mesos.FrameworkID
}
