package storage

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// App is an app that exists or is being deleted. The zero value has no definition.
type App struct {
	// Record belongs to the scheduler, and must not be changed.
	Record *pb.AppRecord
	// Home is the ID of the agent that its next instance prefers; it can be empty.
	Home string
}

func (a App) id() string { return a.Record.GetId() }

func (a App) definition() *pb.App { return definition.Latest(a.Record) }

func (a App) current() *pb.App { return definition.Current(a.Record) }

// Instance is an instance of an app.
type Instance struct {
	App             App
	TaskID, AgentID string
	At              placement.Location
	// Version is that of the definition from which its task was created.
	Version string
	// Member is its number; nil if it isn't a member.
	Member               *int32
	Started, Unreachable bool
	// Active means that it counts as one of the app's instances.
	Active bool
	// HealthyMember means that it is a member, and healthy on its current volumes.
	HealthyMember bool
}

// definition returns the version of the app that the instance runs; nil if it isn't stored any more.
func (i Instance) definition() *pb.App { return definition.At(i.App.Record, i.Version) }

// volumes returns the names of the volumes that its task has mounted.
func (i Instance) volumes() []string {
	if i.Member != nil && definition.HasMembers(i.definition()) {
		return definition.MemberVolumes(i.definition(), *i.Member)
	}
	return definition.VolumeNames(i.definition())
}

// InstancesOn returns the instances whose tasks have mounted a volume.
func (v View) InstancesOn(name string) (instances []Instance) {
	for _, a := range v.Apps.Users()[name] {
		for _, i := range v.Apps.Instances(a.id()) {
			if slices.Contains(i.volumes(), name) {
				instances = append(instances, i)
			}
		}
	}
	return instances
}

func appIDs(apps []App) (ids []string) {
	for _, a := range apps {
		ids = append(ids, a.id())
	}
	return ids
}

// sees reports whether the sender may view an app or a volume.
func (v View) sees(id string) bool { return v.Rights.Level(appid.Parent(id)) >= rights.Viewer }

// checkMaster returns an error if the masters don't support named volumes.
func (v View) checkMaster() error {
	if v.Versions == nil {
		return nil
	}
	return version.CheckMaster(v.Versions, "named volumes")
}

// isMesosAgent reports whether an agent is one of Apache Mesos, which has no named volumes.
func (v View) isMesosAgent(agentID string) bool {
	return v.Versions != nil && version.Level(version.OfAgent(v.Versions, agentID)) == 0
}
